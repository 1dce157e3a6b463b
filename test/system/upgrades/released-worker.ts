// The Worker of a released version.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import type { WorkerCode } from "../../runtimes/cloudflare/local-worker.ts";
import { LAST_RELEASE, releasedFile, type Version } from "./released.ts";

/** A version's modules by their names. */
export function releasedWorker(version: Version = LAST_RELEASE): WorkerCode {
  const file = readFileSync(releasedFile(version, "worker.json"));
  return JSON.parse(brotliDecompressSync(file).toString()) as WorkerCode;
}
