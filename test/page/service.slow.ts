// The web page in Chromium: intentions, a service's availability and past, and a key's earlier values.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Locator } from "playwright-core";
import { launchBrowser, Visitor } from "./browser.ts";
import { ROOT_TOKEN, send } from "./scene.ts";
import { HOSTILE, type ServiceScene, startServiceScene } from "./service-scene.ts";

let browser: Browser;
let scene: ServiceScene;

before(async () => {
  [browser, scene] = await Promise.all([launchBrowser(), startServiceScene()]);
});
after(() => Promise.all([browser?.close(), scene?.stop()]));

const put = (path: string, body?: string | object) => send(scene, "PUT", path, body);
const read = (path: string) => send(scene, "GET", path);

async function open(path: string, token = ROOT_TOKEN): Promise<Visitor> {
  const visitor = await Visitor.open(browser, `${scene.base}/ui/dc1/cluster`);
  await visitor.page
    .getByRole("button", { name: /sign in/i })
    .first()
    .waitFor();
  await visitor.signIn(token);
  await visitor.goTo(path);
  return visitor;
}

async function tokenWith(Rules: string): Promise<string> {
  const { ID } = JSON.parse(await put("acl/policy", { Name: crypto.randomUUID(), Rules }));
  return JSON.parse(await put("acl/token", { Policies: [{ ID }] })).SecretID;
}

/** The entry without its indexes, or null. */
async function entryOf(name: string) {
  const text = await read(`config/service-intentions/${name}`);
  if (!text.startsWith("{")) return null;
  const { CreateIndex: _created, ModifyIndex: _modified, Hash: _hash, ...entry } = JSON.parse(text);
  return entry;
}

async function tabTo({ page }: Visitor, target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; !(await target.evaluate((element) => element === document.activeElement)); presses++) {
    assert.ok(presses < 100, "Tab does not reach it");
    await page.keyboard.press("Tab");
  }
}

async function undo(visitor: Visitor, what: string): Promise<void> {
  await visitor.click("button", "Undo", visitor.page.locator(".notices > div", { hasText: what }));
}

const CALLERS = '[aria-label="Who may call web"]';
const CALLED = '[aria-label="Whom web may call"]';

test("web page: intentions are shown, changed and undone, and nothing else in their entry is lost", async () => {
  const stored = await entryOf("web");
  await put("config", { ...stored, Meta: { owner: "shop" } });
  await send(scene, "POST", "connect/intentions", {
    SourceName: HOSTILE,
    DestinationName: "web",
    Action: "deny",
    Description: HOSTILE,
    Meta: { ticket: "7" },
  });
  const original = await entryOf("web");
  await using visitor = await open("services/web/intentions");
  const { page } = visitor;
  await visitor.sees(`${HOSTILE}: denied`, CALLERS);
  await visitor.sees(
    /billing: depends on the request.*1\. Deny requests to paths that start with \/admin.*which denies them/,
    CALLERS,
  );
  await visitor.sees(/monitor: allowed.*The intention from monitor to any service decides/, CALLERS);
  await visitor.sees(/Any other service: denied.*The default policy decides/, CALLERS);
  await visitor.sees("api: allowed", CALLED);
  await visitor.checkAccessibility();

  await visitor.click("button", "Deny calls from cart to web");
  await visitor.sees("cart: denied", CALLERS);
  const denied = structuredClone(original);
  denied.Sources[0].Action = "deny";
  assert.deepEqual(await entryOf("web"), denied);
  await undo(visitor, "Denied calls");
  await visitor.sees("cart: allowed", CALLERS);
  assert.deepEqual(await entryOf("web"), original);

  await page.locator(`${CALLERS} input`).fill("billing");
  await visitor.click("button", "Allow", page.locator(CALLERS));
  await visitor.sees("has HTTP permissions, which this would erase");
  await visitor.click("button", "Check", page.locator(CALLERS));
  await visitor.sees("Not for every request. The intention from billing to web has HTTP permissions");
  await visitor.click("button", "Remove the intention from billing to web");
  await visitor.sees("This also removes its 2 HTTP permissions", "dialog");
  await visitor.click("button", "Remove intention");
  await visitor.sees("No, billing may not call web. No intention matches, so the default policy decides.");
  await undo(visitor, "Removed");
  await visitor.sees("billing: depends on the request", CALLERS);
  assert.deepEqual(new Set((await entryOf("web")).Sources), new Set(original.Sources));

  await put("connect/intentions/exact?source=spy&destination=*", { Action: "deny" });
  await visitor.sees("spy: denied", CALLERS);
  await visitor.click("button", "Allow calls from any service to web");
  await visitor.sees("This also applies to spy,", "dialog");
  await visitor.click("button", "Cancel");

  // The other write lands after the page has read the entry, so only the compare-and-set can catch it.
  const other = () => put("connect/intentions/exact?source=late&destination=web", { Action: "allow" });
  await page.route("**/v1/config?*", (route) => other().then(() => route.continue()), { times: 1 });
  await visitor.click("button", "Deny calls from cart to web");
  await visitor.sees("changed by someone else. Nothing was written.");
  await visitor.sees(/cart: allowed.*late: allowed/, CALLERS);
  await visitor.click("button", "Deny calls from late to web");
  await visitor.sees("late: denied", CALLERS);
  await other();
  await undo(visitor, "Denied calls from late");
  await visitor.sees("The intention from late to web was changed by someone else.");
});

test("web page: intentions by keyboard, from Consul's address, and with tokens that lack rights", async () => {
  await put("config", {
    Kind: "service-intentions",
    Name: "cart",
    Meta: { owner: "shop" },
    Sources: [{ Name: "api", Action: "allow" }],
  });
  const original = await entryOf("cart");
  await using visitor = await open("intentions/create");
  const { page } = visitor;
  const press = async (name: string) => {
    await tabTo(visitor, page.getByRole("button", { name, exact: true }).last());
    await page.keyboard.press("Enter");
  };
  await press("Remove the intention from api to cart");
  await visitor.sees("the metadata and JWT settings of its entry", "dialog");
  await press("Remove intention");
  await visitor.sees("Removed the intention");
  assert.equal(await entryOf("cart"), null);
  await press("Undo");
  await visitor.sees("From api to cart: allowed");
  assert.deepEqual(await entryOf("cart"), original);

  await tabTo(visitor, page.getByLabel("Calling service"));
  await page.keyboard.type("monitor");
  await page.keyboard.press("Tab");
  await page.keyboard.type("api\n");
  await visitor.sees("No, monitor may not call api. The intention from any service to api denies it.");
  await press("Allow");
  await visitor.sees("Yes, monitor may call api. The intention from monitor to api allows it.");
  await visitor.checkAccessibility();

  await using reader = await open(
    "services/web",
    await tokenWith('service "web" { policy = "write" }\nnode_prefix "" { policy = "read" }'),
  );
  await reader.sees("Any other service: denied", CALLERS);
  await reader.page.locator(`${CALLED} input`).fill("api");
  await reader.page.keyboard.press("Enter");
  await reader.sees(/The web UI could not check this\. Permission denied/, CALLED);
  assert.equal(await reader.page.getByRole("button", { name: /^(Allow|Deny|Remove)/ }).count(), 0);
  const rules = 'service_prefix "" { policy = "read" intentions = "deny" }\nnode_prefix "" { policy = "read" }';
  await using outsider = await open("services/web", await tokenWith(rules));
  await outsider.sees("not allowed to read the intentions of web");
});

test("web page: a strip shows availability, and leads to the past by pointer and by keyboard", async () => {
  await using visitor = await open("services/web");
  const { page } = visitor;
  // Half an hour of 24, and of the 104 known hours outside maintenance.
  await visitor.sees(/Last day\s*97\.91% available\s*Last week\s*99\.51% available over 4 days 8 h/);
  const day = page.getByRole("slider", { name: "Last day of web" });
  const { width, height } = (await day.boundingBox())!;
  await day.click({ position: { x: width * (18.25 / 24), y: height / 2 } });
  await visitor.sees(/This is the past: web at .*0 of 2 instances were passing/);
  await visitor.sees(`503 db pool exhausted ${HOSTILE}`);
  await visitor.sees("app-21: Disk");
  await visitor.checkAccessibility();
  await visitor.click("link", "web-11");
  await page.reload();
  await visitor.sees("/var is full", "article");
  await visitor.sees(/Availability of web-11\s*Last day\s*97\.91%/);
  assert.deepEqual(await page.locator("main .button").allInnerTexts(), ["Back to now"]);
  await visitor.click("button", "Back to now");
  await visitor.sees("2 of 2 instances passing");

  const week = page.getByRole("slider", { name: "Last week of web" });
  await tabTo(visitor, week);
  await page.keyboard.press("Home");
  await page.keyboard.press("Enter");
  assert.match((await week.getAttribute("aria-valuetext"))!, /: unknown for /);
  assert.doesNotMatch(page.url(), /at=/);
  await page.keyboard.press("PageDown");
  await page.keyboard.press("Enter");
  await visitor.sees("slow: 2.1 s");
  assert.ok(await week.evaluate((element) => element === document.activeElement));
  await page.keyboard.press("Escape");
  await visitor.sees("2 of 2 instances passing");

  await visitor.goTo("services/web?at=2001-01-01T00:00:00Z");
  await visitor.sees("The journal begins at");
  for (const [status, body, text] of [
    [404, "", "keeps no history of availability"],
    [501, "The journal is off", "There is no history of the last day and week. The journal is off."],
  ] as const) {
    await page.route("**/v1/history/availability/**", (route) => route.fulfill({ status, body }));
    await visitor.goTo(`services/s${status}`);
    await visitor.sees(text);
  }

  const token = await tokenWith('service "web" { policy = "read" }\nnode "app-20" { policy = "read" }');
  await using limited = await open("services/web", token);
  await limited.sees(/Last day\s*91\.66% available/);
  await limited.goTo(`services/api?at=${new Date(scene.outageMs).toISOString()}`);
  await limited.sees("not allowed to read api");
});

test("web page: an earlier value of a key comes back, unless it is forgotten or hidden", async () => {
  const flags = "18446744073709551615";
  await put(`kv/app/color?flags=${flags}`, HOSTILE);
  await put("kv/app/color", "x".repeat(70_000));
  await put("kv/app/color", "blue");
  await using visitor = await open("kv/app/color");
  const { page } = visitor;
  const restore = (text: string) => page.locator(".entries li", { hasText: text }).first().getByRole("button");
  await restore(HOSTILE).click();
  await visitor.sees(HOSTILE, ".code");
  assert.match(await read("kv/app/color"), new RegExp(`"Flags": ?${flags}`));
  await visitor.checkAccessibility();
  await undo(visitor, "Restored");
  await visitor.sees("blue", ".code");
  await page.route("**/v1/txn*", (route) => put("kv/app/color", "late").then(() => route.continue()), { times: 1 });
  await restore(HOSTILE).click();
  await visitor.sees("app/color was changed by someone else. Nothing was written.");
  await visitor.sees("late", ".code");
  await restore("too large").click();
  await visitor.sees("xxxx", ".code");
  assert.equal((await read("kv/app/color?raw")).length, 70_000);

  await put("kv/app/gone", "last words");
  await send(scene, "DELETE", "kv/app/gone");
  await using reader = await open("kv/app/gone", await tokenWith('key_prefix "" { policy = "read" }'));
  await reader.sees("your token may not write the key", ".entries");
  assert.doesNotMatch(await reader.page.content(), /last words/);
  assert.equal(await reader.page.locator(".entries button").count(), 0);
  await visitor.goTo("kv/app/gone");
  await tabTo(visitor, restore("last words"));
  await page.keyboard.press("Enter");
  await visitor.sees("last words", ".code");

  await put("kv/app/gone", "new");
  await send(scene, "DELETE", "history/kv/app/gone");
  await visitor.sees("This value was erased from the history");
  assert.equal(await page.locator(".entries button").count(), 0);
  for (const value of ["hunter2", "hunter3"]) await put("kv/app/password", value);
  await visitor.goTo("kv/app/password");
  await visitor.sees("This value is hidden");
  assert.equal(await page.locator(".entries button").count(), 0);
});
