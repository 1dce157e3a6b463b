// One program's burst of calls, and what its neighbours and the operator see afterwards.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { eventually, HUNG_MS } from "../../../support/eventually.ts";
import { RUNTIMES, startAgentProcess, toolCommand } from "../../../support/process.ts";
import { exchange, requestBytes } from "../../../support/raw-http.ts";

/** Repeats 300 calls at once until some are refused, prints the statuses, and idles. */
const PROGRAM = `
const call = () => fetch(process.argv[1]).then((reply) => reply.text().then(() => reply.status), String);
let statuses = [];
while (!statuses.includes(429)) statuses = await Promise.all(Array.from({ length: 300 }, call));
console.log([...new Set(statuses)].sort().join());
process.stdin.resume();`;

for (const runtime of RUNTIMES)
  // With a write timeout, Bun and Deno count connections too.
  for (const more of runtime === "node" ? [{}] : [{}, { write_timeout: "1h" }])
    test(`a burst locks no neighbour out on ${runtime} ${JSON.stringify(more)}`, { timeout: HUNG_MS }, async (t) => {
      const config = { http_config: { idle_timeout: "1h", ...more }, telemetry: { prometheus_retention_time: "1h" } };
      const agent = await startAgentProcess(toolCommand(runtime), { config });
      const url = `${agent.base}/v1/kv/a?index=1000&wait=1s`;
      const program = spawn(process.execPath, ["--input-type=module", "-e", PROGRAM, url]);
      const exited = once(program, "exit");
      t.after(() => Promise.all([program.kill(), exited, agent.stop()]));
      assert.equal(String(await once(program.stdout, "data")), "404,429\n");

      const request = requestBytes("GET", "/v1/agent/metrics?format=prometheus");
      const metrics = await eventually("a neighbour is served", async () => {
        const answer = await exchange(agent.ports.http as number, request);
        return answer?.status === 200 && answer.body.toString();
      });
      const refused = Number(/connections_refused\{listener="http"\} (\d+)/.exec(metrics)?.[1]);
      const line = /refused a connection.*address=127\.0\.0\.1.*limits\.http_max_conns_per_client/g;
      const lines = await eventually("the log", () => agent.log().match(line));
      assert.ok(lines.length <= refused && lines.length < 50, `${lines.length} lines for ${refused} refusals`);
    });
