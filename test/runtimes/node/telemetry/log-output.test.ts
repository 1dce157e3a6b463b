import assert from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { LogSink } from "../../../../runtimes/node/telemetry/log-output.ts";
import { pace } from "../../../support/eventually.ts";

test("log rotation keeps at most log_rotate_max_files old files", async () => {
  const dir = await mkdtemp(join(tmpdir(), "log-"));
  try {
    const options = { level: "info", json: false, rotateBytes: 1, rotateDurationMs: 0, rotateMaxFiles: 4 } as const;
    const sink = new LogSink({ ...options, file: `${dir}/` });
    const counts: number[] = [];
    for (let i = 0; i < 7; i++) {
      sink.report({ type: "log", level: "info", module: "test", message: `line ${i}` });
      counts.push((await readdir(dir)).length - 1);
      // File names have millisecond resolution.
      await pace(2);
    }
    assert.deepEqual(counts, [0, 1, 2, 3, 4, 4, 4]);
  } finally {
    await rm(dir, { recursive: true });
  }
});

test("log rotation recreates a deleted log file, and writes no line to another file", async () => {
  const dir = await mkdtemp(join(tmpdir(), "log-"));
  const path = join(dir, "agent.log");
  const other = join(dir, "other");
  let descriptor: number | undefined;
  try {
    const options = { level: "info", json: false, rotateBytes: 1, rotateDurationMs: 0, rotateMaxFiles: 0 } as const;
    const sink = new LogSink({ ...options, file: path });
    const say = (message: string): void => sink.report({ type: "log", level: "info", module: "test", message });
    say("one");
    await rm(path);
    say("two");
    // This reuses the descriptor number that was just closed.
    descriptor = openSync(other, "w");
    assert.match(await readFile(path, "utf8"), /two/);
    say("three");
    assert.match(await readFile(path, "utf8"), /three/);
    assert.equal(await readFile(other, "utf8"), "");
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
    await rm(dir, { recursive: true });
  }
});

test("log_file: rotation adds .log to a name without an extension, and old files are pruned at start", async () => {
  const dir = await mkdtemp(join(tmpdir(), "log-"));
  try {
    const old = ["server-1700000000000000000", "server-1700000001000000000.log", "server-1700000002000000000.log"];
    for (const name of [...old, "server-2.log"]) closeSync(openSync(join(dir, name), "w"));
    const options = { level: "info", json: false, rotateBytes: 1, rotateDurationMs: 0, rotateMaxFiles: 2 } as const;
    const sink = new LogSink({ ...options, file: join(dir, "server") });
    assert.deepEqual((await readdir(dir)).sort(), ["server", old[1], old[2], "server-2.log"]);
    for (const message of ["one", "two"]) sink.report({ type: "log", level: "info", module: "test", message });
    sink.close();
    const [current, kept, rotated = "", ...others] = (await readdir(dir)).sort();
    assert.deepEqual([current, kept, others], ["server", old[2], ["server-2.log"]]);
    assert.match(rotated, /^server-\d{19}\.log$/);
    assert.match(await readFile(join(dir, rotated), "utf8"), /one/);
  } finally {
    await rm(dir, { recursive: true });
  }
});
