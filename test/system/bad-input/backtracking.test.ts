// Texts that make a careless regular expression start again at every character. Each would then take minutes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { HUNG_MS } from "../../support/eventually.ts";

const LONG = 500_000;
const OPTIONS = { timeout: HUNG_MS };

async function withAgent(use: (agent: TestAgent) => Promise<void>): Promise<void> {
  const agent = await startTestAgent();
  try {
    await use(agent);
  } finally {
    await agent.stop();
  }
}

const template = (Service: string) => ({ Name: "q", Template: { Type: "name_prefix_match" }, Service: { Service } });

test("a number in a config entry may have spaces around it, however many", OPTIONS, () =>
  withAgent(async (agent) => {
    const put = (MaxInboundConnections: string) =>
      agent.fetch("PUT", "/v1/config", { Kind: "service-defaults", Name: "web", MaxInboundConnections });
    assert.match((await put(`${" ".repeat(LONG)}x`)).text, /expected type 'int'/);
    assert.equal((await put(`${" ".repeat(LONG)}7\n`)).status, 200);
    assert.equal((await agent.fetch("GET", "/v1/config/service-defaults/web")).json().MaxInboundConnections, 7);
  }),
);

test("variables without an end stay as they are in a query's template", OPTIONS, () =>
  withAgent(async (agent) => {
    const open = "${".repeat(LONG / 2);
    assert.equal((await agent.fetch("POST", "/v1/query", template(`\${name.full}${open}`))).status, 200);
    assert.equal((await agent.fetch("GET", "/v1/query/q1/explain")).json().Query.Service.Service, `q1${open}`);
  }),
);

test("a template's variables times the length of the name have a limit", () =>
  withAgent(async (agent) => {
    assert.equal((await agent.fetch("POST", "/v1/query", template("${name.full}".repeat(1000)))).status, 200);
    assert.equal((await agent.fetch("GET", `/v1/query/${"q".repeat(4000)}/explain`)).status, 200);
    assert.match((await agent.fetch("GET", `/v1/query/${"q".repeat(5000)}/explain`)).text, /exceed 4 MiB/);
  }));
