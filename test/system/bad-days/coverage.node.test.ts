// Every row of troubleshooting.md and every section of recovery.md has a bad day, or another test.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { DAYS } from "./days.ts";

/** Only a Worker says this. test/runtimes/cloudflare/memory.slow.ts fills one up, and mends it. */
const OF_A_WORKER = ["The datacenter's memory is full"];

/** The rows and sections that the tests of their own feature go through. */
const TESTED_ELSEWHERE = new Map([
  ["while this server was running", "runtimes/node/storage/moved-data.node.test.ts"],
  ["another cluster counts on this server", "system/clusters/fenced-server.node.test.ts"],
  ["lost contact with the server", "rpc/servers/silent-server.node.test.ts"],
  ["the leader has committed nothing", "server/consensus/commit-watchdog.node.test.ts"],
  ["no memory for more large request bodies", "http/body-budget.node.test.ts"],
  ["This restore needs about", "server/snapshots/restore-memory.node.test.ts"],
  ["some are shed", "rpc/admission/overload.node.test.ts"],
  ["an agent is short of CPU", "agent/link-report.node.test.ts"],
  ["Point-in-time restore", "features/backup/exact.slow.ts"],
  ["Missing or damaged objects", "features/backup/exact.slow.ts"],
  ["Restoring into a Worker", "runtimes/cloudflare/restore.slow.ts"],
  ["ACL tokens after a restore", "features/init/restores.node.test.ts"],
  ["Move an unsecured datacenter into a secure one", "features/init/restores.node.test.ts"],
  ["When client agents follow", "features/rebuild/follow-rebuild.node.test.ts"],
  ["Rebuild without `init`", "features/backup/processes.slow.ts"],
  ["A stalled disk", "runtimes/node/storage/stalled-disk.node.test.ts"],
  ["A moved or replaced data directory", "runtimes/node/storage/moved-data.node.test.ts"],
]);

const page = (name: string): string =>
  readFileSync(new URL(`../../../docs/operating/${name}`, import.meta.url), "utf8");
const all = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, found]) => found!);

/** The first phrase of each row in the tables of messages. */
const rowsOf = (sections: readonly string[]): string[] =>
  sections.filter((section) => /^\| message /m.test(section)).flatMap((section) => all(section, /^\| `([^`]+)`/gm));

const sections = page("troubleshooting.md").split(/^## /m);
const headings = all(page("recovery.md"), /^##+ (.*)$/gm);
const covered = DAYS.flatMap(({ covers = [] }) => covers);

test("every row of troubleshooting.md and every section of recovery.md has a bad day, or another test", () => {
  const rows = rowsOf(sections).filter((row) => !OF_A_WORKER.includes(row));
  assert.ok(rows.length > 0 && headings.length > 0);
  assert.deepEqual(
    [...rows, ...headings].filter((each) => !covered.includes(each)),
    [...TESTED_ELSEWHERE.keys()],
  );
  for (const file of TESTED_ELSEWHERE.values()) assert.ok(existsSync(new URL(`../../${file}`, import.meta.url)), file);
});

test("a bad day covers only what those pages have", () => {
  const known = [...rowsOf(sections), ...headings];
  assert.deepEqual(
    covered.filter((each) => !known.includes(each)),
    [],
  );
});
