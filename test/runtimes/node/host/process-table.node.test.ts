import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";
import { hasProc, processLookup } from "../../../../runtimes/node/host/process-table.ts";

test("a lookup finds a process, and with /proc reads no other", (t) => {
  const read = t.mock.method(fs, "readFileSync");
  syncBuiltinESMExports();
  try {
    const rowOf = processLookup();
    assert.equal(rowOf(process.pid)?.parent, process.ppid);
    assert.equal(read.mock.callCount(), hasProc() ? 1 : 0);
    assert.equal(rowOf(2 ** 30), null);
  } finally {
    read.mock.restore();
    syncBuiltinESMExports();
  }
});
