// Every TLS client verifies the server's chain and name before it sends anything.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer as createTcpServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { createServer } from "node:tls";
import { httpProbeBy } from "../../../runtimes/node/checks/http-probe.ts";
import { cliFetch } from "../../../runtimes/node/cli-fetch.ts";
import { NodePlatform } from "../../../runtimes/node/platform.ts";
import { httpsFetch } from "../../../runtimes/node/tls/deno-fetch.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../src/host/memory-store.ts";
import { fixture, holder } from "./support.ts";

const { dir, server, client, ours, portOf } = await fixture();
const openssl = (line: string, ...more: string[]): string =>
  execFileSync("openssl", [...line.split(" "), ...more], { cwd: dir, stdio: "pipe", encoding: "utf8" });
const read = (name: string): string => readFileSync(join(dir, `${name}.pem`), "utf8");

/** Without extensions, OpenSSL before 3.2 makes a version 1 certificate. */
function sign(name: string, key: string, issuer: string, issuerKey: string, extensions = ""): string {
  openssl(`req -new -subj /CN=${name} -out request.pem -key`, key);
  writeFileSync(join(dir, "extensions"), extensions);
  const more = extensions === "" ? [] : ["-extfile", "extensions"];
  openssl(`x509 -req -in request.pem -out ${name}.pem -set_serial 1 -CA ${issuer}.pem -CAkey`, issuerKey, ...more);
  return read(name);
}

// The twin has the name of our authority, but another key.
const [serverKey, twinKey] = [server.files.key_file, client.files.key_file];
openssl("req -x509 -out twin.pem -key", twinKey, "-subj", `/${new X509Certificate(ours.pem).subject}`);
const forged = sign("localhost", serverKey, "twin", twinKey);

async function listen(listener: Server): Promise<number> {
  const sockets: Socket[] = [];
  listener.on("connection", (socket) => sockets.push(socket.on("error", () => {})));
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const close = async (): Promise<void> => {
    listener.close();
    for (const socket of sockets) socket.destroy();
  };
  return portOf(Promise.resolve({ port: (listener.address() as AddressInfo).port, close }));
}

async function serve(cert: string, key: string): Promise<{ port: number; received: string[] }> {
  const received: string[] = [];
  const listener = createServer({ cert, key }, (socket) => {
    socket
      .on("error", () => {})
      .once("data", (bytes) => {
        received.push(String(bytes));
        socket.end("HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
      });
  });
  return { port: await listen(listener), received };
}

/** A proxy that leads every tunnel to this local port. */
async function proxyTo(port: number): Promise<{ HTTPS_PROXY: string }> {
  const proxy = createTcpServer((socket) =>
    socket.once("data", () => {
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      socket.pipe(connect(port, "127.0.0.1").on("error", () => {})).pipe(socket);
    }),
  );
  return { HTTPS_PROXY: `http://127.0.0.1:${await listen(proxy)}` };
}

const { signal } = new AbortController();
const tls = { tlsServerName: "localhost", tlsSkipVerify: false };
const GET = { method: "GET", headers: [], body: "", followRedirects: false, signal, ...tls };
/** A wrong name must not be what refuses the forgery. */
const UNTRUSTED = /^(?!.*does not match).*(certificate|signature)/i;
const POST = { method: "POST", body: "x" };
const local = (port: number): string => `https://127.0.0.1:${port}/`;
const platform = new NodePlatform({
  log: new MemoryLogStore(),
  blobs: new MemoryBlobs(),
  report: () => {},
  wake: () => {},
  tls: holder(client.files, { enable_agent_tls_for_checks: true }),
});
const fetchAsCli = cliFetch({ ca: ours.pem, serverName: "localhost" });
const CLIENTS: Record<string, (port: number) => Promise<unknown>> = {
  "the command line": (port) => fetchAsCli(local(port), { headers: { "X-Consul-Token": "secret" } }),
  "an HTTP check": (port) => platform.http.request({ ...GET, url: local(port) }),
  "a TCP check": (port) => platform.tcp.connect("127.0.0.1", port, 30_000, tls),
  "a login": (port) => platform.http.request({ ...GET, url: local(port), caCert: ours.pem, withoutAgentTls: true }),
  "a gateway call": (port) => httpsFetch([ours.pem], {})(new Request(`https://localhost:${port}/`, POST)),
  "a proxied gateway call": async (port) =>
    httpsFetch([ours.pem], await proxyTo(port))(new Request("https://web.test/", POST)),
  "a tunnel": async (port) =>
    httpProbeBy(await proxyTo(port)).request({ ...GET, url: "https://web.test/", caCert: ours.pem }),
};
const genuine = await ours.issue("localhost", { dnsNames: ["localhost", "web.test"] });

for (const [name, send] of Object.entries(CLIENTS))
  test(`${name} sends nothing to a server with a forged version 1 certificate`, async () => {
    const { port, received } = await serve(forged, server.key);
    // A later attempt could resume the session of an earlier one.
    for (let attempt = 0; attempt < 3; attempt++) await assert.rejects(send(port), UNTRUSTED);
    const trusted = await serve(genuine.cert, genuine.key);
    for (let attempt = 0; attempt < 2; attempt++) await send(trusted.port);
    assert.deepEqual(received, []);
  });

test("an HTTP/2 check refuses a forged version 1 certificate", async () => {
  const { port, received } = await serve(forged, server.key);
  await assert.rejects(platform.http2.ping({ address: `127.0.0.1:${port}`, tls, signal }), UNTRUSTED);
  assert.deepEqual(received, []);
});

test("a chain with an intermediate authority is accepted", async () => {
  const middleKey = genuine.files.key_file;
  const middle = sign("middle", middleKey, "twin", twinKey, "basicConstraints=critical,CA:TRUE");
  const leaf = sign("leaf", serverKey, "middle", middleKey, "subjectAltName=IP:127.0.0.1");
  const { port } = await serve(leaf + middle, server.key);
  assert.equal((await cliFetch({ ca: read("twin") })(local(port))).status, 200);
});

test("an IP address behind a proxy needs a certificate for that address", async () => {
  const through = async ({ cert, key }: typeof genuine) => {
    const probe = httpProbeBy(await proxyTo((await serve(cert, key)).port));
    return probe.request({ ...GET, url: "https://192.0.2.1/", tlsServerName: "", caCert: ours.pem });
  };
  await assert.rejects(through(genuine), /192\.0\.2\.1/);
  assert.equal((await through(await ours.issue("web", { ipAddresses: ["192.0.2.1"] }))).status, 200);
});
