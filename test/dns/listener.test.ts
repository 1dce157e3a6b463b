// Tests the current runtime's listener with raw sockets, for cases that dig cannot produce.

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import type { DnsHandle, DnsListener, DnsListenOptions } from "../../runtimes/node/dns/tcp.ts";
import { OperationalError } from "../../src/types/error.ts";
import { eventually } from "../support/eventually.ts";
import { decode, queryPacket, serviceFor } from "./ask.ts";
import { MemorySource } from "./memory-source.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const { listenDns, recurse } = (await import(
  `../../runtimes/${runtime}/dns.ts`
)) as typeof import("../../runtimes/node/dns.ts");

const HOST = "127.0.0.1";
const source = new MemorySource();
for (let i = 0; i < 1500; i += 1) {
  source.register({ Node: `n${i}`, Address: `10.0.${i >> 8}.${i & 255}`, Service: { Service: "web" } });
}
const service = serviceFor(source);
const answerNow: DnsHandle = (packet, transport, from) => service.handle(packet, transport, from);

async function listening(
  t: TestContext,
  handle: DnsHandle = answerNow,
  options: Partial<DnsListenOptions> = {},
): Promise<DnsListener> {
  const listener = await listenDns(handle, { address: HOST, port: 0, ...options });
  t.after(() => listener.close());
  return listener;
}

/** Sends packets over UDP and returns the first answer. */
async function askUdp(port: number, ...sent: Uint8Array[]): Promise<Uint8Array> {
  const socket = createSocket("udp4");
  const answered = once(socket, "message");
  for (const packet of sent) socket.send(packet, port, HOST);
  // A datagram may be lost, even here: the last one is sent again until it is answered.
  const again = setInterval(() => socket.send(sent.at(-1)!, port, HOST), 500);
  const [answer] = (await answered) as [Uint8Array];
  clearInterval(again);
  socket.close();
  return answer;
}

function framed(packet: Uint8Array): Uint8Array {
  return Uint8Array.from([packet.length >> 8, packet.length & 255, ...packet]);
}

async function connected(t: TestContext, port: number): Promise<Socket> {
  const socket = connect(port, HOST);
  // The server may reset connections that it drops.
  socket.on("error", () => {});
  t.after(() => socket.destroy());
  await once(socket, "connect");
  return socket;
}

/** Waits until a connection closes, for any reason. */
function closed(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    if (socket.closed) resolve();
    else socket.once("close", () => resolve());
  });
}

/** Calls again and again until the test ends. */
function every(t: TestContext, ms: number, call: () => void): void {
  const timer = setInterval(call, ms);
  t.after(() => clearInterval(timer));
}

/** The messages that come on a connection, until there are `count` or it is closed. */
async function messages(socket: Socket, count: number): Promise<Uint8Array[]> {
  const found: Uint8Array[] = [];
  let bytes = Buffer.alloc(0);
  for await (const chunk of socket as AsyncIterable<Uint8Array>) {
    bytes = Buffer.concat([bytes, chunk]);
    while (bytes.length >= 2 && bytes.length >= 2 + bytes.readUInt16BE(0)) {
      const end = 2 + bytes.readUInt16BE(0);
      found.push(bytes.subarray(2, end));
      bytes = bytes.subarray(end);
    }
    if (found.length >= count) break;
  }
  return found;
}

test("DNS: the listener keeps answering after malformed UDP packets", async (t) => {
  const { port } = await listening(t);
  const question = queryPacket("A", "web.service.consul", { id: 9 });
  const told = await askUdp(port, new Uint8Array(3), question.subarray(0, 15));
  assert.equal(told[3]! & 15, 1);
  assert.equal(decode(await askUdp(port, new Uint8Array(0), question)).id, 9);
});

test("DNS: fragmented and pipelined questions on one TCP connection are all answered", async (t) => {
  const { port } = await listening(t);
  const socket = await connected(t, port);
  const ids = Array.from({ length: 300 }, (_, id) => id);
  const all = Buffer.concat(ids.map((id) => framed(queryPacket("A", `x${id}.service.consul`, { id }))));
  const answers = messages(socket, ids.length);
  let sent = 0;
  for (const length of [1, 1, 3, 40, 5, 700, all.length]) {
    socket.write(all.subarray(sent, sent + length));
    sent += length;
    await new Promise((resolve) => setImmediate(resolve));
  }
  const got = (await answers).map((bytes) => decode(bytes).id).sort((a, b) => a - b);
  assert.deepEqual(got, ids);
});

test("an HTTP request on the DNS port gets a reply that points to the API's address", async (t) => {
  const { port } = await listening(t);
  const answer = await fetch(`http://${HOST}:${port}/v1/kv/a`, { method: "PUT", body: "x" });
  assert.equal(answer.status, 400);
  assert.match(await answer.text(), /^This port is for DNS\. The HTTP API has a port of its own: 8500/);
});

test("DNS: delayed answers are sent when ready, and a half-closed connection waits for them", async (t) => {
  const release: (() => void)[] = [];
  const { port } = await listening(t, (packet, transport) => {
    const answer = service.handle(Uint8Array.from(packet), transport) as Uint8Array;
    return new Promise((resolve) => release.push(() => resolve(answer)));
  });
  const socket = await connected(t, port);
  const answers = messages(socket, 3);
  socket.end(Buffer.concat([1, 2].map((id) => framed(queryPacket("A", "web.service.consul", { id })))));
  await eventually("both questions have arrived", () => release.length >= 2);
  release[1]!();
  release[0]!();
  assert.deepEqual(
    (await answers).map((bytes) => decode(bytes).id),
    [2, 1],
  );
});

test("DNS: the listener stops reading from a connection that has too many pending answers", async (t) => {
  const release: (() => void)[] = [];
  const { port } = await listening(t, (packet, transport) => {
    const answer = service.handle(Uint8Array.from(packet), transport) as Uint8Array;
    return new Promise((resolve) => release.push(() => resolve(answer)));
  });
  const socket = await connected(t, port);
  const answers = messages(socket, 200);
  for (let id = 0; id < 200; id += 1) socket.write(framed(queryPacket("A", "none.service.consul", { id })));
  await eventually("64 questions have arrived", () => release.length >= 64);
  await new Promise((resolve) => setTimeout(resolve, 50));
  assert.equal(release.length, 64);
  every(t, 5, () => release.splice(0).forEach((answer) => answer()));
  assert.equal((await answers).length, 200);
});

test("DNS: the listener drops idle, stalled and non-reading clients, but keeps active clients", async (t) => {
  const { port } = await listening(t, answerNow, { idleMs: 400 });
  // Request megabytes of answers without reading them. This comes first, because it can stall the whole process.
  const deaf = await connected(t, port);
  const deafDropped = closed(deaf);
  deaf.pause();
  const question = framed(queryPacket("A", "web.service.consul"));
  deaf.write(Buffer.concat(Array.from({ length: 2000 }, () => question)));
  every(t, 50, () => deaf.write(question));
  await deafDropped;

  // From here on, time passes only with each answer, so that a stalled machine cannot make the active client idle.
  let answered = 0;
  const { now } = performance;
  const fromMs = performance.now();
  performance.now = () => fromMs + 100 * answered;
  t.after(() => void (performance.now = now));
  const busy = await connected(t, port);
  const busyDropped = closed(busy);
  busy.on("data", () => {
    answered += 1;
  });
  every(t, 100, () => busy.write(framed(queryPacket("A", "n1.node.consul"))));
  const silent = await connected(t, port);
  const slow = await connected(t, port);
  const dropped = [silent, slow].map((socket) => closed(socket));
  silent.resume();
  slow.resume();
  // Trickle bytes without ever completing a message.
  every(t, 100, () => slow.write(Uint8Array.of(0)));
  slow.write(question.subarray(0, 10));
  await Promise.race([Promise.all(dropped), busyDropped]);
  assert.ok(answered > 1);
  assert.equal(busy.destroyed, false);
});

test("DNS: connections are limited per client address", async (t) => {
  const { port } = await listening(t);
  const sockets = await Promise.all(Array.from({ length: 128 }, () => connected(t, port)));
  const extra = await connected(t, port);
  extra.resume();
  await closed(extra);
  // Closing a connection frees its slot.
  sockets[0]!.end();
  sockets[0]!.resume();
  await closed(sockets[0]!);
  for (;;) {
    const next = await connected(t, port);
    next.write(framed(queryPacket("A", "n1.node.consul", { id: 3 })));
    const [answer] = await messages(next, 1);
    if (answer === undefined) continue;
    assert.equal(decode(answer).id, 3);
    break;
  }
});

test("DNS: an exception in the handler is reported and affects only that question", async (t) => {
  const errors: unknown[] = [];
  let calls = 0;
  const handle: DnsHandle = (packet, transport) => {
    calls += 1;
    if (calls === 1) throw new TypeError("a bug");
    if (calls === 2) return Promise.reject(new TypeError("a later bug"));
    return service.handle(packet, transport);
  };
  const { port } = await listening(t, handle, { onError: (error) => errors.push(error) });
  const question = queryPacket("A", "n1.node.consul", { id: 5 });
  assert.equal(decode(await askUdp(port, question, question, question)).id, 5);
  assert.deepEqual(errors.map((error) => (error as Error).message).sort(), ["a bug", "a later bug"]);
});

test("DNS: the error for a port in use names the address", async (t) => {
  const { port } = await listening(t);
  await assert.rejects(listenDns(answerNow, { address: HOST, port }), (error) => {
    assert.ok(error instanceof OperationalError);
    assert.match(error.message, new RegExp(`127\\.0\\.0\\.1:${port}`));
    return true;
  });
});

test("DNS: the UDP port is released if the TCP port is in use", async (t) => {
  const taken = createServer();
  await new Promise<void>((resolve) => taken.listen(0, HOST, resolve));
  t.after(() => taken.close());
  const { port } = taken.address() as AddressInfo;
  await assert.rejects(listenDns(answerNow, { address: HOST, port }));
  const udp = createSocket("udp4");
  t.after(() => udp.close());
  await new Promise<void>((resolve, reject) => {
    udp.once("error", reject);
    udp.bind(port, HOST, resolve);
  });
});

test("DNS: closing a listener releases its port and ends its connections", async (t) => {
  const listener = await listenDns(answerNow, { address: HOST, port: 0 });
  const socket = await connected(t, listener.port);
  socket.resume();
  await listener.close();
  await closed(socket);
  await listening(t, answerNow, { port: listener.port });
});

/** A recursor that answers UDP with `react`. Over TCP it echoes the packet as a response. */
async function recursor(t: TestContext, react: (packet: Uint8Array) => Uint8Array[]): Promise<string> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (chunk: Uint8Array) => {
      const answer = Uint8Array.from(chunk);
      answer[4]! |= 0x80;
      socket.write(answer.subarray(0, 1));
      socket.end(answer.subarray(1));
    });
  });
  server.listen(0, HOST);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const udp = createSocket("udp4");
  udp.on("message", (packet, { port: to, address }) => {
    for (const answer of react(packet)) udp.send(answer, to, address);
  });
  udp.bind(port, HOST);
  await once(udp, "listening");
  t.after(() => {
    udp.close();
    server.close();
  });
  return `${HOST}:${port}`;
}

const answerTo = (packet: Uint8Array): Uint8Array => {
  const answer = Uint8Array.from(packet);
  answer[2]! |= 0x80;
  return answer;
};

test("a recursor's UDP answer is accepted only if it has the question's ID", async (t) => {
  const question = queryPacket("A", "www.example.com", { id: 700 });
  const other = answerTo(queryPacket("A", "www.example.com", { id: 701 }));
  const place = await recursor(t, (packet) => [other, answerTo(packet)]);
  assert.deepEqual(Uint8Array.from(await recurse(question, "udp", place, 20_000)), answerTo(question));
  assert.deepEqual(Uint8Array.from(await recurse(question, "tcp", place, 20_000)), answerTo(question));
});

test("an unresponsive recursor times out, and a closed port is reported as unreachable", async (t) => {
  const question = queryPacket("A", "www.example.com");
  const place = await recursor(t, () => []);
  await assert.rejects(recurse(question, "udp", place, 50), { code: "timeout" });
  const gone = createServer();
  gone.listen(0, HOST);
  await once(gone, "listening");
  const { port } = gone.address() as AddressInfo;
  gone.close();
  await once(gone, "close");
  await assert.rejects(recurse(question, "tcp", `${HOST}:${port}`, 20_000), { code: "unreachable" });
});

test("a recursor without a network route gives an ordinary error", async () => {
  // Without the broadcast option this send fails, just as any send does while the network is down.
  const question = queryPacket("A", "www.example.com");
  await assert.rejects(recurse(question, "udp", "255.255.255.255:53", 500), OperationalError);
});

test("DNS listener: a reply to a client that has gone does not cost the next client its reply", async (t) => {
  const held: (() => void)[] = [];
  const { port } = await listening(t, (packet) => {
    const copy = Uint8Array.from(packet);
    return new Promise((resolve) => held.push(() => resolve(copy)));
  });
  const staying = createSocket("udp4");
  t.after(() => void staying.close());
  let answered = 0;
  staying.on("message", () => answered++);
  const leaving = createSocket("udp4");
  for (let sent = 0; sent < 40; sent++) {
    (sent % 2 === 0 ? leaving : staying).send(new Uint8Array(12), port, HOST);
    await eventually("the question arrives", () => held.length > sent);
  }
  await new Promise<void>((resolve) => leaving.close(resolve));
  for (const reply of held) reply();
  await eventually("all 20 are answered", () => answered === 20);
});
