// Every row of troubleshooting.md and every section of recovery.md has a bad day.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { DAYS } from "./days.ts";

/** Only a Worker says this. test/runtimes/cloudflare/memory.slow.ts fills one up, and mends it. */
const OF_A_WORKER = ["The datacenter's memory is full"];

const page = (name: string): string =>
  readFileSync(new URL(`../../../docs/operating/${name}`, import.meta.url), "utf8");
const all = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, found]) => found!);

/** The first phrase of each row in the tables of messages. */
const rowsOf = (sections: readonly string[]): string[] =>
  sections.filter((section) => /^\| message /m.test(section)).flatMap((section) => all(section, /^\| `([^`]+)`/gm));

const sections = page("troubleshooting.md").split(/^## /m);
const headings = all(page("recovery.md"), /^##+ (.*)$/gm);
const covered = DAYS.flatMap(({ covers = [] }) => covers);

test("every row of troubleshooting.md and every section of recovery.md has a bad day", () => {
  const rows = rowsOf(sections).filter((row) => !OF_A_WORKER.includes(row));
  assert.ok(rows.length > 0 && headings.length > 0);
  assert.deepEqual(
    [...rows, ...headings].filter((each) => !covered.includes(each)),
    [],
  );
});

test("a bad day covers only what those pages have", () => {
  const known = [...rowsOf(sections), ...headings];
  assert.deepEqual(
    covered.filter((each) => !known.includes(each)),
    [],
  );
});
