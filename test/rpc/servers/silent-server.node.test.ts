// The error of a request whose server falls silent.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../../server/cluster.ts";

test("a client agent behind a firewall names its silent server, and no election", async (t) => {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const client = await cluster.join("client");
  await cluster.advance(5000);
  cluster.cut([client]);
  const { status, text } = await cluster.run(client.fetch("PUT", "/v1/kv/a", "x"));
  assert.equal(status, 500);
  assert.ok(text.startsWith(`lost contact with the server at ${server.address} while waiting for an answer`), text);
});
