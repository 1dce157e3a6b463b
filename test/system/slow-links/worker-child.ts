// Runs a Worker in workerd inside a network namespace, behind TLS on port 443 as at Cloudflare. The test's own requests
// use port 8500, without TLS:
//   node worker-child.ts SETTINGS.json
import { readFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { LocalWorker, type LocalWorkerOptions } from "../../runtimes/cloudflare/local-worker.ts";

/** The contents of the file. */
export interface WorkerSettings extends LocalWorkerOptions {
  readonly host: string;
  readonly cert: string;
  readonly key: string;
}

const { host, cert, key, ...options } = JSON.parse(readFileSync(process.argv[2]!, "utf8")) as WorkerSettings;
const worker = await LocalWorker.start({ ...options, limits: null });

function relay(outer: Socket): void {
  const inner = connect({ port: Number(new URL(worker.base).port), host: "127.0.0.1", noDelay: true });
  outer.on("error", () => inner.destroy()).pipe(inner);
  inner.on("error", () => outer.destroy()).pipe(outer);
}

createTlsServer({ cert, key, noDelay: true }, relay).listen(443, host);
createServer(relay).listen(8500, host);
