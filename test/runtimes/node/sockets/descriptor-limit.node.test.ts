// An agent with a low file descriptor limit and too many clients.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, RUNTIMES, startAgentProcess, toolCommand } from "../../../support/process.ts";
import { RawConnection } from "../../../support/raw-http.ts";

const LIMIT = 100;
const config = { http_config: { read_header_timeout: "10m", idle_timeout: "1h" } };
const request = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`;

for (const runtime of RUNTIMES) {
  test(`an agent on ${runtime} refuses connections when out of file descriptors, and survives`, async () => {
    const words = ["sh", "-c", `ulimit -n ${LIMIT}; exec "$@"`, "sh", ...toolCommand(runtime)];
    const agent = await startAgentProcess(words, { config });
    const port = agent.ports.http as number;
    const kept = new RawConnection(port);
    const clients: RawConnection[] = [];
    try {
      await eventually("it says what does not fit", () => /http_max_conns_per_client is 200, but/.test(agent.log()));
      // The begun request keeps the connection from being closed as idle.
      const metrics = request("/v1/agent/metrics");
      kept.write(request("/v1/status/leader") + metrics.slice(0, -2));
      assert.equal((await kept.next())?.status, 200);
      for (let i = 0; i < LIMIT; i++) {
        const client = new RawConnection(port);
        client.write(request("/v1/kv/a?index=1000&wait=10m"));
        clients.push(client);
      }
      await eventually("it refuses some", () => /Too many open files: refused/.test(agent.log()));
      assert.ok(clients.some(({ closed }) => !closed));
      // This route reads the process's memory usage, which needs a descriptor.
      kept.write(metrics.slice(-2));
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

  test(`an agent on ${runtime} without file descriptors lets a few clients ask before their 503`, async (t) => {
    const words = ["sh", "-c", `ulimit -n ${LIMIT}; exec "$@"`, "sh", ...toolCommand(runtime)];
    const agent = await startAgentProcess(words, { config });
    const clients: RawConnection[] = [];
    t.after(() => {
      for (const client of clients) client.close();
      return agent.stop();
    });
    await eventually("one cannot wait", () => {
      if (clients.some(({ closed }) => closed)) return true;
      clients.push(new RawConnection(agent.ports.http as number));
      return false;
    });
    const waiting = clients.filter(({ pending }) => pending);
    for (const client of waiting) client.write(request("/v1/status/leader"));
    const answers = await Promise.all(waiting.map((client) => client.next()));
    const refused = answers.filter((answer) => answer?.status === 503).length;
    assert.ok(refused > 0 && refused < LIMIT / 10, `${refused} waited for their 503`);
  });

  test(`an agent on ${runtime} that is out of file descriptors closes idle connections, again and again`, async (t) => {
    const words = ["sh", "-c", `ulimit -n ${LIMIT}; exec "$@"`, "sh", ...toolCommand(runtime)];
    const agent = await startAgentProcess(words, { config });
    t.after(() => agent.stop());
    const first = new RawConnection(agent.ports.http as number);
    first.write(request("/v1/status/leader"));
    await first.next();
    for (let served = 0; served < 2 * LIMIT; served++)
      await eventually(`client ${served} is served`, async () => {
        const client = new RawConnection(agent.ports.http as number);
        t.after(() => client.close());
        client.write(request("/v1/status/leader"));
        return (await client.next())?.status === 200;
      });
    assert.equal(await first.next(), null, "it is closed without a reply");
  });
}
