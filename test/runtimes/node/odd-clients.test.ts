// Clients that close their sending side or send large headers, at the listeners that this runtime's agent uses.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";
import { type Handle, listenHttp as listenOnNode } from "../../../runtimes/node/http.ts";
import { reply } from "../../../src/http/reply.ts";
import { BEFORE_IDLE_MS, HUNG_MS } from "../../support/eventually.ts";
import { exchange, requestBytes } from "../../support/raw-http.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const { listenHttp } = await import(`../../../runtimes/${runtime}/http.ts`);
const LISTENERS: Record<string, typeof listenOnNode> = {
  "the agent's listener": listenHttp,
  "the fast path": listenOnNode,
};
const LIMIT = { timeout: BEFORE_IDLE_MS };

async function serve(t: TestContext, listen: typeof listenOnNode, handle: Handle, more = {}): Promise<number> {
  const listener = await listen(handle, { address: "127.0.0.1", port: 0, connectionsPerClientMax: 0, ...more });
  t.after(() => listener.close());
  return listener.port;
}

/** Sends bytes, closes the sending side, and returns all that comes back. */
async function halfClosing(port: number, bytes: string, onData = () => {}): Promise<string> {
  const socket = connect({ host: "127.0.0.1", port, allowHalfOpen: true });
  let text = "";
  socket.on("data", (chunk) => {
    text += chunk;
    onData();
  });
  socket.end(bytes);
  await once(socket, "close");
  return text;
}

const PUTS = {
  "HTTP/1.0": "PUT /k HTTP/1.0\r\nContent-Length: 3\r\n\r\nabc",
  "HTTP/1.0 with keep-alive": "PUT /k HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 3\r\n\r\nabc",
  "HTTP/1.1": "PUT /k HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc",
  "bare line feeds": "PUT /k HTTP/1.0\nContent-Length: 3\n\nabc",
  "some bare line feeds": "PUT /k HTTP/1.1\r\nHost: a\nContent-Length: 3\r\n\r\nabc",
  chunks: "PUT /k HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n",
  Expect: "PUT /k HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\nabc",
};

for (const [name, listen] of Object.entries(LISTENERS)) {
  for (const [how, bytes] of Object.entries(PUTS))
    test(`${name} answers a slow write after a half-close: ${how}`, LIMIT, async (t) => {
      const port = await serve(t, listen, async (request) => {
        const body = await request.body(10);
        await new Promise((resolve) => setTimeout(resolve, 50));
        return reply(200, [], `stored ${Buffer.from(body)}`);
      });
      assert.match(await halfClosing(port, bytes), /HTTP\/1\.[01] 200 OK\r\n.*\r\n\r\nstored abc$/s);
    });

  for (const version of ["1.0", "1.1\r\nHost: a\r\nConnection: close", "1.1\r\nHost: a"])
    test(`${name} sends a slow stream after a half-close: ${JSON.stringify(version)}`, LIMIT, async (t) => {
      const port = await serve(t, listen, async () => {
        await new Promise((resolve) => setTimeout(resolve, 50));
        return reply(200, [], new Response("whole").body);
      });
      assert.match(await halfClosing(port, `GET / HTTP/${version}\r\n\r\n`), /^HTTP\/1\.[01] 200 OK\r\n.*whole/s);
    });

  for (const rest of ["Content-Length: 10\r\n\r\nabc", "Transfer-Encoding: chunked\r\n\r\n9\r\nabc", "Content-Le"])
    test(`${name} closes a connection whose request is cut short: ${JSON.stringify(rest)}`, LIMIT, async (t) => {
      const store: Handle = (request) =>
        request.body(100).then(
          () => reply(200, [], ""),
          () => reply(400, [], ""),
        );
      const port = await serve(t, listen, store, { headersTimeoutMs: HUNG_MS });
      assert.doesNotMatch(await halfClosing(port, `PUT / HTTP/1.1\r\nHost: a\r\n${rest}`), / 200 /);
    });

  test(`${name} keeps to a small limit on headers, with Go's slack`, LIMIT, async (t) => {
    const port = await serve(t, listen, () => reply(200, [], "ok"), { headersMaxBytes: 1000 });
    const statusOf = async (length: number, more: string[]) =>
      (await exchange(port, requestBytes("GET", "/", "", [`X-Long: ${"a".repeat(length)}`, ...more])))?.status;
    for (const more of [[], ["TE: trailers"]])
      assert.deepEqual([await statusOf(4000, more), await statusOf(6000, more)], [200, 431]);
  });
}

for (const isStream of [false, true])
  test(`long work goes on for a client that has half-closed: ${isStream ? "a stream" : "a text"}`, LIMIT, async (t) => {
    const done = Promise.withResolvers<void>();
    const port = await serve(t, listenOnNode, async (request) => {
      let status = 200;
      request.onGone(() => (status = 400), true);
      await done.promise;
      return reply(status, [], isStream ? new Response("whole").body : "whole");
    });
    // The first byte shows that the listener has noticed.
    const text = await halfClosing(port, requestBytes("GET", "/"), done.resolve);
    assert.match(text, /^HTTP\/1\.1 200 OK\r\n.*whole/s);
  });

for (const [name, listen] of Object.entries(LISTENERS))
  test(`${name} gives a hint to long work whose client has closed, also to a later listener`, LIMIT, async (t) => {
    const arrived = Promise.withResolvers<void>();
    const told = Promise.withResolvers<void>();
    const port = await serve(t, listen, async (request) => {
      arrived.resolve();
      for (let times = 0; times < 2; times++) await new Promise<void>((gone) => void request.onGone(gone, true));
      told.resolve();
      return reply(200, [], "");
    });
    const socket = connect({ host: "127.0.0.1", port });
    socket.write(requestBytes("GET", "/"));
    await arrived.promise;
    socket.destroy();
    await told.promise;
  });

test("answered requests leave no listeners on their connection", LIMIT, async (t) => {
  const warnings: string[] = [];
  const warned = ({ name }: Error) => void warnings.push(name);
  process.on("warning", warned);
  t.after(() => process.off("warning", warned));
  const port = await serve(t, listenHttp, async (request) => {
    request.onGone(() => {}, true);
    return reply(200, [], "done");
  });
  const socket = connect({ host: "127.0.0.1", port });
  t.after(() => socket.destroy());
  const ask = async (bytes: string) => {
    socket.write(bytes);
    for (let text = ""; !text.endsWith("done");) text += (await once(socket, "data"))[0];
  };
  // The fast path hands the connection to `node:http` here.
  await ask(PUTS.chunks);
  for (let times = 0; times < 20; times++) await ask("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
  assert.ok(!warnings.includes("MaxListenersExceededWarning"));
});
