// Moving the primary to an invited Worker is allowed, with a warning.
// Runner: 1 core
import assert from "node:assert/strict";
import { test } from "node:test";
import { startEdge } from "./edge.ts";
import { firstServer } from "../init/machines.ts";

test("a move of the primary to an invited Worker warns, and is carried out", async (t) => {
  const [s1, edge] = await Promise.all([firstServer(t, "node"), startEdge(t)]);
  await edge.deploy({ PROCONSUL_INVITATION: await s1.invite(s1.token, "-datacenter=edge", `-worker=${edge.address}`) });
  const move = (line: string, env = {}) =>
    s1.run(`operator primary move ${line}`.split(" "), { env: { CONSUL_HTTP_TOKEN: s1.token, ...env } });
  await s1.until("the Worker can take over", async () => {
    const { json } = await s1.api("GET", "operator/primary?to=edge", s1.token);
    return json?.Impossible === "" && json.Refusals.length === 0;
  });
  for (const { code, err } of [await move("-dry-run edge", { CONSUL_HTTP_ADDR: edge.address }), await move("edge")]) {
    assert.equal(code, 0, err);
    assert.match(err, /Warning: edge is an invited Worker/);
  }
  assert.doesNotMatch((await move("-dry-run dc1")).err, /Warning/);
});
