import assert from "node:assert/strict";
import { test } from "node:test";
import { nameMatcher } from "../../../src/features/alerts/logic/name-patterns.ts";
import { Random } from "../../../src/util/random.ts";

test("a star stands for any text, and case does not matter", () => {
  const random = new Random(1);
  const textOf = (letters: string): string =>
    Array.from({ length: random.next() % 6 }, () => letters[random.next() % letters.length]).join("");
  let matched = 0;
  for (let round = 0; round < 20_000; round++) {
    const patterns = [textOf("aB.σ**"), textOf("Ab.*")];
    const name = textOf("aAb.Σ\n");
    const sources = patterns.map((each) => each.replaceAll(".", "\\.").replaceAll("*", ".*"));
    const wanted = new RegExp(`^(?:${sources.join("|")})$`, "is").test(name);
    assert.equal(nameMatcher(patterns)(name), wanted, JSON.stringify([patterns, name]));
    if (wanted) matched += 1;
  }
  assert.ok(matched > 1000 && matched < 19_000);
});

test("a name of many dashes is not divided among the stars in every way", () => {
  // That would take years.
  const matches = nameMatcher(["*-*-*-prod", "*-*-*-*-x-*"]);
  const dashes = "-".repeat(500_000);
  assert.deepEqual([matches(dashes), matches(`${dashes}prod`), matches(`${dashes}x-`)], [false, true, true]);
});
