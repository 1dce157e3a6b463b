// Which tokens a server from `init` sends to which datacenters.
import assert from "node:assert/strict";
import { test } from "node:test";
import { GLOBAL_DNS_ACCESSOR } from "../../../../src/features/init/tokens/global-dns-token.ts";
import { datacenter, MANAGES } from "../secured.ts";

test("stored tokens go only to invited datacenters, and a limit on DNS outlasts its token", async (t) => {
  const dc = await datacenter(t, "init");
  const { gate, tokens, server, serverRole } = dc.agent.agent;
  const invited = await dc.ok("PUT acl/token", { ...MANAGES, Description: 'Replication token of datacenter "dc2"' });
  await dc.agent.advance(2000);
  const path = `acl/token/${GLOBAL_DNS_ACCESSOR}`;
  const { SecretID } = await dc.ok(`GET ${path}`);
  const sentTo = (name: string) => [gate.standInFor(tokens.dns, name), server.federation.storedToken(name)];
  assert.deepEqual([...sentTo("dc2"), ...sentTo("stranger")], [SecretID, invited.SecretID, "", ""]);
  assert.deepEqual([gate.standInFor(tokens.agent, "dc2"), serverRole.replicationToken("dc2")], ["", ""]);

  await dc.ok("PUT acl/policy", { Name: "narrow", Rules: 'service "db" { policy = "deny" }' });
  const { Policies } = await dc.ok(`PUT ${path}`, { Policies: [{ Name: "narrow" }] });
  await dc.ok(`DELETE ${path}`);
  await dc.agent.advance(2000);
  const next = await dc.ok(`GET ${path}`);
  assert.deepEqual([next.SecretID === SecretID, next.Policies, next.TemplatedPolicies], [false, Policies, undefined]);

  const own = (await dc.ask("GET acl/token/self", tokens.dns)).json();
  await dc.ok(`PUT acl/token/${own.AccessorID}`, { ...own, Policies });
  assert.equal(gate.standInFor(tokens.dns, "dc2"), "");
});
