// The budget reads the inside of re2js, so these tests also guard against a change there.
import assert from "node:assert/strict";
import { test } from "node:test";
import { renderTemplate } from "../../src/endpoint/prepared-query-template.ts";
import { compileFilter } from "../../src/filter/filter.ts";
import { checkFields } from "../../src/filter/record-fields.ts";
import { loadPatterns, patternTest } from "../../src/filter/regex.ts";
import { query, random } from "../state/fixtures.ts";

await loadPatterns();

const REFUSAL = { code: "refused", message: /takes more than 2000000 steps on these values: use smaller counts/ };
const COSTLY = `${"[ab]{1000}".repeat(4)}\\d`;
const LONG = "a".repeat(20_000);
const matching = (pattern: string) => compileFilter(`Output matches \`${pattern}\``, checkFields);

function render(Regexp: string, name: string): string {
  const stored = query("id", "", { Template: { Type: "name_prefix_match", Regexp, RemoveEmptyTags: false } });
  const Service = { ...stored.Service, Service: "${match(1)}" };
  return renderTemplate({ ...stored, Service, CreateIndex: 1, ModifyIndex: 1 }, name).Service.Service;
}

test("a large pattern on a long text is refused in a filter and a template, and matches no event", () => {
  const filter = matching(COSTLY);
  assert.throws(() => filter({ Output: LONG }), REFUSAL);
  assert.throws(() => filter({ Output: LONG }), REFUSAL, "a refusal is not remembered as a result");
  assert.throws(() => matching("[ab]{1000}\\d")({ Output: "a".repeat(20_000) }), REFUSAL);
  assert.throws(() => render(COSTLY, LONG), REFUSAL);
  assert.throws(() => render(`${"(.*)".repeat(200)}$`, "a".repeat(1000)), REFUSAL);
  assert.equal(patternTest(COSTLY)(`${LONG}1`), false);
});

test("a pattern that is quick is not refused, however large it and its text are", () => {
  const Output = `${"HTTP GET http://10.0.0.1/health: 200 OK\n".repeat(12_000)}db-7.internal timed out`;
  const names = Array.from({ length: 100 }, (_, at) => `db-${at}\\.`).join("|");
  for (const pattern of ["(?i)time(d )?out", `(${names})`, "[a-z0-9-]{1,63}\\.[a-z]{2,63}", `${COSTLY}|out$`])
    assert.equal(matching(pattern)({ Output }), true, pattern);
  assert.equal(render("^(\\w+)-(.*)$", `web-${LONG}`), "web");
});

test("the rows of one turn share the steps, and the next turn has new ones", async () => {
  const next = random(1);
  const rows = Array.from({ length: 200 }, () => ({
    Output: Array.from({ length: 200 }, () => "ab"[next(2)]).join(""),
  }));
  const pattern = "a[ab]{60}\\d";
  assert.throws(() => rows.filter(matching(pattern)), REFUSAL);
  const filter = matching(pattern);
  for (const row of rows) assert.equal(await filter(row), false);
});
