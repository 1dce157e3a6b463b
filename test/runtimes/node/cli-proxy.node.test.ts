// Commands in an environment that names a proxy.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { listen } from "../../../runtimes/node/sockets/open-port.ts";
import { childEnvironment, RUNTIMES, toolCommand } from "../../support/process.ts";

/** Starts a server at which every key has this value. @returns its URL */
async function serving(t: TestContext, value: string): Promise<string> {
  const server = createServer((_, reply) => void reply.end(JSON.stringify([{ Key: "key", Value: btoa(value) }])));
  t.after(() => server.close());
  return `http://127.0.0.1:${(await listen(server, { address: "127.0.0.1", port: 0 })).port}`;
}

for (const runtime of RUNTIMES)
  test(`a command on ${runtime} reaches the local agent without the proxy`, async (t) => {
    const env = childEnvironment({
      CONSUL_HTTP_ADDR: await serving(t, "agent"),
      HTTP_PROXY: await serving(t, "proxy"),
      NODE_USE_ENV_PROXY: "1",
    });
    const [program, ...words] = toolCommand(runtime);
    assert.equal((await promisify(execFile)(program!, [...words, "kv", "get", "key"], { env })).stdout, "agent\n");
  });
