import assert from "node:assert/strict";
import { startTestAgent, type TestAgent } from "../support/agent.ts";
import { testWith } from "../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
    await agent.fetch("PUT", "/v1/catalog/register", {
      Node: "n1",
      SkipNodeUpdate: true,
      Check: { CheckID: "hb", Name: "hb", Status: "passing" },
    });
  },
  after: () => agent.stop(),
});

interface Made {
  name: string;
  body: object;
  checks: string[] | undefined;
  nodeChecks: string[];
}
const made: readonly Made[] = [
  { name: "no check list", body: {}, checks: undefined, nodeChecks: ["serfHealth"] },
  {
    name: "the legacy Checks list",
    body: { Checks: ["serfHealth", "hb"] },
    checks: ["serfHealth", "hb"],
    nodeChecks: ["serfHealth"],
  },
  { name: "a Checks list without serfHealth", body: { Checks: ["hb"] }, checks: ["hb"], nodeChecks: ["serfHealth"] },
  {
    name: "a Checks list that equals the default",
    body: { Checks: ["serfHealth"] },
    checks: undefined,
    nodeChecks: ["serfHealth"],
  },
  { name: "an empty Checks list", body: { Checks: [] }, checks: undefined, nodeChecks: [] },
  { name: "the NodeChecks list", body: { NodeChecks: ["hb"] }, checks: undefined, nodeChecks: ["hb"] },
];

for (const { name, body, checks, nodeChecks } of made) {
  test(`a session created with ${name} lists its checks, and is invalidated when any check fails`, async () => {
    const created = await agent.fetch("PUT", "/v1/session/create", { ...body, LockDelay: "0s" });
    assert.equal(created.status, 200, created.text);
    const id = created.json().ID as string;
    const [session] = (await agent.fetch("GET", `/v1/session/info/${id}`)).json();
    assert.deepEqual([session.Checks, session.NodeChecks], [checks, nodeChecks]);
    await agent.fetch("PUT", `/v1/kv/lock?acquire=${id}`, "x");
    await agent.fetch("PUT", "/v1/catalog/register", {
      Node: "n1",
      SkipNodeUpdate: true,
      Check: { CheckID: "hb", Name: "hb", Status: "critical" },
    });
    const bound = [...(checks ?? []), ...nodeChecks].includes("hb");
    assert.equal((await agent.fetch("GET", `/v1/session/info/${id}`)).json().length, bound ? 0 : 1);
    assert.equal((await agent.fetch("GET", "/v1/kv/lock")).json()[0].Session, bound ? undefined : id);
  });
}

test("a session whose legacy Checks list names an unknown check is refused", async () => {
  const reply = await agent.fetch("PUT", "/v1/session/create", { Checks: ["nope"] });
  assert.deepEqual([reply.status, reply.text], [500, "apply failed: Missing check 'nope' registration"]);
});
