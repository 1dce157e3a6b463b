// Which changes of locks share a line in the web UI.
import assert from "node:assert/strict";
import { test } from "node:test";
import { linesOf } from "../../page/model/journal.ts";
import { changeOf } from "../../src/causes/changes.ts";

const HELD = { Session: "s" };
const write = (Key: string, Before: object | null = {}, After: object | null = {}) => ({ Key, Before, After, ms: 0 });
const lock = (key: string) => [write(key, null, HELD), write(key, HELD), write(key, {}, null)];
const forty = (keyOf: (at: number) => string) => Array.from({ length: 40 }, (_, at) => lock(keyOf(at))).flat();
const lines = (rows) =>
  linesOf(rows.map((row, Index) => changeOf({ ...row, Index, Kind: "kv", Time: new Date(row.ms).toISOString() })));
const shown = (rows) =>
  lines(rows).map(({ burst, change, earlier }) => `${burst?.folder ?? change.name} ${earlier + 1}`);

test("forty locks are one line, however their keys are laid out", () => {
  for (const keyOf of [(at) => at, (at) => `${at}/.lock`, (at) => at % 8, (at) => `${at % 10}/${at}`])
    assert.deepEqual(shown(forty((at) => `app/jobs/${keyOf(at)}`)), ["app/jobs/ 120"]);
  assert.deepEqual(shown(forty((at) => `job:${at}`)), [" 120"]);
});

test("values, other keys and other locks in the middle of a burst keep their lines", () => {
  const others = [write("app/jobs/1"), write("app/jobs/limit", {}, null), write("app/leader", {}, HELD)];
  const rows = forty((at) => `${at % 2 ? "app/jobs" : "mail"}/${at}`).toSpliced(60, 0, ...others);
  assert.deepEqual(shown(rows), ["app/jobs/ 60", "mail/ 60", "app/leader 1", "app/jobs/limit 1", "app/jobs/1 1"]);
});

test("a held lock and an expired one stand apart from the short locks of their folder", () => {
  const expired = { ...write("jobs/crashed", HELD), By: { Reason: "session expired" } };
  const rows = forty((at) => `jobs/${at}`).toSpliced(60, 0, write("jobs/leader", {}, HELD), expired);
  assert.deepEqual(shown(rows), ["jobs/ 120", "jobs/crashed 1", "jobs/leader 1"]);
  assert.deepEqual(shown(Array.from({ length: 40 }, (_, at) => write(`jobs/${at}`, null, HELD))), ["jobs/ 40"]);
});

test("a burst keeps its identity as it grows, and ends at a long pause", () => {
  const rows = forty((at) => `jobs/${at}`);
  assert.equal(lines([...rows, ...lock("jobs/0"), ...lock("jobs/0")])[0].key, lines(rows)[0].key);
  assert.deepEqual(shown([...rows, { ...write("jobs/late", {}, HELD), ms: 301_000 }]), ["jobs/late 1", "jobs/ 120"]);
});

test("a locked key that is deleted says so, and keys that one write deletes are never folded as locks", () => {
  const at = (Index, row) => changeOf({ ...row, Index, Kind: "kv", Time: new Date(0).toISOString() });
  assert.equal(at(1, write("jobs/1", HELD, null)).text, "was deleted");
  const keys = Array.from({ length: 10 }, (_, index) => `jobs/${index}`);
  const locks = keys.map((key, index) => at(index, write(key, null, HELD)));
  const deletions = keys.map((key, index) => at(99, write(key, index % 2 ? HELD : {}, null)));
  const own = linesOf([...locks, ...deletions]).filter(({ burst }) => !burst);
  assert.deepEqual(
    own.map(({ change }) => `${change.name} ${change.text}`).sort(),
    keys.map((key) => `${key} was deleted`),
  );
});
