// `doctor` compares the servers' receivers.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { examine, found, three } from "./doctor-support.ts";

const blockOf = (url: string) => testConfig({ settings: { alerts: { receivers: [{ name: "ops", url }] } } }).alerts;
async function reload({ running, cluster }: Node, url: string): Promise<void> {
  running!.reload({ ...running!.agent.config, alerts: blockOf(url) });
  await cluster.advance(1000);
}

test("`doctor` names the servers that have no receivers or other ones, until they are reloaded", async (t) => {
  const url = "https://ops.example/hook/SECRET";
  const { cluster, nodes } = await three(t, {
    configOf: ({ name }) => (name === "s1" ? { alerts: blockOf(url) } : name === "s4" ? { readReplica: true } : {}),
  });
  const [s1, s2, s3] = nodes;
  await cluster.join("server");
  const client = await cluster.join("client");
  await cluster.advance(15_000);
  for (const node of [s1, s2, client]) {
    const { Problem, Remedy, Commands } = await found(node, "alerts");
    assert.match(Problem, /^s1 sends alerts to ops, .* Under s2, s3, no alerts are sent\.$/);
    assert.match(Remedy, /that of s1 .* to s2, s3\./);
    assert.deepEqual(Commands, ["proconsul reload"]);
  }
  assert.doesNotMatch((await cluster.run(s2.fetch("GET", "/v1/agent/doctor"))).text, /SECRET/);
  await reload(s2, url);
  await reload(s3, "https://ops.example/hook/OLD");
  assert.match((await found(s3, "alerts")).Problem, /count\. The receivers of s3 differ/);
  await reload(s3, url);
  assert.ok((await examine(client)).Passed.includes("alerts"));
});
