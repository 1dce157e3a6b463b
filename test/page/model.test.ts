import assert from "node:assert/strict";
import { test } from "node:test";
import { addressOf, dashboardUrl, placeOf } from "../../page/model/address.ts";
import type { ChangesRow } from "../../src/causes/changes.ts";
import { bothOf, diffLines, mergeLines } from "../../page/model/diff.ts";
import { ReceivedHistory } from "../../page/model/journal.ts";
import { formatJson, jsonFault, scalarWarning } from "../../page/model/json.ts";
import { batchesOf } from "../../page/model/key-writes.ts";
import { childrenOf, commonPrefix, textOf, valueOf } from "../../page/model/keys.ts";
import { NewChecks } from "../../page/model/new-checks.ts";
import { problemsOf } from "../../src/causes/problems.ts";
import { bestMatches, serviceFilter } from "../../page/model/search.ts";
import { shellWord, ttlText } from "../../page/model/words.ts";
import { build, check } from "../causes/rows.ts";

test("web page: a failing check shows the last related change of the preceding minute as a hint", () => {
  const failing = check("a", "web", "critical");
  const catalog = build(failing).read();
  const history = new ReceivedHistory();
  const add = (seconds: number, Kind: ChangesRow["Kind"], Key: string, Before = {}, After = {}): void =>
    history.add({ Index: seconds, Time: new Date(seconds * 1000).toISOString(), Kind, Key, Before, After });
  add(50, "kv", "config/web/db");
  add(90, "kv", "config/website/db");
  add(100, "check", "a/web", { ...failing, Status: "passing" }, failing);
  add(120, "kv", "config/web/later");
  const hintAt = (ms: number): string | undefined => history.hint(problemsOf(catalog, () => ms)[0]!)?.name;
  assert.deepEqual([hintAt(100_000), hintAt(111_000)], ["config/web/db", undefined]);
  assert.deepEqual(history.outByMinute(catalog, 200_000), [0, 0, 1, 1]);
});

test("web page: a filter keeps only the instances that match every term", () => {
  const services = [
    ...build(check("a", "web", "critical"))
      .read()
      .services.values(),
  ];
  const cases = {
    "status:critical": "web",
    "status:critical node:b": "",
    "tag:in-b": "web,db",
    "meta.version:db1": "db",
    "SO [::1]:80": "solo",
  };
  for (const [query, names] of Object.entries(cases))
    assert.equal(
      services
        .filter(serviceFilter(query))
        .map(({ name }) => name)
        .join(),
      names,
      query,
    );
  const items = ["cobweb", "a/web", "db", "web-1", "web"].map((text) => ({ text }));
  assert.deepEqual(
    bestMatches(items, "Web", 3).map(({ text }) => text),
    ["web", "web-1", "a/web"],
  );
});

test("web page: every name round-trips through its URL, and Consul's URLs are understood", () => {
  for (const view of ["kv", "services"])
    for (const name of [
      "a/b/",
      "create",
      "edit",
      "a/edit",
      "..",
      "a/../b",
      "/a",
      "a//b",
      "50% #?&=",
      "ü\n",
      "a\\b",
      "x?y#z",
    ]) {
      const { pathname, search } = new URL(addressOf("dc1", view, name), "http://agent/");
      assert.equal(placeOf(pathname.slice(1), search).name, name);
    }
  const cases = {
    "services/web/instances": "services web",
    "kv/a/b/edit": "kv a/b",
    "overview/server-status": "cluster ",
    "nodes/n/health-checks": "nodes n",
  };
  for (const [path, expected] of Object.entries(cases)) {
    const { view, name } = placeOf(`dc1/${path}`, "");
    assert.equal(`${view} ${name}`, expected);
  }
});

test("web page: edits to different lines merge, and edits to the same line conflict", () => {
  assert.deepEqual(mergeLines("0\na\nb\nc\n", "0\nA\nb\nc\n", "0\na\nb\nC\n").flat(), ["0", "A", "b", "C", ""]);
  assert.deepEqual(mergeLines("a\nb", "a\nx", "a\ny").flat(), ["a", { base: ["b"], mine: ["x"], theirs: ["y"] }]);
  assert.deepEqual(
    diffLines("z\na\nconstructor", "z\na\n__proto__", 1).map(({ sign, text }) => sign + text),
    [" a", "-constructor", "+__proto__"],
  );
});

test("web page: JSON errors have a position, and formatting changes only white space", () => {
  const cases = {
    '{"a": [1, {}]}': null,
    '{\n "a": 1,\n}': "line 3, column 1",
    "[1 2]": "line 1, column 4",
    '{"a": tru}': "line 1, column 7",
    "[": "line 1, column 2",
  };
  for (const [text, fault] of Object.entries(cases)) assert.equal(jsonFault(text), fault);
  assert.equal(formatJson('{"b, {":18446744073709551615,"1":[]}'), '{\n  "b, {": 18446744073709551615,\n  "1": []\n}');
});

test("the web page's helpers list folders, decode values, batch writes and build commands", () => {
  assert.deepEqual(childrenOf(["t/", "t/a", "t/b/1", "t/b/2", "t2/c"], "t/"), [
    { name: "t/b/", keys: 2 },
    { name: "t/a", keys: 1 },
  ]);
  assert.deepEqual([textOf(valueOf("\ufeffü\r\n")), textOf("/w==")], ["\ufeffü\r\n", null]);
  const sizes = (amount: number, Value: string): number[] =>
    batchesOf(Array.from({ length: amount }, () => ({ key: "k", before: null, after: { Value, Flags: 0 } }))).map(
      ({ length }) => length,
    );
  assert.deepEqual(
    [sizes(130, ""), sizes(3, "A".repeat(200_000))],
    [
      [64, 64, 2],
      [2, 1],
    ],
  );
  assert.equal(shellWord("it's $x"), String.raw`'it'\''s $x'`);
});

test("web page: a TTL is shown in its largest whole unit", () => {
  assert.deepEqual(["600s", "90s", "120m", "1h30m", "0s", ""].map(ttlText), [
    "10 min",
    "90 s",
    "2 h",
    "1h30m",
    "None",
    "None",
  ]);
});

test("web page: a dashboard URL contains the service name as plain text", () => {
  assert.equal(
    dashboardUrl("https://g.example/d?s={{ Service.Name }}&dc={{Datacenter}}{{x}}", "a&b#", "dc1"),
    "https://g.example/d?s=a%26b%23&dc=dc1",
  );
  for (const template of ["", "{{Service.Name}}", "data:text/html,x"])
    assert.equal(dashboardUrl(template, "a", "dc1"), null);
});

test("the editor warns when a scalar stops being JSON, and never about plain text", () => {
  assert.match(scalarWarning("true", "False\n"), /write false\.$/);
  for (const [before, draft] of [
    ["5", "5,5"],
    ['"a"', "a"],
    ["null", "None"],
    ["true\n", ""],
  ])
    assert.match(scalarWarning(before, draft), /cannot read it\.$/);
  for (const [before, draft] of [
    ["true", "false"],
    ["5", "6"],
    ["blue", "False"],
    ["", "a"],
    ["1.2.3", "1.2.4"],
  ])
    assert.equal(scalarWarning(before, draft), null);
});

test("web page: keeping both changes stores a line that both added once, but leaves different blocks whole", () => {
  const both = (...sides: string[]) => {
    const [base = [], theirs = [], mine = []] = sides.map((side) => (side ? side.split("|") : []));
    return bothOf({ base, theirs, mine })?.join("|");
  };
  assert.equal(both("", "x|a", "b|x"), "x|a|b");
  assert.equal(both("", "x", "x|y"), "x|y");
  assert.equal(both("a", "A|x", "a|x"), "A|x");
  assert.equal(both("a|b|c", "A|b|c", "A|b|C"), "A|b|C");
  assert.equal(both("a|b", "A|b", "a|B"), "A|B");
  assert.equal(both("", "{|  a: 1|},", "{|  b: 2|},"), "{|  a: 1|},|{|  b: 2|},");
  assert.equal(both("", "- a:|  port: 80", "- b:|  port: 80"), "- a:|  port: 80|- b:|  port: 80");
  assert.equal(both("", "[a]|port=80", "[b]|port=80"), "[a]|port=80|[b]|port=80");
  assert.equal(both("a", "theirs", "mine"), undefined);
});

test("web page: the common prefix of keys is a whole folder, or the only key", () => {
  const prefixes = [["a/b/c"], ["a/b/c", "a/b/cd"], ["a/b/c", "a/bc/d"], ["a/", "a/b"], ["a", "b"]].map(commonPrefix);
  assert.deepEqual(prefixes, ["a/b/c", "a/b/", "a/", "a/", ""]);
});

test("web page: a check without a result is new for a while, and then a problem", (t) => {
  const timers: (() => void)[] = [];
  t.mock.method(globalThis, "setTimeout", (fire: () => void) => timers.push(fire));
  const builder = build();
  let redraws = 0;
  const newChecks = new NewChecks(builder, () => redraws++);
  const fresh = (node: string, Type: string) => ({ ...check(node, "web", "critical"), Output: "", Type });
  const silent = fresh("a", "http");
  const answering = fresh("b", "http");
  const ttl = fresh("c", "ttl");
  const counts = () => {
    const { new: waiting, critical, passing } = builder.read().services.get("web")!.counts;
    return [waiting, critical, passing];
  };
  for (const row of [silent, answering, ttl]) newChecks.change(undefined, row);
  t.mock.restoreAll();
  assert.deepEqual(counts(), [2, 1, 0]);
  newChecks.change(answering, { ...answering, Status: "passing" });
  for (const fire of timers) fire();
  assert.deepEqual([counts(), redraws], [[0, 2, 1], 1]);
});
