// The Workers of the versions in released.ts, as they were released. scripts/keep-worker.ts made the files.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import type { WorkerCode } from "../../runtimes/cloudflare/local-worker.ts";

/** A version's modules by their names. */
export function releasedWorker(version: string = "0.1.0"): WorkerCode {
  const file = readFileSync(new URL(`${version}.worker.json.br`, import.meta.url));
  return JSON.parse(brotliDecompressSync(file).toString()) as WorkerCode;
}
