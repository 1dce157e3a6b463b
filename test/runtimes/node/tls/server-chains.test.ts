// Every TLS client verifies the server's chain and name before it sends anything.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { createHash, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer as createTcpServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { createServer } from "node:tls";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { httpProbeBy } from "../../../../runtimes/node/checks/http-transport.ts";
import { cliFetch } from "../../../../runtimes/node/cli/fetch.ts";
import { NodePlatform } from "../../../../runtimes/node/platform.ts";
import { httpsFetch, verifiedFetchWithRedirects } from "../../../../runtimes/node/tls/outside-fetch.ts";
import { openRelayed, openWebSocket } from "../../../../runtimes/node/sockets/web-socket.ts";
import { openStorage } from "../../../../runtimes/storage/unstorage.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../../src/host/memory-store.ts";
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

const serverKey = server.files.key_file;
// The twin has the name of our CA, but another key.
const twinKey = client.files.key_file;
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
  "a storage adapter": async (port) => {
    const send = httpsFetch([ours.pem], {});
    return (await openStorage(`https://localhost:${port}/a`, {}, (url, init) => send(new Request(url, init)))).get("b");
  },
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

if ("Deno" in globalThis)
  test("on Deno, even a genuine version 1 certificate is refused, and the error says why", async (t) => {
    if (!openssl("x509 -text -in localhost.pem").includes("Version: 1")) return t.skip("OpenSSL made version 3");
    const { port, received } = await serve(forged, server.key);
    await assert.rejects(cliFetch({ ca: read("twin"), serverName: "localhost" })(local(port)), /version 1/);
    assert.deepEqual(received, []);
  });

if ("Deno" in globalThis)
  test("on Deno, an app's client and storages refuse a forged version 1 certificate without our checks", async () => {
    const roots = join(dir, "roots.pem");
    writeFileSync(roots, ours.pem);
    const child = fileURLToPath(new URL("app-connections-child.ts", import.meta.url));
    const paths = async (cert: string, key: string, trust: object): Promise<string[]> => {
      const { port, received } = await serve(cert, key);
      const env = { HOME: dir, DENO_NO_UPDATE_CHECK: "1", ...trust };
      await promisify(execFile)(process.execPath, ["run", "-A", child, `${port}`], { env });
      return received.map((head) => head.split(" ")[1]!).sort();
    };
    for (const trust of [
      { DENO_CERT: roots, NODE_EXTRA_CA_CERTS: roots },
      { DENO_TLS_CA_STORE: "system", SSL_CERT_FILE: roots },
    ]) {
      assert.deepEqual(await paths(forged, server.key, trust), []);
      assert.deepEqual(await paths(genuine.cert, genuine.key, trust), [
        "/redis",
        "/service/a",
        "/storage/a",
        "/v1/kv/client",
      ]);
    }
  });

test("outgoing TLS: a chain with an intermediate authority is accepted", async () => {
  const middleKey = genuine.files.key_file;
  const middle = sign("middle", middleKey, "twin", twinKey, "basicConstraints=critical,CA:TRUE");
  const leaf = sign("leaf", serverKey, "middle", middleKey, "subjectAltName=IP:127.0.0.1");
  const { port } = await serve(leaf + middle, server.key);
  assert.equal((await cliFetch({ ca: read("twin") })(local(port))).status, 200);
});

test("outgoing TLS: an IP address behind a proxy needs a certificate for that address", async () => {
  const through = async ({ cert, key }: typeof genuine) => {
    const probe = httpProbeBy(await proxyTo((await serve(cert, key)).port));
    return probe.request({ ...GET, url: "https://192.0.2.1/", tlsServerName: "", caCert: ours.pem });
  };
  await assert.rejects(through(genuine), /192\.0\.2\.1/);
  assert.equal((await through(await ours.issue("web", { ipAddresses: ["192.0.2.1"] }))).status, 200);
});

test("outgoing TLS: a redirect to another server is followed, and that server is verified", async () => {
  const { port, received } = await serve(forged, server.key);
  const moved = `HTTP/1.1 307 Moved\r\nLocation: https://localhost:${port}/\r\nContent-Length: 0\r\n\r\n`;
  const first = await listen(createTcpServer((socket) => socket.once("data", () => socket.end(moved))));
  await assert.rejects(verifiedFetchWithRedirects(new URL(`http://127.0.0.1:${first}/`), {}));
  assert.deepEqual(received, []);
});

/** Sends one message and reports the events. Only on Deno does it trust our authority. */
function webSocketEvents(url: string, environment = {}): Promise<string[]> {
  return new Promise((resolve) => {
    const events: string[] = [];
    const listener = {
      opened: () => socket.send("ping"),
      message: (text: string) => void events.push(text),
      closed: (code: number, reason: string) => resolve([...events, `${code} ${reason}`]),
    };
    const open = "Deno" in globalThis ? openRelayed : openWebSocket;
    const socket = open(url, { Authorization: "secret" }, listener, { authorities: [ours.pem], environment });
  });
}

test("a WebSocket sends nothing to a server with a forged version 1 certificate", async () => {
  const { port, received } = await serve(forged, server.key);
  await webSocketEvents(`wss://localhost:${port}/`);
  assert.deepEqual(received, []);
});

if ("Deno" in globalThis)
  test("a relayed WebSocket reaches a trusted server, directly and through a proxy", async () => {
    let head = "";
    const anchor = createServer(genuine, (socket) =>
      socket
        .on("error", () => {})
        .once("data", (bytes) => {
          head = String(bytes);
          const accept = createHash("sha1").update(
            `${/key: (\S+)/i.exec(head)?.[1]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`,
          );
          socket.write(
            `HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${accept.digest("base64")}\r\n\r\n`,
          );
          // A text frame, then a close frame with code 4000.
          socket.once("data", () => socket.write("\x81\x04pong\x88\x05\x0f\xa0bye", "latin1"));
        }),
    );
    const port = await listen(anchor);
    assert.deepEqual(await webSocketEvents(`wss://localhost:${port}/`), ["pong", "4000 bye"]);
    assert.deepEqual(await webSocketEvents("wss://web.test/leaf?a=1", await proxyTo(port)), ["pong", "4000 bye"]);
    for (const line of ["get /leaf?a=1 http/1.1", "host: web.test", "authorization: secret"])
      assert.ok(head.toLowerCase().split("\r\n").includes(line), head);
  });

test("a check that skips verification sends only its own server name", async () => {
  const names: string[] = [];
  const identity = { cert: readFileSync(server.files.cert_file), key: readFileSync(serverKey) };
  const port = await listen(
    createServer(identity, (socket) => {
      names.push(socket.servername || "");
      socket.on("error", () => {}).end("HTTP/1.1 204 No Content\r\n\r\n");
    }),
  );
  const asked = { ...GET, url: `https://127.0.0.1:${port}/`, tlsSkipVerify: true, isCheck: true };
  for (const tlsServerName of ["other.test", ""]) await httpProbeBy({}).request({ ...asked, tlsServerName });
  assert.deepEqual(names, ["other.test", ""]);
});
