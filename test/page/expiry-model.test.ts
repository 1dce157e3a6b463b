import assert from "node:assert/strict";
import { test } from "node:test";
import { skewAfter } from "../../page/model/clock.ts";
import { choiceOf, deadlineOf, timeLeftText } from "../../page/model/key-expiry.ts";
import {
  batchesOf,
  conflictText,
  type KeyContent,
  type KeyEdit,
  operationsOf,
  reverseOf,
  ttlRefusal,
} from "../../page/model/key-writes.ts";
import type { KeyEntry } from "../../page/model/keys.ts";
import { notDuringMigration } from "../../src/endpoint/kv-expiring.ts";
import { fullCodeOf } from "../../src/types/error.ts";

const at = (seconds: number): string => new Date(seconds * 1000).toISOString();
const content = { Value: "eA==", Flags: 0 };
const lasting: KeyEntry = { Key: "k", ...content, ModifyIndex: 5 };
const expiring: KeyEntry = { ...lasting, ExpiresAt: at(60) };
const edit = (before: KeyEntry | null, after: Partial<KeyContent> | null): KeyEdit => ({
  key: "k",
  before,
  after: after && { ...content, ...after },
});
const verbs = (of: KeyEdit, seconds = 10): string =>
  operationsOf(of, seconds * 1000)
    .map(({ Verb, Index, TTL }) => [Verb, Index, TTL].join(" ").trim())
    .join(", ");
const undoOf = (of: KeyEdit, ExpiresAt?: string): KeyEdit => reverseOf(of, { ...lasting, ModifyIndex: 9, ExpiresAt });

test("web page: a write moves a deadline only when told to, and always carries the index", () => {
  assert.equal(verbs(edit(expiring, {})), "cas 5");
  assert.equal(verbs(edit(expiring, {}), 70), "cas 5", "an overdue key is not created again");
  assert.equal(verbs(edit(lasting, { ExpiresAt: null })), "cas 5");
  assert.equal(verbs(edit(expiring, { ExpiresAt: null })), "check-index 5, set");
  assert.equal(verbs(edit(expiring, { ttlMs: 1500 })), "cas-expiring 5 1500ms");
  assert.equal(verbs(edit(null, { ttlMs: 1500 })), "cas-expiring 0 1500ms");
});

test("web page: a copy gets the time that is left, and is left out if there is none", () => {
  assert.equal(verbs(edit(null, lasting)), "cas 0");
  assert.equal(verbs(edit(null, expiring)), "cas-expiring 0 50000ms");
  assert.equal(verbs(edit(null, expiring), 59.5), "");
});

test("web page: Undo brings back the earlier deadline, and never loses a lasting key", () => {
  assert.equal(verbs(undoOf(edit(expiring, {}), at(60))), "cas 9");
  assert.equal(verbs(undoOf(edit(expiring, null))), "cas-expiring 0 50000ms");
  assert.equal(verbs(undoOf(edit(expiring, null)), 70), "");
  assert.equal(verbs(undoOf(edit(expiring, { ttlMs: 500_000 }), at(500))), "cas-expiring 9 50000ms");
  assert.equal(verbs(undoOf(edit(null, { ttlMs: 20_000 }), at(20))), "delete-cas 9");
  const ofFirstTtl = undoOf(edit(lasting, { ttlMs: 20_000 }), at(20));
  assert.deepEqual([verbs(ofFirstTtl), verbs(ofFirstTtl, 30)], ["check-index 9, set", "cas 0"]);
  const ofRemoval = undoOf(edit(expiring, { ExpiresAt: null }));
  assert.equal(verbs(ofRemoval), "cas-expiring 9 50000ms");
  assert.throws(() => verbs(ofRemoval, 70), /earlier deadline of k has passed/);
});

test("web page: removing a deadline counts as two operations of a transaction", () => {
  const edits = Array.from({ length: 33 }, () => edit(expiring, { ExpiresAt: null }));
  assert.deepEqual(
    batchesOf(edits).map(({ length }) => length),
    [32, 1],
  );
});

test("web page: the editor offers no lasting key in place of an expired one, and takes no bad TTL", () => {
  assert.deepEqual(
    [
      choiceOf(null, false, false),
      choiceOf(null, true, true),
      choiceOf(null, false, true),
      choiceOf("never", false, true),
    ],
    ["never", "keep", "ttl", "never"],
  );
  assert.deepEqual([deadlineOf("keep", "5m"), deadlineOf("never", "5m")], [{}, { ExpiresAt: null }]);
  assert.deepEqual([deadlineOf("ttl", " 90 "), deadlineOf("ttl", "1.5m")], [{ ttlMs: 90_000 }, { ttlMs: 90_000 }]);
  for (const ttl of ["", "0", "-5s", "500ms", "7d", "99999h"]) assert.equal(deadlineOf("ttl", ttl), null, ttl);
});

test("web page: time left and refusals are in plain words", () => {
  assert.deepEqual([1, 0, 600_000].map(timeLeftText), ["expires in 1 s", "expired", "expires in 10 min"]);
  const missing = `failed to check index, key "k" doesn't exist`;
  assert.equal(conflictText(edit(expiring, {}), missing, 0), "k was changed by someone else.");
  assert.equal(conflictText(edit(expiring, {}), missing, 60_000), "k has expired.");
  assert.match(ttlRefusal('Failed to parse body: json: unknown field "TTL"')!, /^Keys cannot expire here/);
  assert.match(ttlRefusal(notDuringMigration().message, fullCodeOf(notDuringMigration()))!, /migrate finish/);
  assert.equal(ttlRefusal("No cluster leader"), null);
});

test("web page: the agent's clock is trusted only as far as a Date header proves the browser's wrong", () => {
  const date = new Date(100_000).toUTCString();
  assert.equal(skewAfter(0, date, 100_900, 100_950), 0);
  assert.equal(skewAfter(0, date, 99_000, 120_000), 0, "a slow reply");
  assert.deepEqual([skewAfter(0, date, 10_000, 10_050), skewAfter(0, date, 200_000, 200_050)], [89_950, -99_000]);
  assert.equal(skewAfter(7, null, 0, 0), 7);
});
