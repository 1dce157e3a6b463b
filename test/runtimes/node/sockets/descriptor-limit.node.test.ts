// An agent with a low file descriptor limit and too many clients.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../support/process.ts";
import { RawConnection } from "../../../support/raw-http.ts";
import { RUNTIMES, startAgentProcess, toolCommand } from "../../../system/conformance/agent-process.ts";

const LIMIT = 100;
const request = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`;

for (const runtime of RUNTIMES) {
  test(`an agent on ${runtime} refuses connections when out of file descriptors, and survives`, async () => {
    const words = ["sh", "-c", `ulimit -n ${LIMIT}; exec "$@"`, "sh", ...toolCommand(runtime)];
    const agent = await startAgentProcess(words);
    const port = agent.ports.http as number;
    const kept = new RawConnection(port);
    const clients: RawConnection[] = [];
    try {
      await eventually("it says what does not fit", () => /http_max_conns_per_client is 200, but/.test(agent.log()));
      kept.write(request("/v1/status/leader"));
      assert.equal((await kept.next())?.status, 200);
      for (let i = 0; i < LIMIT; i++) {
        const client = new RawConnection(port);
        client.write(request("/v1/kv/a?index=1000&wait=10m"));
        clients.push(client);
      }
      await eventually("it refuses some", () => /Too many open files: refused/.test(agent.log()));
      assert.ok(clients.some(({ closed }) => !closed));
      // This route reads the process's memory usage, which needs a descriptor.
      kept.write(request("/v1/agent/metrics"));
      assert.equal((await kept.next())?.status, 200);
      for (const client of clients) client.close();
      await eventually("it takes new clients", async () => {
        const answer = await fetch(`${agent.base}/v1/status/leader`).catch(() => null);
        return answer?.status === 200;
      });
    } finally {
      for (const client of [kept, ...clients]) client.close();
      await agent.stop();
    }
  });
}
