// Locks a data directory and holds the lock, so that tests can compete for it from another process.
import fs from "node:fs";
import { acquireDataDir } from "../../../../runtimes/node/storage/data-dir-lock.ts";
import { OperationalError } from "../../../../src/types/error.ts";

try {
  await acquireDataDir(process.argv[2] as string, JSON.parse(process.argv[3] ?? "{}"));
  fs.writeSync(1, "taken\n");
  // Stay alive until killed, or until the parent exits.
  process.stdin.resume();
} catch (error) {
  fs.writeSync(1, error instanceof OperationalError ? `${error.code} ${error.message}\n` : `${String(error)}\n`);
}
