// The refusal of a name that an invitation still holds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { freeName } from "../../../../src/features/init/joining/free-name.ts";
import { datacenter } from "../secured.ts";

test("a held name says how long it is held, and what deleting the invitation costs", async (t) => {
  const { agent } = (await datacenter(t, "init")).agent.running;
  const Time = Math.floor(agent.platform.wall());
  const free = (node: string, minutes: number) =>
    freeName(agent, { node, keyHash: "b", nowMs: Time + minutes * 60_000 });
  for (const [Node, Uses] of [
    ["s2", 1],
    ["s3", 3],
  ] as const) {
    const terms = { Server: true, Datacenter: "", Node: "", Uses, CreatedBy: "", CreateTime: Time };
    const UsedBy = [{ Node, Time, KeyHash: "a", Tokens: [] }];
    const invitation = { ...terms, ID: `id-${Node}`, SecretHash: Node, ExpirationTime: Time + 1_800_000, UsedBy };
    await agent.server.write({ type: "invitation.create", invitation }, "test");
  }
  await assert.rejects(
    free("s3", 10),
    /50 more min.*revokes it for everyone, with 2 of 3 uses left.*\n.*delete id-s3$/,
  );
  await assert.rejects(free("s3", 40), /20 more min.*does no harm/);
  await assert.rejects(free("s2", 10), /does no harm/);
  await free("s3", 60);
});
