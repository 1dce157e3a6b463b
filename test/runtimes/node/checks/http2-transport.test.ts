// gRPC and H2PING checks by `node:http2`, and TCP checks with TLS, against real servers. Passes on Node, Bun and Deno.
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer as createTcpServer, type Server } from "node:net";
import { after, before, test } from "node:test";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import { http2ProbeBy } from "../../../../runtimes/node/checks/http2-transport.ts";
import { portNamed } from "../../../../runtimes/node/checks/service-ports.ts";
import { NodePlatform } from "../../../../runtimes/node/platform.ts";
import { splitAddress } from "../../../../src/check/probe-outcome.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../../src/host/memory-store.ts";
import type { Http2Place } from "../../../../src/platform.ts";
import { runtimeProgram } from "../../../support/runtime-program.ts";

const http2Probe = http2ProbeBy();
const skip = { tlsServerName: "", tlsSkipVerify: true };
const verify = { tlsServerName: "", tlsSkipVerify: false };
let servers: ChildProcess;
let plain = 0;
let secure = 0;
/** Accepts connections but never replies. */
let deaf: Server;

before(async () => {
  const file = (path: string): string => fileURLToPath(new URL(`../../../../${path}`, import.meta.url));
  servers = spawn(runtimeProgram("node"), [file("test/support/http2-server.ts")], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [ports] = (await once(servers.stdout as Readable, "data")) as [Uint8Array];
  [plain, secure] = JSON.parse(String(ports)) as [number, number];
  deaf = createTcpServer((socket) => void socket.on("error", () => {}).resume());
  await new Promise<void>((resolve) => deaf.listen(0, "127.0.0.1", resolve));
});
after(() => {
  servers.stdin?.end();
  deaf.close();
});
const portOf = (server: Server): number => (server.address() as AddressInfo).port;

const to = (port: number, more: Partial<Http2Place> = {}): Http2Place => ({
  address: `127.0.0.1:${port}`,
  tls: null,
  signal: new AbortController().signal,
  ...more,
});

test("HTTP/2 check: a POST returns headers, trailers and body, with and without TLS", async () => {
  const places = [to(plain), to(plain, { address: `localhost:${plain}` }), to(secure, { tls: skip })];
  for (const place of places) {
    const { headers, body } = await http2Probe.post(place, "/a", { te: "trailers" }, Uint8Array.of(1, 2));
    assert.deepEqual([headers[":status"], headers["x-path"], headers["grpc-status"]], ["200", "/a", "0"]);
    assert.deepEqual([...body], [1, 2]);
  }
});

test("HTTP/2 check: a ping is answered", async () => {
  await http2Probe.ping(to(plain));
  await http2Probe.ping(to(secure, { tls: skip }));
});

test("HTTP/2 check: a closed port, an untrusted certificate and an abort are errors", async () => {
  await assert.rejects(http2Probe.ping(to(1)), Error);
  await assert.rejects(http2Probe.ping(to(secure, { tls: verify })), Error);
  for (const ask of [
    (place: Http2Place) => http2Probe.ping(place),
    (place: Http2Place) => http2Probe.post(place, "/a", {}, new Uint8Array(0)),
  ]) {
    const gone = new AbortController();
    setTimeout(() => gone.abort(), 30);
    await assert.rejects(ask(to(portOf(deaf), { signal: gone.signal })), Error);
  }
});

test("a TCP check with TLS performs a handshake", async () => {
  const platform = new NodePlatform({
    log: new MemoryLogStore(),
    blobs: new MemoryBlobs(),
    report: () => {},
    wake: () => {},
  });
  await platform.tcp.connect("127.0.0.1", secure, 5000, skip);
  await assert.rejects(platform.tcp.connect("127.0.0.1", secure, 5000, verify), Error);
  await assert.rejects(platform.tcp.connect("127.0.0.1", portOf(deaf), 200, skip), /i\/o timeout/);
});

test("a port may be given by its name", () => {
  assert.deepEqual(splitAddress(":SSH", portNamed), { host: "localhost", port: 22 });
  assert.deepEqual(splitAddress("web:https", portNamed), { host: "web", port: 443 });
  assert.equal(portNamed("domain", "udp"), 53);
  assert.equal(splitAddress("web:no-such", portNamed), 'invalid port "no-such"');
});
