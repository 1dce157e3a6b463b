// The size and free space of a disk. Alerts and `doctor` ask for them, and must go on while the disk is stalled.
import type { StatsFs } from "node:fs";
// On an old Deno, a named import would fail before the version check.
import fs from "node:fs/promises";
import { onDisk } from "./thread-pool.ts";

const WAIT_MS_MAX = 1000;
const known = new Map<string, StatsFs>();
const pending = new Map<string, Promise<StatsFs | null>>();

/** Like `statfs`, but if that takes over a second, returns its previous answer, or null if there is none. */
export function diskSpace(directory: string): Promise<StatsFs | null> {
  return pending.getOrInsertComputed(directory, ask);
}

function ask(directory: string): Promise<StatsFs | null> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(known.get(directory) ?? null), WAIT_MS_MAX);
    onDisk(() => fs.statfs(directory))
      .finally(() => {
        clearTimeout(timer);
        pending.delete(directory);
      })
      .then((space) => {
        known.set(directory, space);
        resolve(space);
      }, reject);
  });
}
