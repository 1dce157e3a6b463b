// A client agent of 0.3.0 lists expiring keys without their deadlines. Exports must still leave them out.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Transport } from "../../../src/client/transport.ts";
import { dumpOf } from "../../../src/features/stack/dump.ts";
import { createAgent } from "../../../src/index.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { runCli } from "../../support/commands.ts";
import { releasedMaker } from "./released.ts";

test("exports through a client agent of 0.3.0 leave expiring keys out, or warn", async (t) => {
  const old = await releasedMaker("0.3.0");
  const cluster = await Cluster.start(1, {
    makerOf: ({ kind }) => (kind === "client" ? old : createAgent),
  });
  t.after(() => Promise.all(cluster.nodes.map((node) => node.crash())));
  const server = await cluster.untilLeader();
  const client = await cluster.join("client");
  await cluster.advance(10_000);
  await cluster.run(server.fetch("PUT", "/v1/kv/plain", "x"));
  const logins = Array.from({ length: 100 }, (_, n) => ({
    KV: { Verb: "set-expiring", Key: `login/${n}`, TTL: "1h" },
  }));
  await cluster.run(server.fetch("PUT", "/v1/txn", logins));
  const fetchAt = (node: Node, denied?: RegExp) => async (url: string, init?: RequestInit) =>
    denied?.test(url)
      ? new Response("Permission denied", { status: 403 })
      : node.running!.fetch(new Request(url, init));
  const exported = async (node: Node, denied?: RegExp) => {
    const io = Object.defineProperty(new FakeIo(["kv", "export"]), "fetch", { value: fetchAt(node, denied) });
    assert.equal(await cluster.run(runCli(io)), 0, io.err);
    return `${JSON.parse(io.out).map(({ key }: { key: string }) => key)} ${io.err}`;
  };
  for (const node of [client, server])
    for (const denied of [undefined, /agent\/self/])
      assert.match(await exported(node, denied), /^plain Left out 100 expiring keys.*\n$/);
  assert.match(await exported(client, /txn/), /Could not check all keys for a TTL/);

  const { records, warnings } = await cluster.run(dumpOf(new Transport({ fetch: fetchAt(client) }), "s", () => {}));
  assert.deepEqual(
    records.filter(({ kind }) => kind === "key").map(({ name }) => name),
    ["plain"],
  );
  assert.ok(warnings.includes("Left out 100 expiring keys."));
});
