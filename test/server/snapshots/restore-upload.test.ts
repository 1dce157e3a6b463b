// A large snapshot goes to the leader in parts, while it is still being uploaded.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { FORWARD_PATH, unknownEndpoint } from "../../../src/rpc/forward/forward-request.ts";
import { encodeError } from "../../../src/rpc/wire/envelope.ts";
import { text } from "../../../src/util/bytes.ts";
import { noise } from "../../support/noise.ts";
import { Cluster, type Node } from "../cluster.ts";

const MIB = 1024 * 1024;
const PIECE_BYTES = 64 * 1024;

describe("snapshot upload", () => {
  let cluster: Cluster;
  let server: Node;
  let client: Node;
  let file: Uint8Array;
  /** For each call with a part of the snapshot: its size, and how much of the file had been read. */
  let calls: { bytes: number; readBytes: number }[] = [];
  let readBytes = 0;
  let isReleased = false;

  const ask = (node: Node, path: string, init?: RequestInit): Promise<Response> =>
    cluster.run(Promise.resolve(node.running!.fetch(new Request(`http://agent/v1/${path}`, init))));
  const marker = async (): Promise<string> => (await ask(server!, "kv/marker?raw")).text();
  const restore = async (node: Node, bytes: Uint8Array): Promise<Response> => {
    await ask(server!, "kv/marker", { method: "PUT", body: "after" });
    [calls, readBytes] = [[], 0];
    const body = new ReadableStream<Uint8Array>({
      pull: (stream) =>
        readBytes < bytes.length ? stream.enqueue(bytes.slice(readBytes, (readBytes += PIECE_BYTES))) : stream.close(),
    });
    return ask(node, "snapshot", { method: "PUT", body, duplex: "half" } as RequestInit);
  };

  before(async () => {
    cluster = new Cluster({ seed: 7 });
    await cluster.start("dc1", 1);
    await cluster.untilLeaders();
    [server, client] = [cluster.nodes[0], await cluster.join("client")];
    await cluster.advance(2000);
    for (let at = 0; at < 40; at++) await ask(server!, `kv/k/${at}`, { method: "PUT", body: noise(PIECE_BYTES, at) });
    await ask(server!, "kv/marker", { method: "PUT", body: "before" });
    file = new Uint8Array(await cluster.run((await ask(server!, "snapshot")).arrayBuffer()));
    const carry = cluster.carry.bind(cluster);
    cluster.carry = async (sender, address, path, bytes, timeoutMs) => {
      if (isReleased && text(bytes.subarray(0, 512)).includes("snapshot.upload"))
        return encodeError(unknownEndpoint("snapshot.upload"));
      if (path === FORWARD_PATH && bytes.length > PIECE_BYTES) calls.push({ bytes: bytes.length, readBytes });
      return carry(sender, address, path, bytes, timeoutMs);
    };
  });
  after(() => cluster.stop());

  test("a client agent streams a snapshot restore to the leader in small parts during the upload", async () => {
    assert.equal((await restore(client!, file)).status, 200);
    assert.equal(await marker(), "before");
    assert.ok(calls.every(({ bytes }) => bytes < 1.5 * MIB));
    assert.ok(calls[0]!.readBytes < file.length);
    assert.deepEqual(await server!.running!.agent.platform.blobs.list("backups/"), []);
  });

  test("a restore changes nothing if the end of the file is damaged", async () => {
    const reply = await restore(server!, file.subarray(0, -100));
    assert.match(`${reply.status} ${await reply.text()}`, /^500 failed to read snapshot file/);
    assert.equal(await marker(), "after");
  });

  test("a file that is damaged or has no snapshot is refused through a client agent, and leaves nothing", async () => {
    for (const bad of [file.subarray(0, -100), noise(100_000, 1)]) {
      const reply = await restore(client!, bad);
      assert.match(`${reply.status} ${await reply.text()}`, /^500 failed to read snapshot file/);
      assert.equal(await marker(), "after");
      assert.deepEqual(await server!.running!.agent.platform.blobs.list("backups/"), []);
    }
  });

  /** Sends all but the end of the file through the client agent. The result sends the rest. */
  async function pausedRestore(query = ""): Promise<() => Promise<Response>> {
    const { readable: body, writable } = new TransformStream();
    const writer = writable.getWriter();
    const init = { method: "PUT", body, duplex: "half" } as RequestInit;
    const reply = Promise.resolve(client!.running!.fetch(new Request(`http://agent/v1/snapshot${query}`, init)));
    await cluster.run(writer.write(file.slice(0, -100)));
    await cluster.advance(1000);
    return () => {
      writer.write(file.slice(-100)).then(() => writer.close(), String);
      return cluster.run(reply);
    };
  }

  test("a dry run does not end a restore that is being uploaded", async () => {
    await ask(server!, "kv/marker", { method: "PUT", body: "after" });
    const finish = await pausedRestore();
    assert.equal((await ask(client!, "snapshot?dry-run", { method: "PUT", body: file })).status, 200);
    assert.deepEqual([(await finish()).status, await marker()], [200, "before"]);
  });

  test("a fifth upload replaces the one that has been idle longest", async () => {
    const paused = [];
    for (let count = 0; count < 5; count++) paused.push(await pausedRestore("?dry-run"));
    const statuses = [];
    for (const finish of paused) statuses.push((await finish()).status);
    assert.deepEqual(statuses, [500, 200, 200, 200, 200]);
    assert.deepEqual(await server!.running!.agent.platform.blobs.list("backups/"), []);
  });

  test("snapshot restore: a leader that takes no parts, as on a Worker, gets the snapshot in one call", async () => {
    isReleased = true;
    assert.equal((await restore(client!, file)).status, 200);
    assert.equal(await marker(), "before");
    assert.equal(calls.length, 1);
  });
});
