// Every outgoing connection trusts the machine's store, on every runtime. A process reads the store only once.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { promisify } from "node:util";
import { childEnvironment, runtimeCommand, RUNTIMES } from "../conformance/agent-process.ts";
import { fixture } from "../runtimes/tls/support.ts";

const { dir, ours, other, portOf } = await fixture();
const { cert, key } = await ours.issue("web", { dnsNames: ["localhost", "web.test"] });
const store = join(dir, "store");
mkdirSync(store);
writeFileSync(join(store, "company.crt"), ours.pem);
writeFileSync(join(store, "damaged.crt"), "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");

async function listen(server: Server): Promise<string> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const close = async (): Promise<void> => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return String(await portOf(Promise.resolve({ port, close })));
}

const web = createSecureServer({ cert, key, allowHTTP1: true }, (_request, reply) => void reply.end());
web.on("upgrade", ({ headers }: IncomingMessage, socket: Socket) => {
  const accept = createHash("sha1").update(`${headers["sec-websocket-key"]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`);
  const head = "HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept:";
  socket.on("error", () => {}).end(`${head} ${accept.digest("base64")}\r\n\r\n`);
});
const port = await listen(web);
const redisPort = await listen(
  createTlsServer({ cert, key }, (socket) => socket.on("error", () => {}).on("data", () => socket.write("$-1\r\n"))),
);
const proxyPort = await listen(
  createServer((socket) =>
    socket.once("data", () => {
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      socket.pipe(connect(Number(port), "127.0.0.1").on("error", () => {})).pipe(socket);
    }),
  ),
);

const PROXIED = "http gateway gatewayWithTls storage cloud anchor";
const ALL = `${PROXIED} tcp http2 cli redis`;
const HTTPS_PROXY = `http://127.0.0.1:${proxyPort}`;
const CASES: [title: string, host: string, env: Record<string, string>, reached: string][] = [
  ["trusts no other authority", "localhost", { SSL_CERT_FILE: other.file }, ""],
  ["trusts SSL_CERT_FILE", "localhost", { SSL_CERT_FILE: ours.file }, ALL],
  ["trusts SSL_CERT_DIR", "localhost", { SSL_CERT_DIR: `${dir}/none:${store}` }, ALL],
  ["uses HTTPS_PROXY", "web.test", { SSL_CERT_FILE: ours.file, HTTPS_PROXY, NO_PROXY: "", no_proxy: "" }, PROXIED],
];

for (const runtime of RUNTIMES)
  for (const [title, host, env, reached] of CASES)
    test(`on ${runtime}, every client ${title}`, async () => {
      const [program = "", ...args] = runtimeCommand(runtime);
      args.push(join(import.meta.dirname, "machine-store-child.ts"), host, port, redisPort, other.file);
      const { stdout, stderr } = await promisify(execFile)(program, args, {
        env: childEnvironment(env),
        timeout: 60_000,
      });
      assert.equal(stdout.trim(), reached, stderr);
    });
