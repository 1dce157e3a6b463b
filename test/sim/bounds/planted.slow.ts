// Each trial exceeds a bound under the planted bugs that it names. Another kind of failure does not count.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { BOUND } from "./lab.ts";
import { TRIALS } from "./trials.ts";

for (const bug of new Set(TRIALS.flatMap(({ finds }) => finds)))
  test(`the simulator's bounds find ${bug}`, async (t) => {
    const { stdout } = await promisify(execFile)(process.execPath, [
      join(import.meta.dirname, "planted-child.ts"),
      bug,
    ]);
    for (const { checker, text } of JSON.parse(stdout) as { checker?: string; text: string }[]) {
      t.diagnostic(text);
      assert.equal(checker, BOUND, text);
    }
  });
