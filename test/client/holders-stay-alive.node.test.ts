// A lock, a lead and a registration keep a process alive on each runtime, and it ends once they are over.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { WAIT_MS_MAX } from "../support/eventually.ts";
import { childEnvironment, runtimeCommand, RUNTIMES } from "../support/process.ts";

for (const runtime of RUNTIMES)
  test(`on ${runtime}, a process lives while it holds something, and ends after close although a lock waits`, async () => {
    const [program, ...args] = [...runtimeCommand(runtime), fileURLToPath(new URL("holder-child.ts", import.meta.url))];
    const { stdout } = await promisify(execFile)(program, args, { env: childEnvironment(), timeout: WAIT_MS_MAX });
    assert.equal(stdout, "lock\nlead\nregistration\nAbortError\n");
  });
