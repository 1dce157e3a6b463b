// The file of `pid_file`.
import { rmSync, writeFileSync } from "node:fs";
import { OperationalError } from "../../../src/types/error.ts";
import { withoutSecret } from "../../../src/util/shown-path.ts";
import { readableError } from "../file-error.ts";

/** @throws OperationalError that names the file */
export function writePid(path: string): void {
  try {
    writeFileSync(path, String(process.pid));
  } catch (error) {
    const readable = readableError(path, error);
    const message = withoutSecret(`Could not write pid file ${path}: ${(error as Error).message}`, path, readable);
    throw new OperationalError("storage-failed", message, { cause: readable.cause });
  }
}

/** Never throws. */
export function removePid(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // Permission to write a file does not imply permission to delete it.
  }
}
