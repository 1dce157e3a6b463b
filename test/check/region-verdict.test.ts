// Combining the results of several regions. More failing regions must never make a check look healthier.
import assert from "node:assert/strict";
import { test } from "node:test";
import { needsEarlyRecheck, type RegionReport, verdict } from "../../src/check/region-verdict.ts";
import type { CheckStatus } from "../../src/types/records.ts";

const STATES: Record<string, CheckStatus | null> = { p: "passing", w: "warning", c: "critical", "-": null };

/** One letter per region. Upper case marks a region that has stopped reporting. */
function reports(text: string): RegionReport[] {
  return Array.from(text, (letter, at) => ({
    region: `r${at}`,
    status: STATES[letter.toLowerCase()] ?? null,
    output: letter,
    isSilent: letter !== letter.toLowerCase(),
  }));
}

const TABLE: [string, CheckStatus | null, boolean][] = [
  // One region decides alone.
  ["p", "passing", false],
  ["w", "warning", false],
  ["c", "critical", false],
  ["-", null, false],
  ["C", "critical", true],
  ["P", "passing", true],
  // With two regions, both must report a failure.
  ["pp", "passing", false],
  ["pc", "passing", true],
  ["cp", "passing", true],
  ["cc", "critical", false],
  ["wc", "warning", true],
  ["ww", "warning", false],
  ["pw", "passing", true],
  // Silent regions, and those without a result yet, do not count.
  ["-c", "critical", false],
  ["p-", "passing", false],
  ["--", null, false],
  ["Pc", "critical", true],
  ["Cp", "passing", true],
  ["CP", "passing", true],
  ["CC", "critical", true],
  // With three regions, two must agree.
  ["ppc", "passing", true],
  ["pcc", "critical", true],
  ["pwc", "warning", true],
  ["Pcc", "critical", true],
  ["Ppc", "passing", true],
  ["PPc", "critical", true],
  ["wwc", "warning", true],
  // With four or five regions, three must agree.
  ["ppcc", "passing", true],
  ["pccc", "critical", true],
  ["wpcc", "warning", true],
  ["ppccc", "critical", true],
  ["PPPcc", "critical", true],
];

test("a check's statuses from several regions combine into one status", () => {
  for (const [said, status, uneasy] of TABLE) {
    assert.equal(verdict(reports(said))?.status ?? null, status, said);
    assert.equal(needsEarlyRecheck(reports(said)), uneasy, said);
  }
});

test("check output is labelled by region only when there are several regions", () => {
  assert.equal(verdict(reports("p"))?.output, "p");
  assert.equal(verdict(reports("pc-"))?.output, "r0: passing: p\nr1: critical: c\nr2: no result yet");
  assert.equal(verdict(reports("Pc"))?.output, "r0: passing (no recent report, not counted): P\nr1: critical: c");
  assert.equal(verdict(reports("C"))?.output, "r0: critical (no recent report, not counted): C");
});

test("a check's combined status never improves when one region's result gets worse", () => {
  const letters = ["p", "w", "c"];
  const rank = (text: string): number =>
    ["passing", "warning", "critical"].indexOf(verdict(reports(text))?.status ?? "");
  for (let code = 0; code < 3 ** 5; code++) {
    const said = Array.from({ length: 5 }, (_, at) => Math.floor(code / 3 ** at) % 3);
    for (let length = 1; length <= 5; length++) {
      const part = said.slice(0, length);
      for (let at = 0; at < length; at++) {
        if (part[at] === 2) continue;
        const worse = part.with(at, (part[at] as number) + 1);
        const text = (each: number[]): string => each.map((letter) => letters[letter]).join("");
        assert.ok(rank(text(worse)) >= rank(text(part)), `${text(part)} -> ${text(worse)}`);
      }
    }
  }
});
