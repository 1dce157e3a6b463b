// Expiring keys on the web page, in Chromium, on an agent and on a Worker.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { bundle, LocalWorker } from "../runtimes/cloudflare/local-worker.ts";
import { eventually } from "../support/eventually.ts";
import type { AgentProcess } from "../support/process.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { ROOT_TOKEN, send, startPageAgent } from "./scene.ts";

type Place = { base: string };

const HOUR_MS = 3_600_000;
/** A deadline that is carried over shifts by the time of the request, and the page's error about the clock. */
const SHIFT_MS = 60_000;

let browser: Browser;
let agent: AgentProcess;
before(async () => {
  browser = await launchBrowser();
  agent = await startPageAgent();
});
after(() => Promise.all([browser?.close(), agent?.stop()]));

const open = (path: string): Promise<Visitor> => Visitor.open(browser, `${agent.base}/ui/dc1/${path}`);
const put = (path: string, body = "x", place: Place = agent) => send(place, "PUT", `kv/${path}`, body);

async function entry(key: string, place: Place = agent) {
  const [found] = JSON.parse((await send(place, "GET", `kv/${key}`)) || "[]");
  return found && { ...found, text: atob(found.Value ?? ""), leftMs: Date.parse(found.ExpiresAt) - Date.now() };
}
const expiresIn = (key: string, ms: number, place: Place = agent) =>
  eventually(`${key} expires in ${ms} ms`, async () => Math.abs((await entry(key, place))?.leftMs - ms) < SHIFT_MS);
const lasts = (key: string, place: Place = agent) =>
  eventually(`${key} is lasting`, async () => Number.isNaN((await entry(key, place))?.leftMs));

async function chooseTtl({ page }: Visitor, ttl: string): Promise<void> {
  await page.getByLabel("Expires").selectOption("ttl");
  await page.getByLabel("TTL", { exact: true }).fill(ttl);
}

/** Waits for the notice, because only its Undo is the newest. */
async function undo(visitor: Visitor, notice: string): Promise<void> {
  await visitor.click("button", "Undo", visitor.page.locator(".notices > div", { hasText: notice }).last());
}

async function setsChangesAndRemovesTtl(visitor: Visitor, place: Place, where: string): Promise<void> {
  const { page } = visitor;
  await visitor.goTo("kv/codes/7f3a?edit");
  await page.fill("textarea", "ada");
  await chooseTtl(visitor, "7d");
  await visitor.sees("This is not a valid TTL: give a duration", "#ttl-help");
  assert.ok(await page.getByRole("button", { name: "Create" }).isDisabled());
  await visitor.picture(`${where}-bad-ttl`);
  await visitor.checkAccessibility();
  await chooseTtl(visitor, "1h");
  await visitor.click("button", "Create");
  await visitor.sees(/expires in (59|60) min/, ".head");
  await visitor.sees("An expiring key has no history");
  await visitor.picture(`${where}-expiring-key`);
  const { ExpiresAt } = await entry("codes/7f3a", place);

  await visitor.click("button", "Edit");
  await page.fill("textarea", "true");
  await visitor.picture(`${where}-keep-ttl`);
  await visitor.click("button", "Save 1 line");
  await page.getByRole("switch").click();
  await visitor.sees("Off", ".holder");
  await undo(visitor, "Set codes/7f3a to false");
  await visitor.sees("On", "label.holder");
  assert.equal((await entry("codes/7f3a", place)).ExpiresAt, ExpiresAt);

  await visitor.click("button", "Edit");
  await chooseTtl(visitor, "2h");
  await visitor.click("button", "Save");
  await visitor.sees(/expires in 1(19|20) min/, ".head");
  await visitor.click("button", "Edit");
  await page.getByLabel("Expires").selectOption("never");
  await visitor.sees("The key will no longer expire.");
  await visitor.click("button", "Save");
  await visitor.sees("true", "pre[role=region]");
  await lasts("codes/7f3a", place);
  await undo(visitor, "Saved");
  await expiresIn("codes/7f3a", 2 * HOUR_MS, place);
}

async function listsWhatExists(visitor: Visitor, place: Place, where: string): Promise<void> {
  const total = async () => JSON.parse(await send(place, "GET", "kv/?keys")).length;
  const counts = async () => visitor.sees(new RegExp(`^Keys\\D*${await total()}$`), "header nav a");
  await put("app/setting", "x", place);
  await visitor.goTo("kv/");
  await visitor.sees("app/", "td");
  await put("app/logins/ada?ttl=168h", "x", place);
  await put("app/setting?ttl=1h", "x", place);
  await visitor.click("link", "app/");
  await visitor.sees("logins/", ".tree");
  await visitor.sees(/setting.*expires in/, "tr");
  await counts();
  await put("app/brief?ttl=170s", "x", place);
  await visitor.sees(/brief.*expires in 1\d\d s/, "tr");
  const shown = await visitor.page.locator("tr", { hasText: "brief" }).innerText();
  await eventually(
    "it counts down",
    async () => (await visitor.page.locator("tr", { hasText: "brief" }).innerText()) !== shown,
  );
  await visitor.picture(`${where}-expiring-list`);
  await visitor.checkAccessibility();
  for (const key of ["brief", "logins/ada"]) await put(`app/${key}?ttl=1s`, "x", place);
  await visitor.sees("1 item in this folder");
  await visitor.goTo("kv/");
  await visitor.sees(/app\/\s*1 key/, "tr");
  await counts();
}

test("web page: a user can set, change and remove a TTL, and editing the value keeps the deadline", async () => {
  await using visitor = await open("now");
  await setsChangesAndRemovesTtl(visitor, agent, "agent");
});

test("web page: lists and counts follow expiring keys, which the journal does not know", async () => {
  await using visitor = await open("now");
  await listsWhatExists(visitor, agent, "agent");
});

test("web page: moving and undoing keep deadlines, even if the browser's clock is a day ahead", async () => {
  await put("mixed/lasting");
  await put("mixed/large?ttl=1h", "x".repeat(500_000));
  await using visitor = await open("now");
  await visitor.page.clock.setSystemTime(Date.now() + 24 * HOUR_MS);
  await visitor.page.goto(`${agent.base}/ui/dc1/kv/mixed/`);
  await visitor.sees(/large.*expires in (5\d|60) min/, "tr");
  await visitor.click("button", "Move…");
  await visitor.page.getByLabel("New name").fill("moved");
  await visitor.click("button", "Move folder");
  await visitor.sees("moved/2 keys", ".head");
  await Promise.all([expiresIn("moved/large", HOUR_MS), lasts("moved/lasting")]);
  await visitor.click("button", "Delete…");
  await visitor.click("button", "Delete 2 keys");
  await undo(visitor, "Deleted 2 keys");
  await Promise.all([expiresIn("moved/large", HOUR_MS), lasts("moved/lasting")]);
});

test("web page: Undo and Restore bring back a lasting key, and an expired one does not return as lasting", async () => {
  await put("setting", "kept");
  await using visitor = await open("kv/setting?edit");
  await chooseTtl(visitor, "1h");
  await visitor.click("button", "Save");
  await visitor.sees(/from before it had a TTL.*Given a TTL at/s);
  await visitor.click("button", /^Restore without a TTL/);
  await lasts("setting");
  await visitor.sees("Same as the current value");
  await visitor.click("button", "Edit");
  await chooseTtl(visitor, "3");
  await visitor.click("button", "Save");
  await visitor.sees("This key expired at");
  await undo(visitor, "Saved");
  await lasts("setting");
  assert.equal((await entry("setting")).text, "kept");

  await put("code?ttl=1h");
  await visitor.goTo("kv/code?edit");
  await visitor.sees("expires in", ".head");
  await visitor.page.fill("textarea", "draft");
  await put("code?ttl=3s");
  await visitor.sees("This key expired while you were editing.");
  await visitor.click("button", "Keep my text");
  await visitor.sees("For the TTL", "#ttl-help");
  assert.ok(await visitor.page.getByRole("button", { name: "Create" }).isDisabled());
  await chooseTtl(visitor, "1h");
  await visitor.click("button", "Create");
  await expiresIn("code", HOUR_MS);
});

test("web page: a refused TTL is explained, and writes nothing", async () => {
  const { ID } = JSON.parse(await send(agent, "PUT", "session/create"));
  await put(`held?acquire=${ID}`);
  const before = await entry("held");
  await using visitor = await open("kv/held?edit");
  await visitor.page.fill("textarea", "new");
  await chooseTtl(visitor, "1h");
  await visitor.click("button", "Save 1 line");
  await visitor.sees(/The key "held" is locked.*Nothing was written\./, "[role=alert]");
  const older =
    "Expiring keys and counters cannot be used until all servers are up and support format version 4, but the server s2 runs an older version: upgrade it";
  for (const [status, body, words] of [
    [400, 'Failed to parse body: json: unknown field "TTL"', /Keys cannot expire here.*Nothing was written\./],
    [503, older, /s2 runs an older version: upgrade it\. Nothing was written\./],
  ] as const) {
    const headers = status === 503 ? { "X-Proconsul-Error": "refused/not-yet-usable" } : {};
    await visitor.page.route("**/v1/txn*", (route) => route.fulfill({ status, body, headers }), { times: 1 });
    await visitor.click("button", "Save 1 line");
    await visitor.sees(words, "[role=alert]");
  }
  assert.deepEqual(await entry("held"), before);
});

test("on a Worker, the page does the same with TTLs, and does not count keys by itself", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(), bindings: { PROCONSUL_TOKEN: ROOT_TOKEN } });
  t.after(() => worker.stop());
  await using visitor = await Visitor.open(browser, worker.base);
  const { page } = visitor;
  await page.clock.install();
  await visitor.signIn(ROOT_TOKEN);
  await setsChangesAndRemovesTtl(visitor, worker, "worker");
  await listsWhatExists(visitor, worker, "worker");
  await visitor.goTo("kv/app/");
  await visitor.sees(/expires in (5\d|60) min/, "tr");
  const counts: string[] = [];
  page.on("request", (request) => request.url().includes("key-counts") && counts.push(request.url()));
  await page.clock.fastForward(HOUR_MS / 2);
  await visitor.goTo("nodes");
  await visitor.sees("This Worker");
  assert.deepEqual(counts, []);
});
