// Requests parsed directly from the socket and those passed to node:http must get the same replies, in order.
import assert from "node:assert/strict";
import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { PlainConnection } from "../../../../runtimes/node/http/fast-path.ts";
import { LastLines } from "../../../../runtimes/node/http/fast-reply.ts";
import { type HttpListener, listenHttp, listenNodeHttp } from "../../../../runtimes/node/http.ts";
import { agedReply, AgedReply, jsonReply, LAST_CONTACT, reply, type Reply } from "../../../../src/http/reply.ts";
import type { HttpRequest } from "../../../../src/http/request.ts";
import { utf8 } from "../../../../src/util/bytes.ts";
import { RawConnection, requestBytes } from "../../../support/raw-http.ts";

const OPTIONS = { address: "127.0.0.1", port: 0, connectionsPerClientMax: 10 };
const AGED = jsonReply('"ü"', ["X-First", "1", LAST_CONTACT, "0", "X-Last", "2"]);

let leave: () => void = () => {};
const gone = new Promise<void>((resolve) => {
  leave = resolve;
});
let drop: () => void = () => {};
const dropped = new Promise<void>((resolve) => {
  drop = resolve;
});
let half: () => void = () => {};
async function answer(request: HttpRequest): Promise<Reply> {
  const body = await request.body(1000);
  if (request.target === "/written")
    await new Promise<void>((resolve) => {
      half = resolve;
    });
  // A stream that is returned only after its reader has disconnected.
  if (request.target === "/late") {
    await new Promise<void>((resolve) => void request.onGone(resolve));
    return reply(200, [], new ReadableStream({ cancel: drop }));
  }
  if (request.target === "/held") return new Promise(() => void request.onGone(leave));
  if (request.target === "/streamed")
    return reply(
      200,
      [],
      new ReadableStream({
        start(controller) {
          for (const piece of ["one ", "", "two"]) controller.enqueue(utf8(piece));
          controller.close();
        },
      }),
    );
  if (request.target === "/large") return reply(200, [], "x".repeat(3_000_000));
  if (request.target === "/latin") return reply(200, ["X-Name", "é"], "é");
  if (request.target === "/bytes") return reply(200, [], body as Uint8Array<ArrayBuffer>);
  return jsonReply(JSON.stringify([request.method, request.target, request.header("x-asked"), body.length, "ü"]));
}
const handle = (request: HttpRequest): Reply | Promise<Reply> =>
  request.target === "/aged" ? agedReply(agedReply(AGED, 17), 42) : answer(request);

const listeners: HttpListener[] = [];
after(() => Promise.all(listeners.map((listener) => listener.close())));
async function connected(listen: typeof listenHttp): Promise<RawConnection> {
  const listener = await listen(handle, OPTIONS);
  listeners.push(listener);
  return new RawConnection(listener.port);
}

const CASES: readonly (readonly [what: string, bytes: string])[] = [
  ["a GET", requestBytes("GET", "/a?b=c")],
  ["a PUT with a body", requestBytes("PUT", "/a", "body", ["X-Asked:  yes \t"])],
  ["a chunked body", "PUT /a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n"],
  ["a target with non-ASCII bytes", requestBytes("PUT", "/a?note=\xc3\xbc", "\xc3\xbc")],
  ["a repeated header", requestBytes("GET", "/a", "", ["X-Asked: 1", "X-Asked: 2"])],
  ["bytes", requestBytes("PUT", "/bytes", "\x00\xff\r\n\r\n")],
  ["a stream", requestBytes("GET", "/streamed")],
  ["a reply too large for one write", requestBytes("GET", "/large")],
  ["a non-ASCII header", requestBytes("GET", "/latin")],
  ["a reply with another last contact", requestBytes("GET", "/aged")],
];

for (const [what, bytes] of CASES)
  test(`HTTP fast path: ${what} and the next request get the same replies as from node:http`, async () => {
    const clients = [await connected(listenHttp), await connected(listenNodeHttp)];
    const answers = [];
    for (const client of clients) {
      client.write(requestBytes("GET", "/before") + bytes + requestBytes("GET", "/behind"));
      const said = [await client.next(), await client.next(), await client.next()];
      answers.push(
        said.map((one) => ({
          status: one?.status,
          headers: one?.headerLines.filter((line) => !/^Date: /i.test(line)).sort(),
          bytes: one?.body.length,
          body: one?.body.toString("latin1", 0, 100),
        })),
      );
      client.close();
    }
    assert.equal(answers[0]?.[2]?.status, 200);
    assert.deepEqual(answers[0], answers[1]);
  });

/** Everything that a listener sends until it closes the connection. */
async function untilClosed(listen: typeof listenHttp, bytes: string, handler = handle) {
  const listener = await listen(handler, OPTIONS);
  listeners.push(listener);
  const socket = connect(listener.port, "127.0.0.1");
  socket.write(bytes, "latin1");
  return (await buffer(socket)).toString("latin1");
}

const closing = (bytes: string) => bytes.replace("\r\n", "\r\nConnection: Close\r\n");

for (const [what, bytes] of CASES)
  test(`HTTP fast path: ${what} with Connection: close behaves as in node:http`, async () => {
    const linesOf = async (listen: typeof listenHttp) =>
      (await untilClosed(listen, requestBytes("GET", "/before") + closing(bytes)))
        .split("\r\n")
        .filter((line) => !line.startsWith("Date: "))
        .sort();
    const lines = await linesOf(listenHttp);
    assert.ok(lines.includes("Connection: close"));
    assert.deepEqual(lines, await linesOf(listenNodeHttp));
  });

for (const target of ["/aged", "/a", "/streamed"])
  test(`HTTP fast path: a request pipelined after Connection: close on ${target} is not run`, async () => {
    const seen: string[] = [];
    const said = await untilClosed(
      listenHttp,
      closing(requestBytes("GET", target)) + requestBytes("PUT", "/behind"),
      (request) => {
        seen.push(`${request.constructor.name} ${request.target}`);
        return handle(request);
      },
    );
    assert.deepEqual([seen, said.match(/HTTP\/1.1 \d+/g)], [[`PlainRequest ${target}`], ["HTTP/1.1 200"]]);
  });

test("HTTP fast path: a reused reply has identical bytes each time, except for the Connection header", async () => {
  const shared = reply(200, ["X-Name", "é"], "é");
  const get = requestBytes("GET", "/");
  const said = await untilClosed(listenHttp, get.repeat(3) + closing(get), () => shared);
  const [first = "", ...others] = said.replaceAll(/Date: .*\r\n/g, "").split(/(?=HTTP\/1.1)/);
  assert.match(first, /X-Name: é\r\n.*\r\n\r\n\xc3\xa9$/s);
  assert.deepEqual(others, [first, first, first.replace("keep-alive", "close")]);
});

test("HTTP fast path: a request that arrives in two pieces is answered once", async () => {
  const client = await connected(listenHttp);
  const bytes = requestBytes("PUT", "/a", "body");
  client.write(requestBytes("GET", "/first"));
  assert.equal((await client.next())?.status, 200);
  client.write(bytes.slice(0, -2));
  assert.equal(await client.next(50), null);
  client.write(bytes.slice(-2));
  assert.match((await client.next())?.body.toString() ?? "", /"PUT","\/a",null,4/);
  client.close();
});

test("HTTP fast path: a body that follows its head is served without node:http, unless it is late", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const seen = [] as string[];
  const handedOn = [] as string[];
  const socket = Object.assign(new Duplex({ read() {}, write: (_bytes, _encoding, done) => done() }), {
    setTimeout() {},
  });
  void new PlainConnection(socket as unknown as Socket, {
    handle: async (request) => (seen.push(String(await request.body(9))), jsonReply("1")),
    others: (taken) => void handedOn.push(String(taken.read())),
    firstMs: 0,
    idleMs: 0,
    lastLines: new LastLines(),
    open: new Set(),
  });
  const head = requestBytes("PUT", "/a", "body").slice(0, -4);
  for (const piece of [head, "body", head]) socket.emit("data", Buffer.from(piece));
  await setImmediate();
  await setImmediate();
  assert.deepEqual([seen, handedOn], [["body"], []]);
  t.mock.timers.tick(50);
  assert.deepEqual([seen, handedOn], [["body"], [head]]);
});

/** Gives each of these connections a request at once, and lists what happens. */
function eventsOfRequests(names: readonly string[]): string[] {
  const events: string[] = [];
  for (const name of names) {
    const write = (_bytes, _encoding, done) => (events.push(`reply ${name}`), done());
    const socket = Object.assign(new Duplex({ read() {}, write }), { setTimeout() {} });
    void new PlainConnection(socket as unknown as Socket, {
      handle: () => (events.push(`request ${name}`), jsonReply("1")),
      others: () => assert.fail("the request is plain"),
      firstMs: 0,
      idleMs: 0,
      lastLines: new LastLines(),
      open: new Set(),
    });
    socket.emit("data", Buffer.from(requestBytes("GET", "/")));
  }
  return events;
}

test("HTTP fast path: the replies of one turn leave together, after its last request or once there are eight", async () => {
  const events = eventsOfRequests(["a", "b"]);
  await Promise.resolve();
  assert.deepEqual(events, ["request a", "request b"]);
  await setImmediate();
  assert.deepEqual(events, ["request a", "request b", "reply a", "reply b"]);
  const eight = eventsOfRequests(Array.from({ length: 8 }, (_, n) => String(n)));
  await Promise.resolve();
  assert.equal(eight.length, 16);
});

test("HTTP fast path: each read has its own head and body, however like the previous one it is", async () => {
  const read = (status: number, index: string, more: string, body: Reply["body"] = "1"): Reply => ({
    status,
    headers: ["X-Before", "0", "X-Consul-Index", index, "X-After", more],
    body,
  });
  const replies = [
    read(200, "1", "a"),
    read(200, "20", "a", "é"),
    read(200, "3", "b"),
    read(404, "3", "b", null),
    read(404, "é", "b", "é"),
    read(404, "4", "é", "é"),
    read(200, "5", "b", Uint8Array.of(1, 0, 0x80, 0xff, 2).subarray(1, 4)),
  ];
  const get = requestBytes("GET", "/");
  const sent = async (listen: typeof listenHttp): Promise<string> => {
    const left = [...replies];
    const said = await untilClosed(listen, get.repeat(replies.length - 1) + closing(get), () => left.shift()!);
    return said.replaceAll(/(?:Date|Keep-Alive): .*\r\n/g, "");
  };
  assert.equal(await sent(listenHttp), await sent(listenNodeHttp));
});

test("HTTP fast path: headers are Latin-1, whatever the body's encoding", async () => {
  const client = await connected(listenHttp);
  client.write(requestBytes("GET", "/latin"));
  const said = await client.next();
  assert.deepEqual([said?.header("x-name"), said?.body.toString()], ["é", "é"]);
  client.close();
});

test("the HTTP listener reports the address of a client that sends TLS to the plain port", async () => {
  const told: string[] = [];
  const listener = await listenHttp(handle, { ...OPTIONS, spokeTls: (from) => told.push(from) });
  listeners.push(listener);
  await assert.rejects(fetch(`https://127.0.0.1:${listener.port}/`));
  assert.deepEqual(told, ["127.0.0.1"]);
});

test("the HTTP fast path detects a disconnect before the reply, and frees the closed connection", async () => {
  const client = await connected(listenHttp);
  client.write(requestBytes("GET", "/held"));
  assert.equal(await client.next(50), null);
  client.close();
  await gone;
  const late = await connected(listenHttp);
  late.write(requestBytes("GET", "/late"));
  assert.equal(await late.next(50), null);
  late.close();
  await dropped;
  const held = await connected(listenHttp);
  held.write(requestBytes("GET", "/held"));
  assert.equal(await held.next(50), null);
  await listeners.at(-1)?.close();
  assert.equal(await held.ended(), true);
});

test("HTTP fast path: a client that half-closes still gets its replies", async () => {
  const client = await connected(listenHttp);
  client.write(requestBytes("PUT", "/written", "a") + requestBytes("PUT", "/written", "bc") + "PUT /half");
  client.socket.end();
  for (const length of [1, 2]) {
    assert.equal(await client.next(50), null);
    half();
    assert.match((await client.next())?.body.toString() ?? "", new RegExp(`"/written",null,${length}`));
  }
  assert.equal(await client.ended(), true);
});

test("a cached reply with an updated age header is always derived from the original reply", () => {
  const twice = agedReply(agedReply(AGED, 17), 42);
  assert.ok(twice instanceof AgedReply && twice.origin === AGED);
  assert.equal(twice.headers[twice.at], "42");
  assert.equal(agedReply(twice, 42.3), twice);
});
