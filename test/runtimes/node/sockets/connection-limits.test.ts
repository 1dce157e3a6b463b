// Each kind of listener at its limit on connections.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { listenDnsTcp } from "../../../../runtimes/node/dns/tcp.ts";
import { surviveGoaway } from "../../../../runtimes/node/grpc/deno-goaway.ts";
import { BUSY_TEXT, type Handle, listenHttp } from "../../../../runtimes/node/http.ts";
import { listenPeers } from "../../../../runtimes/node/peers.ts";
import { endlessReply, textReply } from "../../../../src/http/reply.ts";
import { BEFORE_IDLE_MS, eventually, HUNG_MS } from "../../../support/eventually.ts";
import { requestBytes } from "../../../support/raw-http.ts";
import { fixture, holder, LOCAL } from "../tls/support.ts";

const { dir, ours, server, portOf } = await fixture();
const tls = holder(server.files);
const LIMIT = { timeout: BEFORE_IDLE_MS };
const LARGE = "x".repeat(16_000_000);
const never = new Promise<never>(() => {});
const ran: string[] = [];
let sockets = 0;
let evictions = 0;
let refusals = 0;
const report = { refused: () => void refusals++, evicted: () => void evictions++ };

const handle: Handle = async (request) => {
  ran.push(request.target);
  if (request.target === "/block") return never;
  if (request.target === "/stream") return endlessReply([], new ReadableStream());
  await request.body(100).catch(() => {});
  return textReply(200, request.target === "/large" ? LARGE : "done");
};

/** Collects what a socket receives. */
function clientOf(t: TestContext, socket: Socket) {
  const client = {
    socket,
    text: "",
    isEnded: false,
    async ask(request: string): Promise<string> {
      client.text = "";
      socket.write(request);
      await eventually("a reply", () => client.text.endsWith("done") || client.isEnded);
      return client.text;
    },
  };
  socket.on("data", (bytes) => (client.text += bytes));
  for (const event of ["end", "error", "close"]) socket.on(event, () => (client.isEnded = true));
  t.after(() => void socket.destroy());
  return client;
}

function dial(port: number, isTls: boolean, allowHalfOpen = false): Socket {
  const at = { host: "127.0.0.1", port, allowHalfOpen };
  return isTls ? connectTls({ ...at, ca: ours.pem }) : connect(at);
}

/** Starts a listener, and returns a function that connects to it. */
async function listening(t: TestContext, kind: string, connectionsPerClientMax: number) {
  const path = `${dir}/${sockets++}.sock`;
  const unix = kind === "Unix socket" ? { unix: { path, user: "", group: "", mode: "" } } : {};
  const options = { ...LOCAL, ...unix, connectionsPerClientMax, headersTimeoutMs: HUNG_MS, report };
  const port = await portOf(kind === "HTTPS" ? tls.listenHttps(handle, options) : listenHttp(handle, options));
  return (allowHalfOpen = false) =>
    clientOf(t, port === 0 ? connect({ path, allowHalfOpen }) : dial(port, kind === "HTTPS", allowHalfOpen));
}

const untilAdmitted = (open: () => ReturnType<typeof clientOf>, request: string) =>
  eventually("a new connection is served", async () => (await open().ask(request)).endsWith("done"));

for (const kind of ["HTTP", "HTTPS", "Unix socket"]) {
  for (const [parser, headers] of Object.entries({ "fast path": [], "node:http": ["TE: trailers"] })) {
    const get = (target: string) => requestBytes("GET", target, "", headers);

    /** Is answered, and then keeps its connection busy. */
    const hold = get("/") + get("/block");

    test(`${kind}, ${parser}: the longest idle one loses its place, and a late write gets 429`, LIMIT, async (t) => {
      const open = await listening(t, kind, 2);
      const older = open();
      const idlest = open(true);
      for (const client of [older, idlest, older]) await client.ask(get("/"));
      const before = evictions;
      await untilAdmitted(open, hold);
      assert.match(await older.ask(hold), /done$/);
      assert.equal(evictions, before + 1, "the other connection had kept its place");
      assert.match(idlest.text, /done$/);
      assert.match(await idlest.ask(requestBytes("PUT", "/late", "a", headers)), /^HTTP\/1.1 429 /);
      assert.ok(idlest.text.endsWith(BUSY_TEXT));
      assert.ok(!ran.includes("/late"));
    });

    test(`${kind}, ${parser}: a quiet program's next write succeeds on its old connection`, LIMIT, async (t) => {
      const open = await listening(t, kind, 1);
      const quiet = open(true);
      await quiet.ask(get("/"));
      await untilAdmitted(open, get("/"));
      const idleAtMs = performance.now() + 1000;
      await eventually("the newcomer is idle in turn", () => performance.now() > idleAtMs);
      // Like OkHttp and Apache HttpClient, it takes whatever has arrived meanwhile for the reply.
      assert.match(quiet.text, /done$/);
      const target = `/quiet/${sockets}`;
      assert.match(await quiet.ask(requestBytes("PUT", target, "a", headers) + get("/block")), /^HTTP\/1.1 200 /);
      assert.equal(ran.filter((each) => each === target).length, 1);
      assert.match(await open().ask(get("/")), /^HTTP\/1.1 429 /, "it counts towards the limit again");
    });

    test(`${kind}, ${parser}: nothing in flight is cut to make room`, LIMIT, async (t) => {
      const upload = requestBytes("PUT", "/", "ab", headers).slice(0, -1);
      const requests = [get("/block"), get("/stream"), upload, "GET / HT", get("/large")];
      const open = await listening(t, kind, requests.length + 1);
      for (const request of requests) {
        const client = open();
        await client.ask(get("/"));
        client.socket.pause().write(request);
      }
      // It is the last to fall silent, so any of the others would go first if it counted as idle.
      const idle = open();
      await idle.ask(get("/"));
      await untilAdmitted(open, hold);
      // It must ask for a place again. It gets one only if the large reply has left meanwhile.
      const asked = refusals + evictions;
      const evicted = evictions;
      const reply = await idle.ask(get("/"));
      assert.equal(refusals + evictions, asked + 1, "it had lost its place");
      assert.match(reply, evictions === evicted ? /^HTTP\/1.1 429 / : /^HTTP\/1.1 200 /);
    });
  }

  test(`${kind}: a refused client can send its whole body, and reads the 429`, LIMIT, async (t) => {
    const open = await listening(t, kind, 1);
    await once(open().socket, kind === "HTTPS" ? "secureConnect" : "connect");
    const refused = open(true);
    assert.ifError(await new Promise((sent) => refused.socket.write(requestBytes("PUT", "/refused", LARGE), sent)));
    await eventually("the end", () => refused.isEnded);
    assert.ok(refused.text.startsWith("HTTP/1.1 429 ") && refused.text.endsWith(BUSY_TEXT));
    assert.ok(!ran.includes("/refused"));
  });
}

test("a refused connection gets no reply until it asks", LIMIT, async (t) => {
  const open = await listening(t, "HTTP", 2);
  const get = requestBytes("GET", "/");
  await open().ask(get + requestBytes("GET", "/block"));
  await open().ask(get);
  const waiting = open();
  const leaving = open();
  leaving.socket.end();
  // The idle connection gives way only after a second.
  await untilAdmitted(open, get);
  await eventually("the end", () => leaving.isEnded);
  assert.deepEqual([waiting.text, leaving.text], ["", ""]);
  assert.match(await waiting.ask(get), /^HTTP\/1.1 (429|200) /);
});

test("only 1,024 connections stay open without a place, and the others end without a reply", LIMIT, async (t) => {
  const each = 520;
  const open = await listening(t, "HTTP", each);
  const get = requestBytes("GET", "/");
  const clients: ReturnType<typeof open>[] = [];
  while (clients.length < 3 * each)
    await eventually("a new connection is served", async () => {
      const client = open();
      return (await client.ask(get)).endsWith("done") && clients.push(client);
    });
  const ended = () => clients.filter(({ isEnded }) => isEnded).length;
  await eventually("the oldest end", () => ended() >= 2 * each - 1024);
  assert.equal(ended(), 2 * each - 1024);
  assert.ok(clients.every(({ text }) => text.endsWith("done")));
});

test("a burst that opens more connections than can wait gets a 429 on each", LIMIT, async (t) => {
  const open = await listening(t, "HTTP", 1);
  await open().ask(requestBytes("GET", "/") + requestBytes("GET", "/block"));
  const before = refusals;
  const clients: ReturnType<typeof open>[] = [];
  // In steps, because the kernel drops what exceeds the listener's backlog, and tries again only seconds later.
  for (let step = 0; step < 11; step++) {
    clients.push(...Array.from({ length: 94 }, () => open()));
    await eventually("the refusals", () => refusals - before === clients.length);
  }
  assert.equal(clients.length, 1024 + 10);
  await eventually("the oldest end", () => clients.filter(({ isEnded }) => isEnded).length >= 10);
  for (const { socket, isEnded } of clients) if (!isEnded) socket.write(requestBytes("PUT", "/refused", "a"));
  await eventually("all end", () => clients.every(({ isEnded }) => isEnded));
  assert.ok(clients.every(({ text }) => text.startsWith("HTTP/1.1 429 ")));
});

test("a connection between two requests is not idle", LIMIT, async (t) => {
  const open = await listening(t, "HTTP", 1);
  const get = requestBytes("GET", "/");
  const startMs = performance.now();
  await open().ask(get);
  await untilAdmitted(open, get);
  assert.ok(performance.now() - startMs >= 1000);
});

test("HTTP/2: a connection gets 429 until one without streams can go", LIMIT, async (t) => {
  const port = await portOf(tls.listenHttps(handle, { ...LOCAL, connectionsPerClientMax: 2 }));
  const ask = async (path: string) => {
    const session = connectHttp2(`https://127.0.0.1:${port}`, { ca: ours.pem }).on("error", () => {});
    surviveGoaway(session);
    t.after(() => session.destroy());
    const goaway = new Promise((resolve) => session.once("goaway", resolve));
    const stream = session.request({ ":path": path }).on("error", () => {});
    const [headers] = await once(stream.end().resume(), "response");
    return { status: headers[":status"], stream, goaway };
  };
  const busy = await ask("/stream");
  const other = await ask("/stream");
  const refused = await ask("/refused");
  assert.deepEqual([refused.status, await refused.goaway], [429, 0]);
  other.stream.close(8);
  await eventually("a new connection is served", async () => (await ask("/")).status === 200);
  assert.equal(await other.goaway, 0);
  assert.ok(!busy.stream.closed && !ran.includes("/refused"));
});

for (const isTls of [false, true])
  test(`DNS over ${isTls ? "TLS" : "TCP"}: an idle connection goes, and one that waits stays`, LIMIT, async (t) => {
    const answer = (packet: Uint8Array) => (packet.length === 1 ? never : Buffer.from("done"));
    const port = await portOf(
      listenDnsTcp(answer, { ...LOCAL, idleMs: HUNG_MS }, isTls ? tls.dnsAcceptor() : undefined),
    );
    const open = () => clientOf(t, dial(port, isTls));
    const waiting = open();
    await waiting.ask("\0\x01a\0\x02ab");
    const idle = Array.from({ length: 127 }, open);
    await Promise.all(idle.map((client) => client.ask("\0\x02ab")));
    await untilAdmitted(open, "\0\x02ab");
    await eventually("an idle one ends", () => idle.some(({ isEnded }) => isEnded));
    assert.ok(!waiting.isEnded);
  });

test("server port: an idle connection goes, and one with a call stays", LIMIT, async (t) => {
  const answer = async (_path: string, body: Uint8Array) => (body.length === 1 ? never : Buffer.from("done"));
  const port = await portOf(listenPeers(answer, { ...LOCAL, perClientMax: () => 2 }));
  const open = () => clientOf(t, dial(port, false));
  const call = (body: string) => requestBytes("POST", "/rpc/1/forward", body);
  const waiting = open();
  await waiting.ask(call("ab"));
  waiting.socket.write(call("a"));
  const idle = open();
  await idle.ask(call("ab"));
  await untilAdmitted(open, call("ab"));
  await eventually("the idle one ends", () => idle.isEnded);
  assert.ok(!waiting.isEnded);
});
