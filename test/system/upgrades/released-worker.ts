// The Workers of the versions in released.ts, as they were released.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import type { WorkerCode } from "../../runtimes/cloudflare/local-worker.ts";
import { releasedFile } from "./released.ts";

/** A version's modules by their names. */
export function releasedWorker(version: string = "0.1.0"): WorkerCode {
  const file = readFileSync(releasedFile(version, "worker.json"));
  return JSON.parse(brotliDecompressSync(file).toString()) as WorkerCode;
}
