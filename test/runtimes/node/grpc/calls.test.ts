import assert from "node:assert/strict";
import { connect } from "node:http2";
import { connect as connectTcp, createServer } from "node:net";
import { test } from "node:test";
import { GrpcCalls, type GrpcOptions } from "../../../../runtimes/node/grpc/calls.ts";
import { surviveGoaway } from "../../../../runtimes/node/grpc/deno-goaway.ts";
import { GrpcFrames, MESSAGE_BYTES_MAX } from "../../../../runtimes/node/grpc/frames.ts";
import { listen } from "../../../../runtimes/node/sockets/open-port.ts";
import type { GrpcCall } from "../../../../src/features/mesh/xds/grpc-call.ts";
import { eventually } from "../../../support/eventually.ts";
import { ADS, bareCall, frame } from "./client.ts";

/** Serves a stream that echoes each message, and has one connection to it. */
async function echoServer(options: Partial<GrpcOptions> = {}) {
  const opened: { call: GrpcCall; drains: number; closes: number }[] = [];
  const failures: unknown[] = [];
  const calls = new GrpcCalls({
    load: async () => (call) => {
      const seen = { call, drains: 0, closes: 0 };
      opened.push(seen);
      return {
        receive(message) {
          assert.notEqual(String(message), "bug");
          call.send(message);
        },
        drained: () => void seen.drains++,
        closed: () => void seen.closes++,
      };
    },
    callsPerClientMax: () => 0,
    pingIntervalMs: 0,
    pingTimeoutMs: 0,
    failed: (error) => failures.push(error),
    ...options,
  });
  const listener = await listen(createServer(), { address: "127.0.0.1", port: 0, tls: (raw) => calls.serve(raw) });
  const session = connect(`http://127.0.0.1:${listener.port}`, { maxSessionMemory: 100 }).on("error", () => {});
  surviveGoaway(session);
  const stop = async () => {
    await calls.stop();
    await listener.close();
    session.destroy();
  };
  return { opened, failures, session, port: listener.port, calls, [Symbol.asyncDispose]: stop };
}

async function echoes(call: ReturnType<typeof bareCall>, text: string) {
  call.stream.write(frame(text));
  await eventually("the echo", () => String(call.messages().at(-1)) === text);
}

test("frames give the same messages wherever their bytes are cut", () => {
  const messages = ["", "a", "b".repeat(300), "", "cd"];
  const bytes = Buffer.concat(messages.map((message) => frame(message)));
  for (let size = 1; size <= bytes.length; size++) {
    const frames = new GrpcFrames();
    const taken = [] as Uint8Array[];
    for (let at = 0; at < bytes.length; at += size)
      assert.equal(
        frames.push(bytes.subarray(at, at + size), (message) => taken.push(message)),
        null,
      );
    assert.deepEqual([taken.map(String), frames.heldBytes], [messages, 0]);
  }
  const announcing = new GrpcFrames();
  announcing.push(frame("a", 0, MESSAGE_BYTES_MAX), assert.fail as never);
  assert.ok(announcing.heldBytes < 100);
});

test("a call carries the token and messages, and ends with the stream's status", async () => {
  await using server = await echoServer();
  const call = bareCall(server.session, { "x-consul-token": "secret" });
  await echoes(call, "x".repeat(MESSAGE_BYTES_MAX));
  const seen = server.opened[0]!;
  assert.deepEqual([seen.call.token, seen.call.address], ["secret", "127.0.0.1"]);
  seen.call.end("permissionDenied", "100% déni\n");
  seen.call.end("ok", "");
  assert.equal(seen.call.send(Uint8Array.of(1)), false);
  assert.equal(await call.ended, "7 100% déni\n");
  const cancelled = bareCall(server.session);
  await echoes(cancelled, "a");
  cancelled.stream.destroy();
  await eventually("the stream hears of it", () => server.opened[1]!.closes > 0);
  assert.deepEqual([seen.closes, server.opened[1]!.closes, server.opened[1]!.call.token], [1, 1, null]);
});

test("bad input ends only its own call, and says why", async () => {
  await using server = await echoServer();
  const good = bareCall(server.session);
  const cases: [Record<string, string>, Buffer, RegExp][] = [
    [{}, frame("a", 1), /^12 Compressed/],
    [{}, frame("a", 2), /^3 .*malformed gRPC frame/],
    [{}, frame("a", 0, MESSAGE_BYTES_MAX + 1), /^8 .*limit of 4 MiB/],
    [{}, frame("a", 0, 2), /^3 .*cut short/],
    [{}, frame("bug"), /^13 .*agent's log/],
    [{}, frame("fine"), /^0 $/],
    [{ ":path": ADS.replace("/Stream", "/Delta") }, frame(""), /^12 Delta.*connect envoy/],
    [{ ":path": "/grpc.health.v1.Health/Check" }, frame(""), /^12 .*only the aggregated stream/],
    [{ "content-type": "text/plain" }, frame(""), /^HTTP 415/],
  ];
  for (const [headers, bytes, expected] of cases) {
    const call = bareCall(server.session, headers);
    call.stream.end(bytes);
    assert.match(await call.ended, expected);
  }
  const http1 = connectTcp(server.port, "127.0.0.1").on("error", () => {});
  await new Promise((closed) => http1.on("close", closed).resume().write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  await echoes(good, "still here");
  assert.equal(server.failures.length, 1);
});

test("a client that does not read holds back its stream, which hears when it reads again", async () => {
  await using server = await echoServer();
  const call = bareCall(server.session);
  call.stream.pause();
  const seen = await eventually("the call opens", () => server.opened[0]);
  let sent = 1;
  while (seen.call.send(new Uint8Array(50_000))) assert.ok(++sent < 100);
  call.stream.resume();
  await eventually("all is read", () => seen.drains > 0 && call.messages().length === sent);
});

test("an address may have only so many calls open", async () => {
  await using server = await echoServer({ callsPerClientMax: () => 1 });
  const first = bareCall(server.session);
  await echoes(first, "a");
  assert.match(await bareCall(server.session).ended, /^8 .*http_max_conns_per_client/);
  first.stream.destroy();
  await eventually("it closes", () => server.opened[0]!.closes > 0);
  await echoes(bareCall(server.session), "b");
});

test("incomplete messages share a limit on memory", async () => {
  await using server = await echoServer();
  const calls = Array.from({ length: 9 }, () => bareCall(server.session));
  const most = frame(new Uint8Array(MESSAGE_BYTES_MAX - 1), 0, MESSAGE_BYTES_MAX);
  for (const { stream } of calls) stream.write(most);
  assert.match(await Promise.race(calls.map(({ ended }) => ended)), /^8 Too many large messages/);
});

test("a client that answers no ping is dropped, and one that answers is pinged again", async () => {
  await using patient = await echoServer({ pingIntervalMs: 5, pingTimeoutMs: 60_000 });
  let pings = 0;
  patient.session.on("ping", () => pings++);
  await eventually("three pings", () => pings >= 3);
  await using strict = await echoServer({ pingIntervalMs: 5, pingTimeoutMs: 5 });
  const mute = connectTcp(strict.port, "127.0.0.1").on("error", () => {});
  mute.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0");
  await new Promise((closed) => mute.on("close", closed).resume());
});

test("a stop ends calls with UNAVAILABLE, and does not wait for a client that reads nothing", async () => {
  await using server = await echoServer();
  const reading = bareCall(server.session);
  const stuck = bareCall(server.session);
  stuck.stream.pause();
  await eventually("both open", () => server.opened.length === 2);
  server.opened[1]!.call.send(new Uint8Array(1_000_000));
  await server.calls.stop();
  assert.equal(await reading.ended, "14 The agent is stopping");
  assert.deepEqual(
    server.opened.map(({ closes }) => closes),
    [1, 1],
  );
});
