// The client for single calls, against scripted peers: what it resends, its errors, its connections, and proxies'
// replies.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { CallClient } from "../../../../runtimes/node/peers/call-client.ts";
import { dial } from "../../../../runtimes/node/peers/dialler.ts";
import { ReplyParser } from "../../../../runtimes/node/peers/reply-parser.ts";
import type { CallCarrier, CallKind, CallTracker } from "../../../../src/platform.ts";
import { Link } from "../../../../src/rpc/link/link.ts";
import { CERTIFICATE_REQUIRED } from "../../../../src/rpc/seal/tls-policy.ts";
import { fullCodeOf, OperationalError } from "../../../../src/types/error.ts";
import { text, utf8 } from "../../../../src/util/bytes.ts";
import { BEFORE_IDLE_MS, eventually } from "../../../support/eventually.ts";

const GOSSIP = "/gossip/1/lan";
const WRITE = "/rpc/1/forward";
const OK = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

interface Peer {
  readonly address: string;
  /** Each call that has arrived, as the number of its connection and its body, such as `0:a`. */
  readonly seen: string[];
}

/** Runs a peer that passes each call to `serve`. The body of a call must be one character. */
async function withPeer(serve: (socket: Socket, body: string) => void, run: (peer: Peer) => Promise<void>) {
  const sockets: Socket[] = [];
  const seen: string[] = [];
  const server = createServer((socket) => {
    const number = sockets.push(socket.on("error", () => {})) - 1;
    let unread = "";
    socket.on("data", (chunk) => {
      const body = /\r\n\r\n(.)$/.exec((unread += String(chunk)))?.[1];
      if (body === undefined) return;
      unread = "";
      seen.push(`${number}:${body}`);
      serve(socket, body);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    await run({ address: `127.0.0.1:${(server.address() as AddressInfo).port}`, seen });
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
}

/** Makes a call. Its outcome is the reply, or the code of its error. With a kind, only `timeOut` ends it. */
function call(client: CallClient, address: string, path: string, body: string, kind?: CallKind) {
  let carrier: CallCarrier | undefined;
  const link = new Link(() => performance.now());
  const tracker: CallTracker | undefined = kind && { kind, link, carriedBy: (by) => void (carrier = by), sent() {} };
  const reply = client.call(address, path, utf8(body), BEFORE_IDLE_MS, undefined, undefined, tracker);
  return { outcome: reply.then(text, fullCodeOf), timeOut: () => carrier!.timeOut() };
}

for (const ending of ["end", "destroy"] as const)
  for (const [path, kind] of [
    [WRITE, undefined],
    [WRITE, "request"],
    [WRITE, "bulk"],
    ["/raft/1/message", "control"],
    [GOSSIP, "control"],
  ] as const)
    test(`only gossip is resent when a reused connection dies: ${path}, ${kind ?? "untracked"}, ${ending}`, () => {
      let calls = 0;
      return withPeer(
        (socket) => (++calls === 2 ? socket[ending]() : socket.write(OK)),
        async ({ address, seen }) => {
          const client = new CallClient();
          const outcomes = [];
          for (const body of "abc") outcomes.push(await call(client, address, path, body, kind).outcome);
          const isGossip = path === GOSSIP;
          assert.deepEqual(outcomes, ["ok", isGossip ? "ok" : "outcome-unknown", "ok"]);
          assert.deepEqual(seen, isGossip ? ["0:a", "0:b", "1:b", "1:c"] : ["0:a", "0:b", "1:c"]);
        },
      );
    });

test("single calls: a write after the peer has closed the idle connection takes a new one", () => {
  let last: Socket;
  return withPeer(
    (socket) => (last = socket).write(OK),
    async ({ address, seen }) => {
      const client = new CallClient();
      await call(client, address, WRITE, "a").outcome;
      last.end();
      await eventually("the client has noticed", () => client.idle === 0);
      assert.deepEqual([await call(client, address, WRITE, "b").outcome, seen], ["ok", ["0:a", "1:b"]]);
    },
  );
});

test("single calls: each reply has its code, for gossip and for other calls", async () => {
  const foreign = "outcome-unknown/foreign-peer";
  const status = (code: number): string => `HTTP/1.1 ${code} No\r\nContent-Length: 2\r\n\r\nno`;
  for (const [reply, ofGossip, ofOthers] of [
    ["", foreign, "outcome-unknown"],
    [OK.slice(0, -1), "outcome-unknown", "outcome-unknown"],
    ["SSH-2.0\r\n", foreign, foreign],
    [status(404), "unsupported/foreign-peer", foreign],
    [status(429), foreign, foreign],
    [status(CERTIFICATE_REQUIRED), "outcome-unknown/own-certificate", "unreachable/own-certificate"],
    [`HTTP/1.1 200 OK\r\nContent-Length: ${21 * 2 ** 20}\r\n\r\n`, foreign, "outcome-unknown"],
    [`HTTP/1.1 200 OK\r\nContent-Length: ${1101 * 2 ** 20}\r\n\r\n`, foreign, foreign],
    ["HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", "ok", "ok"],
    ["HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n", "outcome-unknown", "outcome-unknown"],
    ["HTTP/1.0 200 OK\r\n\r\nok", "ok", "ok"],
  ] as const)
    await withPeer(
      (socket) => socket.end(reply),
      async ({ address }) => {
        const outcomes = [GOSSIP, WRITE].map((path) => call(new CallClient(), address, path, "a").outcome);
        assert.deepEqual(await Promise.all(outcomes), [ofGossip, ofOthers], reply);
      },
    );
});

test("single calls: a write that has no connection in time is unreachable, and is never sent", () =>
  withPeer(
    (socket) => socket.write(OK),
    async ({ address, seen }) => {
      const late = Promise.withResolvers<void>();
      const client = new CallClient((...to) => late.promise.then(() => dial(...to)));
      const { outcome, timeOut } = call(client, address, WRITE, "a", "request");
      timeOut();
      assert.equal(await outcome, "unreachable/no-answer");
      late.resolve();
      await eventually("the late connection is kept", () => client.idle === 1);
      assert.deepEqual([await call(client, address, WRITE, "b").outcome, seen], ["ok", ["0:b"]]);
      const failing = new CallClient(() => Promise.reject(new OperationalError("timeout", "i/o timeout")));
      const outcomes = [GOSSIP, WRITE].map((path) => call(failing, address, path, "a").outcome);
      assert.deepEqual(await Promise.all(outcomes), ["timeout", "unreachable"]);
    },
  ));

test("single calls: control calls have up to 16 connections, which no other call takes", () =>
  withPeer(
    (socket, body) => body !== "h" && socket.write(OK),
    async ({ address, seen }) => {
      const client = new CallClient();
      const control = (body: string) => call(client, address, WRITE, body, "control");
      await control("a").outcome;
      await call(client, address, WRITE, "b", "request").outcome;
      assert.deepEqual(seen.splice(0), ["0:a", "1:b"]);
      const held = Array.from({ length: 16 }, () => control("h"));
      const dropped = control("x");
      const waiting = control("w");
      await eventually("16 calls have arrived", () => seen.length === 16);
      dropped.timeOut();
      assert.equal(await dropped.outcome, "unreachable/no-answer");
      assert.equal(await call(client, address, WRITE, "c", "request").outcome, "ok");
      assert.deepEqual(seen.slice(16), ["1:c"]);
      held[0]!.timeOut();
      assert.deepEqual([await held[0]!.outcome, await waiting.outcome, seen.length], ["timeout", "ok", 18]);
    },
  ));

test("single calls: a burst leaves 64 idle connections, and none that the peer is about to close", () =>
  withPeer(
    (socket, body) => socket.write(body === "a" ? OK : OK.replace("OK", "OK\r\nKeep-Alive: timeout=1")),
    async ({ address }) => {
      const client = new CallClient();
      await call(client, address, WRITE, "b").outcome;
      assert.equal(client.idle, 0);
      await Promise.all(Array.from({ length: 70 }, () => call(client, address, WRITE, "a").outcome));
      assert.equal(client.idle, 64);
    },
  ));

test("the reply to a call is parsed alike wherever it is split, and within its limit", () => {
  const chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";
  for (const [reply, expected] of [
    [OK, "ok"],
    ["HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", ""],
    [`HTTP/1.1 100 Continue\r\n\r\n${OK}`, "ok"],
    [`${chunked}1;name=value\r\no\r\nA\r\n123456\r\n\r\n\r\n0\r\nTrailer: x\r\n\r\n`, "o123456\r\n\r\n"],
    [`${chunked}6\r\n123456\r\n7\r\n`, "bad"],
    [`${chunked}1\r\nok\r\n`, "bad"],
    [`${chunked}x\r\n`, "bad"],
    ["HTTP/1.1 200 OK\r\nContent-Length: 13\r\n\r\n", "bad"],
    ["HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n1234567890123", "bad"],
  ] as const)
    for (let size = 1; size <= reply.length; size++) {
      const parser = new ReplyParser(12);
      let parsed = "more";
      for (let at = 0; at < reply.length && parsed === "more"; at += size)
        parsed = parser.push(Buffer.from(reply.slice(at, at + size)));
      assert.equal(parsed === "done" ? text(parser.body) : parsed, expected, `${reply} in parts of ${size}`);
    }
});
