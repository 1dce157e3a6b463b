// One click is one action, in Chromium: however the second click of a nervous hand arrives, and whatever it lands on.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Locator } from "playwright-core";
import type { AgentProcess } from "../support/process.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { fillKeys, send, startPageAgent } from "./scene.ts";

let browser: Browser;
let agent: AgentProcess;
before(async () => void ([browser, agent] = await Promise.all([launchBrowser(), startPageAgent()])));
after(() => Promise.all([browser?.close(), agent?.stop()]));

const open = (path: string): Promise<Visitor> => Visitor.open(browser, `${agent.base}/ui/dc1/${path}`);
const button = ({ page }: Visitor, name: string): Locator => page.getByRole("button", { name, exact: true });

/** The second click comes once the first has had its effect, and hits the control that would do most harm. */
async function clickTwice({ page }: Visitor, first: Locator, effect: () => Promise<unknown>, second: Locator) {
  await first.click();
  await effect();
  await second.hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await page.mouse.move(0, 0);
}

test("web UI: a double click on Undo undoes one write", async () => {
  for (const key of ["a", "b"]) await send(agent, "PUT", `kv/flags/${key}`, "false");
  await using visitor = await open("kv/flags/");
  for (const key of ["a", "b"]) {
    await visitor.page.getByRole("switch", { name: `flags/${key}` }).click();
    await visitor.sees(`Set flags/${key} to true`);
  }
  let writes = 0;
  visitor.page.on("request", (request) => void (writes += +/\/txn\b/.test(request.url())));
  const undo = button(visitor, "Undo").last();
  await clickTwice(visitor, undo, () => visitor.sees("Undone: Set flags/b"), undo);
  await visitor.click("link", "a");
  await visitor.sees("true", ".code");
  assert.equal(writes, 1);
});

test("web UI: a double click on Keep theirs settles one conflict", async () => {
  await send(agent, "PUT", "kv/two", "a\n-\n-\nb");
  await using visitor = await open("kv/two?edit");
  await visitor.page.fill("textarea", "my a\n-\n-\nmy b");
  await send(agent, "PUT", "kv/two", "their a\n-\n-\ntheir b");
  const theirs = button(visitor, "Keep theirs");
  await clickTwice(visitor, theirs.first(), () => theirs.nth(1).waitFor({ state: "detached" }), theirs);
  await visitor.click("button", "Keep mine");
  assert.equal(await visitor.page.inputValue("textarea"), "their a\n-\n-\nmy b");
});

test("web UI: a double click on a key's Delete does not reach its folder, and one on Delete… leaves the dialog open", async () => {
  await fillKeys(agent, "some/", 3);
  await using visitor = await open("kv/some/0");
  await clickTwice(
    visitor,
    button(visitor, "Delete"),
    () => visitor.sees("2 keys", ".head"),
    button(visitor, "Delete…"),
  );
  await visitor.click("link", "1");
  await visitor.sees("value 1", ".code");
  await visitor.goTo("kv/some/");
  await button(visitor, "Delete…").dblclick({ delay: 100 });
  await visitor.click("button", "Delete 2 keys");
  await visitor.sees("Deleted 2 keys");
});

test("web UI: two taps that the browser does not count, and a held Enter, are one click", async () => {
  await using visitor = await open("kv/");
  await visitor.sees("New key…");
  const clicks = await button(visitor, "New key…").evaluate((element) => {
    let count = 0;
    element.addEventListener("click", () => count++);
    for (const clientX of [100, 103])
      element.dispatchEvent(new MouseEvent("click", { bubbles: true, cancelable: true, detail: 1, clientX }));
    return count;
  });
  assert.equal(clicks, 1);
  await visitor.click("button", "Cancel");

  await fillKeys(agent, "held/", 2);
  await visitor.goTo("kv/held/");
  await button(visitor, "Delete…").focus();
  await visitor.page.keyboard.down("Enter");
  await visitor.sees("Delete 2 keys", "dialog");
  await visitor.page.keyboard.down("Enter");
  await visitor.page.keyboard.up("Enter");
  await visitor.click("button", "Delete 2 keys");
});

test("web UI: Discard asks, but only if there is something to lose", async () => {
  await send(agent, "PUT", "kv/kept", "old");
  await using visitor = await open("kv/kept?edit");
  const answers = [false, true];
  visitor.page.on("dialog", (question) => (answers.shift() ? question.accept() : question.dismiss()));
  await visitor.click("button", "Discard");
  await visitor.click("button", "Edit");
  await visitor.page.fill("textarea", "new");
  await visitor.click("button", "Discard");
  assert.deepEqual([await visitor.page.inputValue("textarea"), answers], ["new", [true]]);
  await visitor.click("button", "Discard");
  await visitor.sees("old", "pre[role=region]");
});
