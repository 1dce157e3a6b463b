// HTTPS and DNS over TLS as clients see them, and the agent's certificate in checks.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2, type ClientHttp2Session } from "node:http2";
import { connect as connectTcp, type Socket } from "node:net";
import { test } from "node:test";
import { connect, type ConnectionOptions } from "node:tls";
import { listenDnsTcp } from "../../../../runtimes/node/dns/tcp.ts";
import type { Handle } from "../../../../runtimes/node/http.ts";
import { NodePlatform } from "../../../../runtimes/node/platform.ts";
import type { NodeTls } from "../../../../runtimes/node/tls/agent-tls.ts";
import { CANNOT_REQUIRE_CERTIFICATE_IN_HANDSHAKE } from "../../../../runtimes/node/workarounds.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../../src/host/memory-store.ts";
import { textReply } from "../../../../src/http/reply.ts";
import { BEFORE_IDLE_MS, eventually, HUNG_MS, pace } from "../../../support/eventually.ts";
import { DAY_MS } from "../../../support/test-authority.ts";
import { configWith, fixture, holder, LOCAL } from "./support.ts";

const { ours, other, server, client, portOf } = await fixture();
const events: string[] = [];

const handle: Handle = async (request) => {
  const { target } = request;
  events.push(`began ${target}`);
  if (target.startsWith("/block")) await new Promise<void>((resolve) => request.onGone(resolve));
  if (target === "/stream") return { status: 200, headers: [], body: new Blob(["x".repeat(300_000)]).stream() };
  const body = await request.body(200_000).catch(() => null);
  events.push(`${body === null ? "failed" : "ended"} ${target}`);
  return body === null ? textReply(413, "no") : textReply(200, `${target} ${body.length} ${request.remoteAddress}`);
};

const serve = (tls: NodeTls, more = {}) =>
  portOf(tls.listenHttps(handle, { ...LOCAL, connectionsPerClientMax: 0, ...more }));
const open = (port: number, options: ConnectionOptions = {}) =>
  connect({ host: "127.0.0.1", port, ca: ours.pem, ...options });
const closed = (socket: Socket) =>
  new Promise((resolve) =>
    socket
      .on("error", () => {})
      .on("close", resolve)
      .resume(),
  );
const GET = "GET /a HTTP/1.1\r\nHost: a\r\n\r\n";

/** Sends a request and returns the reply, or what arrived before the connection closed. */
function exchange(socket: Socket, request = GET): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    socket.on("data", (chunk) => (text += chunk).includes("127.0.0.1") && resolve(text));
    socket
      .on("error", () => resolve(text))
      .on("close", () => resolve(text))
      .write(request);
  });
}

const openHttp2 = (port: number) => connectHttp2(`https://127.0.0.1:${port}`, { ca: ours.pem }).on("error", () => {});

async function ask(session: ClientHttp2Session, path: string, body?: string): Promise<string> {
  const stream = session.request({ ":path": path, ":method": body === undefined ? "GET" : "PUT" }).end(body);
  let text = "";
  stream.on("response", (headers) => (text = `${headers[":status"]} ${text}`)).on("data", (chunk) => (text += chunk));
  await Promise.all([once(stream, "response"), once(stream, "end")]);
  return text;
}

test("HTTPS serves simple, large and chunked HTTP/1.1 requests on one connection, and refuses plain text", async () => {
  const port = await serve(holder(server.files));
  const socket = open(port);
  assert.match(await exchange(socket), /\/a 0 127/);
  assert.match(
    await exchange(socket, `PUT /b HTTP/1.1\r\nHost: a\r\nContent-Length: 99999\r\n\r\n${"x".repeat(99_999)}`),
    /\/b 99999 127/,
  );
  assert.match(
    await exchange(socket, "PUT /é HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n"),
    /\/%c3%a9 2 127/,
  );
  // `node:http` has had the connection since the chunks.
  assert.match(await exchange(socket), /\/a 0 127/);
  assert.match(await exchange(connectTcp(port, "127.0.0.1")), /400[^]*HTTP request to an HTTPS server/);
});

test("HTTP/1.1: headers are limited, and a blocking query ends with its connection", async () => {
  const port = await serve(holder(server.files), { headersMaxBytes: 50_000 });
  const padded = (path: string, bytes: number) => `GET ${path} HTTP/1.1\r\nHost: a\r\nX: ${"x".repeat(bytes)}\r\n\r\n`;
  assert.match(await exchange(open(port), padded("/a", 60_000)), /^HTTP.1.1 431/);
  for (const bytes of [1, 40_000]) {
    const socket = open(port);
    socket.write(padded(`/block/${bytes}`, bytes));
    await eventually("the query", () => events.includes(`began /block/${bytes}`));
    socket.destroy();
    await eventually("its end", () => events.includes(`ended /block/${bytes}`));
  }
});

test("HTTP/2: request bodies, limits and streamed replies work while a blocking query is pending", async () => {
  const session = openHttp2(await serve(holder(server.files)));
  session.request({ ":path": "/block" }).on("error", () => {});
  assert.equal(await ask(session, "/a"), "200 /a 0 127.0.0.1");
  assert.equal(await ask(session, "/b", "x".repeat(150_000)), "200 /b 150000 127.0.0.1");
  assert.equal(await ask(session, "/c", "x".repeat(400_000)), "413 no");
  assert.equal((await ask(session, "/stream")).length, 300_004);
  assert.ok(!events.includes("ended /block"));
  session.destroy();
  await eventually("the blocking query to end", () => events.includes("ended /block"));
});

test("HTTP/2: an upload may outlast the read timeout, unless it stalls", { timeout: BEFORE_IDLE_MS }, async (t) => {
  const session = openHttp2(await serve(holder(server.files), { readTimeoutMs: 1500 }));
  t.after(() => session.destroy());
  const put = (path: string) => session.request({ ":path": path, ":method": "PUT" }).on("error", () => {});
  const moving = put("/moving");
  put("/stalled").write("x");
  for (let piece = 0; piece < 60; piece++) {
    moving.write("x".repeat(3000));
    await pace(50);
  }
  const [headers] = await once(moving.end(), "response");
  assert.equal(headers[":status"], 200);
  await eventually("the stalled upload ends", () => events.includes("failed /stalled"));
});

test("HTTP/2: an interrupted upload is not treated as complete", async () => {
  const session = openHttp2(await serve(holder(server.files)));
  for (const path of ["/reset", "/disconnect"]) {
    const stream = session.request({ ":path": path, ":method": "PUT" }).on("error", () => {});
    stream.write("half");
    await eventually("the request", () => events.includes(`began ${path}`));
    (path === "/reset" ? stream : session).destroy(new Error("interrupted"));
    await eventually(`${path} to fail`, () => events.includes(`failed ${path}`));
  }
});

test("HTTPS listener: connections count against the limit from before the handshake until they close", async () => {
  // No timeout may make the room.
  const patient = holder(server.files, { limits: { https_handshake_timeout: "1h" } });
  const port = await serve(patient, { connectionsPerClientMax: 1, headersTimeoutMs: HUNG_MS, idleTimeoutMs: HUNG_MS });
  const silent = connectTcp(port, "127.0.0.1");
  await once(silent, "connect");
  assert.match(await exchange(open(port)), /^HTTP\/1.1 429 /);
  silent.destroy();
  await eventually("room for a connection", async () => (await exchange(open(port))).startsWith("HTTP/1.1 200 "));
});

test(
  "HTTPS listener: stalled handshakes, stalled requests and idle connections are closed",
  { timeout: BEFORE_IDLE_MS },
  async () => {
    const impatient = await serve(holder(server.files, { limits: { https_handshake_timeout: "50ms" } }));
    const port = await serve(holder(server.files), { headersTimeoutMs: 100, idleTimeoutMs: 100, readTimeoutMs: 100 });
    const hello = connectTcp(impatient, "127.0.0.1");
    const headers = open(port);
    hello.write(Uint8Array.of(0x16, 3, 1));
    headers.write("GET / HTTP/1.1\r\nHo");
    const body = open(port);
    body.write("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\n");
    await Promise.all(
      [hello, headers, body, connectTcp(impatient, "127.0.0.1"), open(port, { ALPNProtocols: ["h2"] })].map(closed),
    );
  },
);

test("HTTPS listener: verify_incoming requires a valid client certificate", async () => {
  const port = await serve(holder({ ...server.files, verify_incoming: true }));
  const expired = await ours.issue("a", { notAfterMs: Date.now() - DAY_MS });
  for (const wrong of [{}, await other.issue("a"), expired]) assert.equal(await exchange(open(port, wrong)), "");
  assert.match(await exchange(open(port, client)), /200 OK/);
});

test("HTTPS listener: where it can, the handshake tells a client that it needs a certificate", async () => {
  const socket = open(await serve(holder({ ...server.files, verify_incoming: true })));
  let why = "no alert";
  await closed(socket.on("error", ({ message }) => (why = message)));
  // Elsewhere the client is refused after the handshake.
  assert.equal(/certificate.?required/i.test(why), !CANNOT_REQUIRE_CERTIFICATE_IN_HANDSHAKE, why);
});

test("the HTTPS listener enforces TLS versions, cipher suites and curves, or refuses settings the runtime lacks", async () => {
  const limited = (settings: object) => serve(holder({ ...server.files, ...settings }));
  assert.equal(await exchange(open(await limited({ tls_min_version: "TLSv1_3" }), { maxVersion: "TLSv1.2" })), "");
  const suites = {
    tls_cipher_suites: "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
  };
  const curves = { tls_ecdh_curves: ["P-384"] };
  const old = { tls_min_version: "TLSv1_1" };
  if ("Deno" in globalThis) {
    for (const settings of [suites, curves, old]) assert.throws(() => limited(settings), /Deno/);
    return;
  }
  assert.throws(() => limited({ tls_ecdh_curves: ["X25519", "P384"] }), /tls_ecdh_curves: unknown curve "P384"/);
  assert.equal(await exchange(open(await limited(curves), { ecdhCurve: "X25519" })), "");
  assert.match(await exchange(open(await limited(curves))), /200 OK/);
  const ciphers = `ECDHE-ECDSA-AES128-SHA${"Bun" in globalThis ? "" : ":@SECLEVEL=0"}`;
  const oldClient = { minVersion: "TLSv1.1", maxVersion: "TLSv1.1", ciphers } as const;
  assert.equal(await exchange(open(await limited({}), oldClient)), "");
  assert.match(await exchange(open(await limited(old), oldClient)), /200 OK/);
  const port = await limited(suites);
  const using = (cipher: string) => exchange(open(port, { maxVersion: "TLSv1.2", ciphers: `ECDHE-ECDSA-${cipher}` }));
  for (const cipher of ["CHACHA20-POLY1305", "AES256-SHA"]) assert.match(await using(cipher), /200 OK/);
  assert.equal(await using("AES128-GCM-SHA256"), "");
});

test("HTTPS listener: a reload changes the certificate without closing open connections", async () => {
  const tls = holder(server.files);
  const port = await serve(tls);
  const socket = open(port);
  const session = openHttp2(port);
  await Promise.all([exchange(socket), ask(session, "/a")]);
  tls.prepareReload(configWith((await other.issue("new")).files))();
  assert.throws(
    () => tls.prepareReload(configWith({ ...server.files, key_file: client.files.key_file })),
    /not the key/,
  );
  assert.match(await exchange(open(port, { ca: other.pem })), /200 OK/);
  assert.match(await exchange(socket), /200 OK/);
  assert.match(await ask(session, "/a"), /^200/);
});

test("DNS over TLS answers length-prefixed messages, and refuses plain text", async () => {
  const port = await portOf(
    listenDnsTcp((_packet, _transport, from) => Buffer.from(from), LOCAL, holder(server.files).dnsAcceptor()),
  );
  for (const options of [{}, { ALPNProtocols: ["dot"] }])
    assert.equal(await exchange(open(port, options), "\0\x01q"), "\0\x09127.0.0.1");
  assert.equal(await exchange(connectTcp(port, "127.0.0.1"), "\0\x01q"), "");
});

test("enable_agent_tls_for_checks gives checks the agent's certificate and roots", async () => {
  const port = await serve(holder({ ...server.files, verify_incoming: true }));
  const run = async (settings: object, tlsServerName = "", at = port, withoutAgentTls = false): Promise<boolean[]> => {
    const stores = { log: new MemoryLogStore(), blobs: new MemoryBlobs() };
    const { http, http2, tcp } = new NodePlatform({
      ...stores,
      report() {},
      wake() {},
      tls: holder(client.files, settings),
    });
    const tls = { tlsServerName, tlsSkipVerify: false };
    const signal = new AbortController().signal;
    const request = { url: `https://127.0.0.1:${at}/`, method: "GET", headers: [], body: "", followRedirects: false };
    const outcomes = await Promise.allSettled([
      http.request({ ...request, ...tls, signal, withoutAgentTls }),
      http2.ping({ address: `127.0.0.1:${at}`, tls, signal }),
      tcp.connect("127.0.0.1", at, 20_000, tls),
    ]);
    return outcomes.map(({ status }) => status === "fulfilled");
  };
  const on = { enable_agent_tls_for_checks: true };
  const ALL = [true, true, true];
  const NONE = [false, false, false];
  const named = async (name: string) => serve(holder((await ours.issue(name, { ipAddresses: [] })).files));
  assert.deepEqual(await run({}), NONE);
  assert.deepEqual(await run(on), ALL);
  assert.deepEqual(await run({ ...on, server_name: "wrong.test" }), NONE);
  assert.deepEqual(await run({ ...on, server_name: "wrong.test" }, "server.dc1.consul"), ALL);
  assert.deepEqual(await run(on, "", await named("n1")), ALL);
  assert.deepEqual(await run(on, "", await named("n2")), NONE);
  assert.deepEqual(await run(on, "", port, true), [false, true, true]);
});
