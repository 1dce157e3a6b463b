import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { problemLines, report } from "../../../src/features/stack/report/index.ts";
import { progressOf, usesColour } from "../../../src/features/stack/report/progress.ts";
import type { PlannedChange, StackPlan } from "../../../src/features/stack/types.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { parseJson } from "../../../src/util/json.ts";
import { change, planOf } from "./plans.ts";

const value = (content: string | Uint8Array | null) =>
  content === null ? null : { Value: (typeof content === "string" ? utf8(content) : content).toBase64() };
const key = (
  name: string,
  before: Parameters<typeof value>[0],
  after: typeof before,
  more: Partial<PlannedChange> = {},
) => change("key", name, value(before), value(after), more);
const as = (format: "text" | "markdown" | "json", plan: StackPlan) => report(plan, { format, colour: false });
const lines = (...changes: PlannedChange[]) => as("text", planOf(changes)).split("\n").slice(0, -1);
const many = (amount: number, make: (name: string) => PlannedChange) =>
  Array.from({ length: amount }, (_, at) => make(`k${at}`));

describe("a plan's report", () => {
  const Splits = [
    { Weight: 90, ServiceSubset: "v1" },
    { Weight: 10, ServiceSubset: "v2" },
  ];
  const example = planOf([
    key("flags/new-checkout", '{"percent": 10}', '{"percent": 50}'),
    key("flags/old-search", "on", null),
    change(
      "config",
      "service-splitter/api",
      null,
      { Kind: "service-splitter", Name: "api", Splits },
      { notes: ["v2 fails"] },
    ),
  ]);

  test("has a line for each change, its notes and a summary", () => {
    assert.deepEqual(as("text", example).split("\n"), [
      '~ key flags/new-checkout          {"percent": 10} → {"percent": 50}',
      "- key flags/old-search",
      "+ service-splitter api            v1 90%, v2 10%",
      "    ! v2 fails",
      "1 to add, 1 to change, 1 to delete.",
    ]);
    assert.equal(as("text", planOf([])), "No changes.");
    assert.match(as("markdown", planOf([])), /^### No changes\./);
    assert.equal(as("text", { ...planOf([]), notes: ["n"], stops: ["s"] }), "! n\nNothing can be applied.\nStop: s");
  });

  test("has colour only in text, and only if asked", () => {
    const coloured = report(example, { format: "text", colour: true });
    assert.ok(coloured.includes("\u001b[31m- key flags/old-search\u001b[0m"));
    assert.equal(coloured.replaceAll("\u001b", "").replaceAll(/\[[\d;]+m/g, ""), as("text", example));
    for (const format of ["markdown", "json"] as const)
      assert.equal(report(example, { format, colour: true }), as(format, example));
  });

  test("compares JSON by fields and items, with exact integers", () => {
    const before = '{"a": {"id": 9007199254740993, "gone": null}, "list": [1, 2], "x.y": "<", "same": true}';
    const after = '{"same": true, "a": {"id": 9007199254740995, "new": ""}, "list": [0, 1, 2], "x.y": ">"}';
    assert.deepEqual(lines(key("k", before, after)), [
      "~ key k",
      "    ~ a.id: 9007199254740993 → 9007199254740995",
      "    - a.gone: null",
      '    + a.new: ""',
      "    + list[0]: 0",
      '    ~ ["x.y"]: "<" → ">"',
    ]);
    assert.deepEqual(lines(key("k", '{"a":\n1}', '{"a":\n 1}')).slice(2), ["    - 1}", "    +  1}"]);
  });

  test("compares texts and policies by lines, with the lines around", () => {
    const text = (middle: string) => `1\n2\n3\n${middle}\n5\n6\n7\n`;
    const expected = ["      2", "      3", "    - old", "    + new", "      5", "      6"];
    assert.deepEqual(lines(key("k", text("old"), text("new"))).slice(1), expected);
    const policy = change(
      "policy",
      "p",
      { Rules: text("old"), Description: "" },
      { Rules: text("new"), Description: "d" },
    );
    assert.deepEqual(lines(policy), ["~ policy p", '    ~ Description: "" → "d"', ...expected]);
  });

  test("shows differences that are easy to miss", () => {
    const long = "x".repeat(5000);
    assert.match(lines(key("k", `${long}a${long}`, `${long}b${long}`)).join("\n"), /- …x+ax+…\n {4}\+ …x+bx+…$/);
    assert.match(lines(key("k", "a", "a "))[0]!, /a → "a "$/);
    assert.deepEqual(lines(key("k", "a", "a\n")).slice(1), ["      a", "    + "]);
    assert.deepEqual(lines(key("k", "a\n", "a\r\n")).slice(1), ["    - a", "    + a\\u000d"]);
    const flagged = change("key", "k", value("a"), { ...value("a"), Flags: 2n ** 64n - 1n });
    assert.deepEqual(lines(flagged), ["~ key k", "    ~ Flags: 0 → 18446744073709551615"]);
  });

  test("gives only the size of binary values", () => {
    assert.match(
      lines(key("k", "a", new Uint8Array(1500).fill(255)))[0]!,
      / 1 byte of text → 1,500 bytes of binary data$/,
    );
  });

  test("marks what is adopted, released or changed by hand", () => {
    const plan = planOf([
      key("a", "1", "1", { action: "keep", isAdopted: true }),
      key("b", "1", "2", { isAdopted: true }),
      key("c", "1", "1", { action: "keep" }),
      key("d", "1", "2", { isChangedByHand: true }),
      key("e", null, "2", { isChangedByHand: true }),
    ]);
    assert.deepEqual(as("text", plan).replaceAll(/ +/g, " ").split("\n"), [
      "= key a (adopted as it is)",
      "~ key b 1 → 2 (adopted)",
      "= key c (leaves the stack, and is not deleted)",
      "~ key d 1 → 2 (changed by hand)",
      "+ key e 2 (deleted by hand)",
      "1 to add, 2 to change, 0 to delete, 2 to adopt, 1 to release. 2 records were changed by hand.",
    ]);
  });

  test("shows neither body of a secret record", () => {
    const plan = planOf([
      key("k", "hunter2", "hunter3", { isSecret: true }),
      change("auth-method", "m", { Config: "hunter2" }, { Config: "hunter3" }, { isSecret: true }),
    ]);
    for (const format of ["text", "markdown", "json"] as const)
      assert.doesNotMatch(as(format, plan), /hunter|aHVudGVy/);
    assert.match(as("text", plan), /secret, not shown/);
  });

  const odd = "\u001b[2J\u009b\r\n```\n\u202e\u2066\u2028\u{e0041}@team <img src=x> ````";
  const oddPlan: StackPlan = {
    ...planOf([key(odd, odd, `${odd}!`, { notes: [odd] }), change("role", odd, null, { [odd]: odd })]),
    stack: odd,
    env: odd,
    notes: [odd],
    stops: [odd],
  };

  test("keeps users' text from acting on a terminal", () => {
    const problems = problemLines([{ path: odd, line: 0, message: odd }]);
    for (const text of [as("text", oddPlan), as("markdown", oddPlan), as("json", oddPlan), ...problems])
      assert.doesNotMatch(text.replaceAll("\n", ""), /[\p{C}\p{Zl}]/u);
    for (const line of as("text", oddPlan).split("\n")) assert.match(line, /^(?:[+~!] | {4}|1 to add|Stop: )/);
    assert.doesNotMatch(problems[0]!, /\n/);
  });

  test("keeps users' text within fences in Markdown", () => {
    const outside = as("markdown", oddPlan).replaceAll(/^(`{5,})diff\n(?:[-+~!# ] .*\n)+\1$/gm, "");
    assert.deepEqual(outside.split(/\n+/), ["### 1 to add, 1 to change, 0 to delete.", "**`apply` would stop:**", ""]);
  });

  test("has everything in JSON", () => {
    const body = { Value: "YQ==", Flags: 2n ** 64n - 1n };
    const plan = { ...planOf([change("key", odd, null, body, { notes: ["n"] })]), stops: ["s"] };
    assert.deepEqual(parseJson(as("json", plan)), {
      Stack: "infra",
      Env: "",
      Datacenter: "dc1",
      Summary: { Add: 1, Change: 0, Delete: 0, Adopt: 0, Release: 0 },
      Stops: ["s"],
      Notes: [],
      Changes: [
        {
          Kind: "key",
          Name: odd,
          Action: "add",
          Before: null,
          After: body,
          Secret: false,
          Adopted: false,
          ChangedByHand: false,
          Notes: ["n"],
        },
      ],
    });
  });

  test("leaves out additions before deletions and changes by hand, and says so", () => {
    const last = [key("z-gone", "1", null), key("z-hand", "1", "2", { isChangedByHand: true })];
    const plan = { ...planOf([...many(10_000, (name) => key(name, null, "v")), ...last]), stops: ["the stop"] };
    const text = as("text", plan);
    const markdown = as("markdown", plan);
    for (const each of [text, markdown]) assert.match(each, /- key z-gone\n~ key z-hand .*changed by hand/);
    assert.match(text, /Not listed: 9,000 additions\. Only 200 records show their content\./);
    const left = Number(/Left out of this comment: ([\d,]+) additions/.exec(markdown)![1]!.replace(",", ""));
    assert.equal(left + markdown.match(/^\+ key/gm)!.length, 10_000);
    assert.match(markdown, /- the stop/);
    assert.equal((parseJson(as("json", plan)) as { Changes: [] }).Changes.length, 10_002);
  });

  test("lists every deletion in a terminal, and counts those that a comment has no room for", () => {
    for (const fill of ["x", "`", "\u202e"]) {
      const long = fill.repeat(1200);
      const remarks = Array.from({ length: 100 }, () => long);
      const changes = many(1500, (name) => key(name + long.slice(0, 60), "1", null));
      const plan = { ...planOf(changes), stack: long, stops: remarks, notes: remarks };
      const markdown = as("markdown", plan);
      assert.ok(markdown.length <= 65_536, `${markdown.length}`);
      assert.match(markdown, /Left out of this comment: \d+ stops, 1,\d{3} deletions, \d+ notes\./);
      assert.equal(as("text", plan).match(/^- key/gm)!.length, 1500);
    }
  });

  test("cuts a long difference, and says by how much", () => {
    const big = key("k", null, "line\n".repeat(100));
    assert.equal(lines(big).at(-1), "      … 60 more lines");
    const markdown = as("markdown", planOf(many(150, (name) => ({ ...big, name }))));
    assert.equal(markdown.match(/^\+ key/gm)!.length, 150);
    assert.match(markdown, /Left out of this comment: the content of \d+ listed records/);
  });

  test("names a problem's file and line", () => {
    const problems = [3, 0].map((line) => ({ path: "config/a.hcl", line, message: "no Kind" }));
    assert.deepEqual(problemLines(problems), ["config/a.hcl:3: no Kind", "config/a.hcl: no Kind"]);
  });
});

describe("progress and colour", () => {
  function written(terminal: string, untilMs: number) {
    const output: string[] = [];
    let now = 0;
    const progress = progressOf({
      env: {},
      now: () => now,
      stderr: (text) => output.push(text),
      isTerminal: (stream) => stream === terminal,
    });
    for (; now <= untilMs; now += 10) progress.step("Writing", now, 30_000);
    progress.end();
    return output;
  }

  test("short work shows nothing", () => assert.deepEqual([...written("stderr", 990), ...written("", 990)], []));

  test("a terminal gets one line, which is erased at the end", () =>
    assert.deepEqual(written("stderr", 1150), [
      "\r\u001b[KWriting: 1,000 of 30,000",
      "\r\u001b[KWriting: 1,100 of 30,000",
      "\r\u001b[K",
    ]));

  test("a log gets rare lines", () =>
    assert.deepEqual(written("stdout", 25_000), ["Writing: 10,000 of 30,000\n", "Writing: 20,000 of 30,000\n"]));

  test("colour needs a terminal on standard output, and obeys NO_COLOR", () => {
    const has = (env: Record<string, string>, terminal = "stdout") =>
      usesColour({ env, isTerminal: (stream) => stream === terminal });
    assert.deepEqual([has({}), has({ NO_COLOR: "" })], [true, true]);
    assert.deepEqual(
      [has({ NO_COLOR: "1" }), has({ TERM: "dumb" }), has({}, "stderr"), usesColour({ env: {} })],
      [false, false, false, false],
    );
  });
});
