// Agents on the way of a long list pass its pages on, at the pace of the client.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { decode } from "../../../src/codec/value.ts";
import { PAGE } from "../../../src/rpc/forward/forward-in-pages.ts";
import { FORWARD_PATH, type WireRequest } from "../../../src/rpc/forward/forward-request.ts";
import { decodeRequest } from "../../../src/rpc/wire/envelope.ts";
import { text } from "../../../src/util/bytes.ts";
import { Cluster, type Node } from "../../server/cluster.ts";

const ROWS = 120;
const EDGE = "https://edge.example";
const LISTS = ["catalog/nodes", "health/state/any", "health/service/web", "internal/ui/nodes", "kv/k/?recurse"];

describe("forwarded lists", () => {
  let cluster: Cluster;
  let server: Node;
  let client: Node;
  let farServer: Node;
  let farClient: Node;
  /** The last row that a page was asked for. */
  let askedTo = 0;

  const open = async (node: Node, path: string): Promise<Response> => {
    askedTo = 0;
    const url = `http://agent/v1/${path}${path.includes("?") ? "&" : "?"}dc=dc1`;
    const response = await cluster.run(Promise.resolve(node.running!.fetch(new Request(url))));
    assert.equal(response.status, 200);
    await cluster.advance(200);
    return response;
  };
  const read = async (node: Node, path: string): Promise<string> => cluster.run((await open(node, path)).text());
  const write = async (operations: object[]): Promise<void> =>
    assert.equal((await cluster.run(server!.fetch("PUT", "/v1/txn", JSON.stringify(operations)))).status, 200);

  before(async () => {
    const remoteDatacenters = [{ name: "dc1", address: EDGE, token: "", sleeps: false }];
    cluster = new Cluster({
      seed: 5,
      platformOf: () => ({ turnRows: 4 }),
      configOf: ({ datacenter }) =>
        datacenter === "dc1" ? { gossipWan: null } : { gossipWan: null, remoteDatacenters },
    });
    await cluster.start("dc1", 3);
    await cluster.start("dc2", 1);
    await cluster.untilLeaders();
    const servers = cluster.serversOf("dc1");
    [server, farServer] = [servers[0], cluster.serversOf("dc2")[0]];
    [client, farClient] = [await cluster.join("client", "dc1"), await cluster.join("client", "dc2")];
    const note = (bytes: Uint8Array): void => {
      const { name, args } = decode(decodeRequest(bytes).body) as WireRequest;
      if (name === PAGE) askedTo = Math.max(askedTo, (args as number[])[2] ?? 0);
    };
    const carry = cluster.carry.bind(cluster);
    const fetch = cluster.fetch.bind(cluster);
    cluster.carry = async (sender, address, path, bytes, timeoutMs) => {
      if (path === FORWARD_PATH) note(bytes);
      return carry(sender, address, path, bytes, timeoutMs);
    };
    // The gateway's address leads to each server in turn.
    let calls = 0;
    cluster.fetch = async (sender, request) => {
      const bytes = new Uint8Array(await request.clone().arrayBuffer());
      const target = servers[calls++ % servers.length]!;
      if (request.url.endsWith(FORWARD_PATH)) note(bytes);
      cluster.gateways.set(EDGE, target);
      return fetch(sender, request);
    };
    for (let at = 0; at < ROWS; at += 20)
      await write(
        Array.from({ length: 20 }, (_, each) => `node-${at + each}`).flatMap((Node) => [
          { KV: { Verb: "set", Key: `k/${Node}` } },
          { Node: { Verb: "set", Node: { Node, Address: "10.9.0.1" } } },
          { Service: { Verb: "set", Node, Service: { ID: "web", Service: "web" } } },
          { Check: { Verb: "set", Check: { Node, CheckID: "c", Name: "c" } } },
        ]),
      );
    await cluster.advance(5000);
  });
  after(() => cluster.stop());

  test("a forwarded list is fetched page by page as the client reads, within and across datacenters", async () => {
    for (const path of LISTS) {
      const expected = await read(server!, path);
      for (const node of [client!, farServer!, farClient!]) {
        const response = await open(node, path);
        assert.ok(askedTo < ROWS, `${path} at ${node.host} was read to row ${askedTo}`);
        assert.equal(await cluster.run(response.text()), expected);
        assert.ok(askedTo >= ROWS);
      }
    }
  });

  test("a watch fetches both its initial state and its changes in pages", async () => {
    const reader = (await open(client!, "watch/catalog/nodes")).body!.getReader();
    const changes = async (): Promise<string[]> => {
      for (;;) {
        const data = /^data: (.*)/m.exec(text((await cluster.run(reader.read())).value!));
        const { Changes } = JSON.parse(data?.[1] ?? "{}") as { Changes?: { Op: string; Key: string }[] };
        if (Changes !== undefined) return Changes.map(({ Op, Key }) => `${Op} ${Key}`);
      }
    };
    assert.equal((await changes()).length, JSON.parse(await read(server!, "catalog/nodes")).length);
    await write([
      { Node: { Verb: "set", Node: { Node: "node-99", Address: "10.9.0.2" } } },
      { Node: { Verb: "delete", Node: { Node: "node-50" } } },
    ]);
    assert.deepEqual(await changes(), ["delete node-50", "put node-99"]);
    await reader.cancel();
  });
});
