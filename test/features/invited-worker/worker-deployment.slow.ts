// A deployment closes the sockets of an invited Worker, and its clients do not notice.
// Runner: 1 core
import assert from "node:assert/strict";
import { test } from "node:test";
import { startEdge } from "./edge.ts";
import { firstServer } from "../init/machines.ts";

test("the first request after a deployment reaches the machines", async (t) => {
  const [s1, edge] = await Promise.all([firstServer(t, "node"), startEdge(t)]);
  await edge.deploy({ PROCONSUL_INVITATION: await s1.invite(s1.token, "-datacenter=edge", `-worker=${edge.address}`) });
  const write = () => edge.api("PUT", "kv/a?dc=dc1", s1.token, {});
  await edge.until("it is linked", async () => (await write()).status === 200);
  await edge.until(
    "it has the tokens",
    async () => (await edge.api("GET", "acl/replication", s1.token)).json?.ReplicatedTokenIndex > 0,
  );
  for (let deployment = 0; deployment < 3; deployment += 1) {
    await edge.deploy();
    assert.equal((await write()).text, "true");
  }
});
