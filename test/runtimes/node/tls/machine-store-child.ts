// Sends one request with each kind of client to the host and port in its arguments, and prints those that got through.
import { processHost } from "../../../../runtimes/cloud/process-host.ts";
import { redisObjects } from "../../../../runtimes/node/backup/redis-objects.ts";
import { cliFetch } from "../../../../runtimes/node/cli/fetch.ts";
import { NodePlatform } from "../../../../runtimes/node/platform.ts";
import { snapshotStorage } from "../../../../runtimes/node/cli/snapshot-storage.ts";
import { NodeTls } from "../../../../runtimes/node/tls/agent-tls.ts";
import { openWebSocket } from "../../../../runtimes/node/sockets/web-socket.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../../src/host/memory-store.ts";
import { testConfig } from "../../../support/agent.ts";

const [host = "", port, redisPort, caFile] = process.argv.slice(2);
const url = `https://${host}:${port}/`;
const report = (): void => {};
const platform = new NodePlatform({ log: new MemoryLogStore(), blobs: new MemoryBlobs(), report, wake: report });
const withOwnCa = new NodeTls(testConfig({ settings: { tls: { defaults: { ca_file: caFile } } } }), report);
const { signal } = new AbortController();
const tls = { tlsServerName: "", tlsSkipVerify: false };
const post = (): Request => new Request(url, { method: "POST", body: "x" });

const proxied = {
  http: () =>
    platform.http.request({ method: "GET", headers: [], body: "", followRedirects: false, signal, ...tls, url }),
  gateway: () => platform.fetch(post()),
  gatewayWithTls: () => withOwnCa.fetchGateway(post(), "dc2"),
  storage: async () => (await snapshotStorage(`${url}a`)).get("b"),
  cloud: () => processHost(process.env).fetch({ url }),
  anchor: () =>
    new Promise<void>((opened, closed) => {
      openWebSocket(url.replace("https", "wss"), {}, { opened, closed, message: report });
    }),
};
const direct = {
  tcp: () => platform.tcp.connect(host, Number(port), 30_000, tls),
  http2: () => platform.http2.ping({ address: `${host}:${port}`, tls, signal }),
  cli: () => cliFetch({})(url),
  redis: () => redisObjects(new URL(`rediss://${host}:${redisPort}`)).get("a"),
};
const clients = Object.entries(host === "localhost" ? { ...proxied, ...direct } : proxied);
const results = await Promise.allSettled(clients.map(async ([, send]) => send()));
console.log(clients.flatMap(([name], at) => (results[at]!.status === "fulfilled" ? [name] : [])).join(" "));
console.error(results.flatMap((each) => (each.status === "rejected" ? [String(each.reason)] : [])).join("\n"));
process.exit(0);
