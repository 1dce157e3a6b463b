// Each runtime's own `fetch`, behind a proxy that hands all headers to Node's `fetch`.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { after, before, test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type AgentProcess, childEnvironment, runtimeCommand, RUNTIMES, startAgent } from "../support/process.ts";

const CHILD = fileURLToPath(new URL("connections-child.ts", import.meta.url));
let agent: AgentProcess;
before(async () => (agent = await startAgent()));
after(() => agent.terminate());

/** Runs a scenario. After a read of the key "forget", the proxy ignores its connections so far, as a NAT does. */
async function run(t: TestContext, runtime: (typeof RUNTIMES)[number], scenario: string): Promise<void> {
  const sockets: Socket[] = [];
  let forgotten = 0;
  const forward = async (request: IncomingMessage, response: ServerResponse) => {
    const { method, url = "", headers, socket } = request;
    if (sockets.indexOf(socket) < forgotten) return;
    if (url.endsWith("/forget")) forgotten = sockets.length;
    const body = method === "GET" ? null : new Uint8Array(await buffer(request));
    const reply = await fetch(agent.base + url, { method, headers: headers as HeadersInit, body });
    const text = await reply.text();
    response.setHeader("X-Connection", sockets.indexOf(socket));
    response.writeHead(reply.status, Object.fromEntries(reply.headers)).end(text);
  };
  const proxy = createServer(
    (request, response) => void forward(request, response).catch(() => response.writeHead(502).end()),
  );
  proxy.keepAliveTimeout = 0;
  await once(proxy.on("connection", (socket) => sockets.push(socket)).listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close().closeAllConnections());
  const address = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const [program, ...words] = runtimeCommand(runtime);
  const env = childEnvironment();
  await assert.doesNotReject(promisify(execFile)(program!, [...words, CHILD, address, scenario], { env }));
}

for (const runtime of RUNTIMES)
  test(`on ${runtime}, writes without a body pass such a proxy`, (t) => run(t, runtime, "empty writes"));

for (const runtime of RUNTIMES)
  test(`on ${runtime}, calls after a freeze use no connection that a NAT has forgotten`, (t) =>
    run(t, runtime, "freezes"));

test("renewals keep their connection for longer than other calls, but not through a freeze", async (t) => {
  await Promise.all(RUNTIMES.map((runtime) => run(t, runtime, "renewals")));
});
