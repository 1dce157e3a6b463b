// What the page shows of URLs, splits, booleans, lock holders and busy keys.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ReceivedHistory, linesOf } from "../../page/model/journal.ts";
import { flipped, holderText, valueOf } from "../../page/model/keys.ts";
import { weightsFault, withWeight } from "../../page/model/splits.ts";
import { urlFault } from "../../page/model/urls.ts";
import { addressOf, type ServiceRow } from "../../src/causes/catalog.ts";
import { changeOf, type ChangesRow } from "../../src/causes/changes.ts";
import { registerUrl } from "../../src/client/discovery/url-service.ts";

test("a registered URL is shown as it was given", async () => {
  for (const url of ["https://a.example", "https://a.example/v2/", "http://a.example:443/x", "http://[::1]:8080"]) {
    let shown = "";
    const registerService = async (service: ServiceRow) => void (shown = addressOf(service));
    await registerUrl(registerService as never, "web", url);
    assert.equal(shown, url);
  }
  assert.equal(addressOf({ Address: "https://a.example/x", Port: 443 }), "https://a.example/x");
  assert.equal(addressOf({ Address: "a", Port: 1, Meta: { scheme: "javascript" } }), "a:1");
  assert.equal(addressOf({ Address: "a", Port: 80, Meta: { scheme: "http", base_path: "@b" } }), "http://a/@b");
});

test("the form for a URL says what is wrong", () => {
  for (const [name, url, path, fault] of [
    ["", "https://a", "", /Enter a name/],
    ["a b", "https://a", "", /Enter a name/],
    ["consul", "https://a", "", /belongs to the servers/],
    ["web", "a.example", "", /starts with https/],
    ["web", "javascript:alert(1)", "", /starts with https/],
    ["web", "https://me:pw@a", "", /without a user/],
    ["web", "https://a/?q", "", /without a user/],
    ["web", "https://a:99999", "", /valid URL/],
    ["web", "https://a", "https://a/health", /only the path/],
  ] as const)
    assert.match(urlFault(name, url, path) ?? "", fault);
  assert.equal(urlFault("web-2", "https://a.example:8443/@v2", "health?full"), null);
});

test("weights must add up to 100, and the second of two follows the first", () => {
  assert.deepEqual(withWeight(["90", "10"], 1, "33.33"), ["66.67", "33.33"]);
  assert.deepEqual(withWeight(["90", "10"], 1, ""), ["90", ""]);
  assert.equal(weightsFault(["33.33", "33.33", "33.34"]), null);
  assert.equal(weightsFault(["50", "30", "10.1"]), "The weights add up to 90.1. Add 9.9 to make 100.");
  for (const text of ["", "-1", "101", "1e1", "0.001"]) assert.match(weightsFault(["0", text]) ?? "", /Each weight/);
});

test("only true and false have a switch, and only short plain text names a holder", () => {
  assert.deepEqual(["true", "false\n", "True", "true!", ""].map(flipped), ["false", "true\n", null, null, null]);
  const textOf = (text: string) => holderText({ Key: "k", Value: valueOf(text), Flags: 0, ModifyIndex: 1 });
  assert.deepEqual(["copy 2\n", "a\nb", "x".repeat(81), "token=1"].map(textOf), ["copy 2", "", "", ""]);
});

const START_MS = Date.UTC(2030, 0, 1);
const write = (ms: number, Key: string, Before: object | null = {}, After: object = {}): ChangesRow => ({
  Index: ms,
  Time: new Date(START_MS + ms).toISOString(),
  Kind: "kv",
  Key,
  Before,
  After,
});
const shown = ({ changes }: ReceivedHistory): string[] =>
  linesOf(changes).map(({ change, earlier }) => `${change.name} ${change.text} +${earlier}`);

test("an hour of busy keys leaves one line for each, and every other change", () => {
  const history = new ReceivedHistory();
  history.add(write(0, "config"));
  history.add(write(1, "a", {}, { Session: "s" }));
  for (let at = 1; at <= 36_000; at++) history.add(write(at * 100 - 1, at % 2 ? "a" : "b"));
  assert.deepEqual(shown(history), [
    "a was changed +17999",
    "b was changed +17999",
    "a was locked +0",
    "config was changed +0",
  ]);
  assert.ok(history.rows.length < 20_000);
  assert.equal(history.lastMs("lock", "a"), START_MS + 1);
});

test("a few changes, and changes with long pauses, are not folded", () => {
  const history = new ReceivedHistory();
  for (let at = 0; at < 8; at++) history.add(write(at * 301_000, "slow"));
  for (let at = 0; at < 5; at++) history.add(write(3_000_000 + at, "few"));
  assert.equal(shown(history).length, 13);
});

test("a check that waits for its first result is no failure in the list of changes", () => {
  const check = { Node: "n", CheckID: "c", ServiceID: "w", Type: "http", CreateIndex: 1, ModifyIndex: 1 };
  const fresh = { ...check, Status: "critical", Output: "" };
  const textOf = (Before: object | null, After: object) =>
    changeOf({ ...write(0, "n/c", Before, After), Kind: "check" })?.text;
  assert.equal(textOf(null, fresh), undefined);
  assert.equal(textOf(fresh, { ...check, Status: "passing" }), "passes the check “c”");
  assert.equal(
    textOf({ ...fresh, Output: "500", ModifyIndex: 2 }, { ...check, Status: "passing" }),
    "passes the check “c” again",
  );
});
