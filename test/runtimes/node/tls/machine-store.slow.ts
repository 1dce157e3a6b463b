// Every outgoing connection trusts the machine's store, on every runtime. A process reads the store only once.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { promisify } from "node:util";
import { HUNG_MS } from "../../../support/eventually.ts";
import { childEnvironment, runtimeCommand, RUNTIMES } from "../../../support/process.ts";
import { fixture } from "./support.ts";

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
const redis = (own: { cert: string; key: string }): Promise<string> =>
  listen(createTlsServer(own, (socket) => socket.on("error", () => {}).on("data", () => socket.write("$-1\r\n"))));
const redisPort = await redis({ cert, key });

const NEW = "req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
for (const line of [
  "-subj /CN=root -keyout root.key -out root.pem -addext basicConstraints=critical,CA:TRUE",
  "-subj /CN=any -keyout any.key -out any.pem -CA root.pem -CAkey root.key -addext subjectAltName=DNS:localhost -addext extendedKeyUsage=anyExtendedKeyUsage",
])
  execFileSync("openssl", `${NEW} ${line}`.split(" "), { cwd: dir, stdio: "pipe" });
const read = (name: string): string => readFileSync(join(dir, name), "utf8");
const anyUsagePort = await redis({ cert: read("any.pem"), key: read("any.key") });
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
const CASES: [title: string, host: string, env: Record<string, string>, reached: string, redisPort?: string][] = [
  [
    "every TLS client refuses a CA that is missing from the trust store",
    "localhost",
    { SSL_CERT_FILE: other.file },
    "",
  ],
  ["every TLS client trusts SSL_CERT_FILE", "localhost", { SSL_CERT_FILE: ours.file }, ALL],
  ["every TLS client trusts SSL_CERT_DIR", "localhost", { SSL_CERT_DIR: `${dir}/none:${store}` }, ALL],
  [
    "every HTTP client uses HTTPS_PROXY",
    "web.test",
    { SSL_CERT_FILE: ours.file, HTTPS_PROXY, NO_PROXY: "", no_proxy: "" },
    PROXIED,
  ],
  [
    "the Redis client accepts anyExtendedKeyUsage",
    "localhost",
    { SSL_CERT_FILE: join(dir, "root.pem") },
    "redis",
    anyUsagePort,
  ],
];

for (const runtime of RUNTIMES)
  for (const [title, host, env, reached, toRedis = redisPort] of CASES)
    test(`on ${runtime}, ${title}`, async () => {
      const [program = "", ...args] = runtimeCommand(runtime);
      args.push(join(import.meta.dirname, "machine-store-child.ts"), host, port, toRedis, other.file);
      const { stdout, stderr } = await promisify(execFile)(program, args, {
        env: childEnvironment(env),
        timeout: HUNG_MS,
      });
      assert.equal(stdout.trim(), reached, stderr);
    });
