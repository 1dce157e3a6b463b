import assert from "node:assert/strict";
import { test } from "node:test";
import { formatMoment, parseMoment } from "../../src/util/moment.ts";

const NOW = Date.parse("2026-03-29T10:00:00Z");
const berlin = (atMs: number) => (atMs < Date.parse("2026-03-29T01:00:00Z") ? 1 : 2) * 3_600_000;

test("a point in history can be given as an index, an age or a time", () => {
  for (const [text, expected] of [
    ["41877", "41877"],
    ["10m", "2026-03-29T09:50:00.000Z"],
    ["1d12h", "2026-03-27T22:00:00.000Z"],
    ["2026-01-02T03:04:05.678912Z", "2026-01-02T03:04:05.678Z"],
    ["2026-01-02T03:04:05-02:00", "2026-01-02T05:04:05.000Z"],
    ["2026-01-02T03:04:05 02:00", "2026-01-02T01:04:05.000Z"],
    ["2026-01-02 03:04", "2026-01-02T02:04:00.000Z"],
    ["2026-01-02", "2026-01-01T23:00:00.000Z"],
    ["03:14", "2026-03-29T01:14:00.000Z"],
    ["1:30", "2026-03-29T00:30:00.000Z"],
    ["12:00:01", "2026-03-28T11:00:01.000Z"],
  ] as const)
    assert.equal(formatMoment(parseMoment(text, NOW, berlin)), expected, text);
});

test("an invalid point in history is refused, including a local time without a zone", () => {
  for (const text of ["", "-5m", "1d-5m", "1.5", "d", "24:00", "2026-02-30", "2026-01-02T03:04:05+99:00", "yesterday"])
    assert.throws(() => parseMoment(text, NOW, berlin), /is not a point in time/, text);
  for (const text of ["03:14", "2026-01-02 03:04"])
    assert.throws(() => parseMoment(text, NOW), /is not a point in time/);
});
