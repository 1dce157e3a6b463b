import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeCliIo } from "../../../runtimes/node/cli/io.ts";

test("a command learns of each stream whether it is a terminal", (t) => {
  const io = nodeCliIo([], { version: "", revision: "", buildDate: "" }, () => Promise.resolve(0));
  const { stdout, stderr } = process;
  const was = [stdout.isTTY, stderr.isTTY] as const;
  t.after(() => void ([stdout.isTTY, stderr.isTTY] = was));
  for (const isOut of [true, false]) {
    [stdout.isTTY, stderr.isTTY] = [isOut, !isOut];
    assert.deepEqual([io.isTerminal!("stdout"), io.isTerminal!("stderr")], [isOut, !isOut]);
  }
});
