// The tokens of an adoption end with their machine.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { countAbsences, GRACE_DAYS } from "../../../../src/features/init/tokens/end-removed-nodes-tokens.ts";
import { FILES } from "../../../../src/features/init/init-files.ts";
import { exposedCredentialsOf, revoke } from "../../../../src/features/lock-out/evict.ts";
import { newToken } from "../../../../src/features/init/tokens/machine-tokens.ts";
import { datacenter } from "../secured.ts";

async function adopted(t: TestContext) {
  const secrets = [crypto.randomUUID(), crypto.randomUUID()] as const;
  const watchToken = { secret: secrets[1], rules: 'key "a" { policy = "read" }', subjects: [] };
  const files = { [FILES.mayBootstrap]: secrets[0], [FILES.watchToken]: JSON.stringify(watchToken) };
  const dc = await datacenter(t, "init", {}, files);
  assert.deepEqual(await dc.valid(...secrets), [true, true]);
  return { dc, secrets, agent: dc.agent.running.agent };
}

for (const isEdited of [false, true])
  test(`a lock-out revokes the tokens of its machine's adoption${isEdited ? ", also under other descriptions" : ""}`, async (t) => {
    const { dc, secrets, agent } = await adopted(t);
    for (const secret of isEdited ? secrets : []) {
      const token = (await dc.ask("GET acl/token/self", secret)).json();
      await dc.ok(`PUT acl/token/${token.AccessorID}`, { ...token, Description: "mine" });
    }
    const { SecretID: ofAnApp } = await dc.ok("PUT acl/token", {
      Local: true,
      Policies: [{ Name: "adopted-registrations" }],
    });
    const { AccessorID } = (await dc.ask("GET acl/token/self", secrets[0])).json();
    const { SecretID: clone } = await dc.ok(`PUT acl/token/${AccessorID}/clone`, {});
    await revoke(agent, await exposedCredentialsOf(agent, ["n10"], "", false), dc.owner);
    assert.deepEqual(await dc.valid(...secrets), [true, true]);
    await revoke(agent, await exposedCredentialsOf(agent, ["N1"], "", false), dc.owner);
    assert.deepEqual(await dc.valid(...secrets, ofAnApp, clone), [false, false, true, true]);
  });

for (const isGone of [true, false])
  test(`the tokens of an adoption ${isGone ? "expire once their node is gone" : "stay if their machine gets new tokens"}`, async (t) => {
    const { dc, secrets, agent } = await adopted(t);
    const { server, platform } = agent;
    await dc.agent.advance(1000);
    if (isGone) await server.write({ type: "catalog.deregister", node: "n1", serviceId: "", checkId: "" });
    else {
      const token = newToken("agent", { node: "n1", datacenter: "dc1", origin: "init" }, platform);
      await server.write({ type: "acl.token-set", token, isNew: true });
    }
    for (let day = 0; day <= GRACE_DAYS; day++)
      for (const command of countAbsences(server.state, "dc1", `day-${day}`)) await server.write(command);
    assert.deepEqual(await dc.valid(dc.agentToken, ...secrets), [false, !isGone, !isGone]);
  });
