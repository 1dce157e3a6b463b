// Small test files for the runner's own tests.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { temporaryDir } from "../eventually.ts";

/** Writes test files. In them, `ran(name)` adds to a list that outlives the process, and returns the list. */
export function write(t: TestContext, bodies: Record<string, string>): { dir: string; files: string[]; ran(): string } {
  const dir = temporaryDir();
  t.after(() => dir.remove());
  const log = join(dir.path, "ran");
  const head = `import fs from "node:fs"; import os from "node:os"; import process from "node:process";
    import { spawn } from "node:child_process"; import { once } from "node:events";
    import { after, describe, test } from "node:test";
    const log = ${JSON.stringify(log)};
    const ran = (name) => (fs.appendFileSync(log, String(name)), fs.readFileSync(log, "utf8"));`;
  const files = Object.entries(bodies).map(([name, body]) => {
    const path = join(dir.path, name.includes(".") ? name : `${name}.test.mjs`);
    writeFileSync(path, `${head}\n${body}`);
    return path;
  });
  return { dir: dir.path, files, ran: () => (existsSync(log) ? readFileSync(log, "utf8") : "") };
}
