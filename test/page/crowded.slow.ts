// Long names and bursts of locks in the web UI, in Chromium.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import type { AgentProcess } from "../support/process.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { send, startPageAgent } from "./scene.ts";

const IDS = ["1x4kq", "8zt2m", "c9w7p", "h5n3d"].map((pod) => `payments-7d9f8b6c5-${pod}`);
const SERVICE = "payments-settlement-reconciliation-worker-canary";
const nodeOf = (at: number): string => `ip-10-142-117-${200 + at}.eu-central-1.compute.internal`;

let browser: Browser;
let agent: AgentProcess;
let session: string;
const put = (path: string, body: string | object = "x") => send(agent, "PUT", path, body);
const open = (path: string, width = 1440): Promise<Visitor> =>
  Visitor.open(browser, `${agent.base}/ui/dc1/${path}`, { viewport: { width, height: 900 } });

before(async () => {
  browser = await launchBrowser();
  agent = await startPageAgent({ node: nodeOf(9) });
  for (const [at, ID] of [...IDS, `${SERVICE}-7d9f8b6c5-1x4kq`].entries())
    await put("catalog/register", {
      Node: nodeOf(at),
      Address: `10.142.117.${200 + at}`,
      Service: { ID, Service: at < IDS.length ? "payments" : SERVICE, Port: 8080 },
      Check: { CheckID: ID, Name: "Ready", ServiceID: ID, Status: at < 3 ? "critical" : "passing", Output: "503" },
    });
  session = JSON.parse(await put("session/create", { Name: IDS[0] })).ID;
  await put(`kv/${SERVICE}/${nodeOf(0)}?acquire=${session}`);
  await put("config", { Kind: "service-defaults", Name: SERVICE });
});
after(() => Promise.all([browser?.close(), agent?.stop()]));

/** The names that are partly hidden, and those that take several lines. It runs in the browser. */
function misfits(selector: string): { cut: string[]; wrapped: string[] } {
  const found = { cut: [], wrapped: [] };
  const texts = document.createTreeWalker(document.querySelector(selector)!, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const { textContent: text, parentElement: parent } = texts.currentNode;
    if (!/payments-|ip-10/.test(text) || parent.closest(".vh, pre") || !parent.checkVisibility()) continue;
    const range = new Range();
    range.selectNode(texts.currentNode);
    let edge = innerWidth;
    for (let box = parent; box; box = box.parentElement)
      if (getComputedStyle(box).overflowX !== "visible") edge = Math.min(edge, box.getBoundingClientRect().right);
    if (range.getBoundingClientRect().right > edge + 1) found.cut.push(text);
    if (range.getClientRects().length > 1) found.wrapped.push(text);
  }
  return found;
}

for (const width of [1440, 390])
  test(`at ${width} pixels, no view cuts a name`, async () => {
    await using visitor = await open("now", width);
    const { page } = visitor;
    const cut: string[] = [];
    const look = async (view: string): Promise<void> => {
      cut.push(...(await page.evaluate(misfits, "body")).cut.map((name) => `${view}: ${name}`));
      const folder = process.env.PAGE_PICTURES;
      if (folder) await page.screenshot({ path: `${folder}/names-${view.replaceAll("/", "-")}-${width}.png` });
    };
    for (const [path, text] of [
      ["now", SERVICE],
      ["services/payments", IDS[3]],
      ["services", SERVICE],
      ["nodes", nodeOf(4)],
      [`nodes/${nodeOf(4)}`, SERVICE],
      [`kv/${SERVICE}/`, nodeOf(0)],
      ["locks", IDS[0]],
      ["config", "service-defaults"],
      ["cluster", nodeOf(9)],
    ]) {
      await visitor.goTo(path);
      await visitor.sees(text, "td");
      await look(path);
    }
    await page.keyboard.press("/");
    await page.getByRole("combobox", { name: "Find" }).fill("payments");
    await visitor.sees(SERVICE, "#results");
    await look("find");
    assert.deepEqual(cut, []);
  });

test("names stay on one line while their row has room, and are copied and announced whole", async () => {
  await using visitor = await open("now");
  const { page } = visitor;
  await visitor.sees(IDS[0], ".problem li");
  assert.deepEqual(await page.evaluate(misfits, ".problem ul"), { cut: [], wrapped: [] });
  await visitor.goTo("services/payments");
  await visitor.sees(IDS[3], "td");
  assert.deepEqual(await page.evaluate(misfits, "table"), { cut: [], wrapped: [] });

  await page.setViewportSize({ width: 390, height: 900 });
  await visitor.goTo("nodes");
  await page
    .getByRole("table")
    .getByRole("link", { name: nodeOf(4), exact: true })
    .selectText();
  await page.keyboard.press("ControlOrMeta+c");
  assert.equal(await visitor.clipboard(), nodeOf(4));
  await visitor.checkAccessibility();
});

test("a long table with wrapped names scrolls to its end without a jump or a gap", async () => {
  for (let at = 100; at < 200; at++) await put(`kv/long/${at}-${SERVICE.repeat(at % 3)}`);
  await using visitor = await open("kv/long/", 390);
  await visitor.sees("101-", "td");
  const tops = await visitor.page.evaluate(async () => {
    const seen: Record<string, number[]> = {};
    for (let last = -1; scrollY > last; scrollBy(0, 500)) {
      last = scrollY;
      for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
      for (const row of document.querySelectorAll<HTMLElement>("tr[data-row]")) {
        const { top } = row.getBoundingClientRect();
        if (top > 0 && top < innerHeight) (seen[row.dataset.row] ??= []).push(top + scrollY);
      }
    }
    return Object.values(seen);
  });
  assert.equal(tops.length, 100);
  assert.deepEqual(
    tops.filter((each) => Math.max(...each) - Math.min(...each) > 1),
    [],
  );
});

test("forty short locks are one row, which the keyboard opens and which stays open", async () => {
  const lock = async (at: number): Promise<void> => {
    for (const verb of ["acquire", "release"]) await put(`kv/locks/orders/${at}?${verb}=${session}`);
  };
  for (let at = 0; at < 40; at++) {
    await lock(at);
    if (at % 10 === 0) await put(`kv/flags/${at}`);
  }
  await using visitor = await open("now");
  const { page } = visitor;
  for (const at of [0, 10, 20, 30]) await visitor.sees(`flags/${at} was created`, ".change");
  assert.equal(await page.locator(".change", { hasText: "locks/orders/" }).count(), 1);
  await page.getByRole("button", { name: "Show 80 changes", expanded: false }).press("Enter");
  await visitor.sees("locks/orders/39 was unlocked");
  await visitor.picture("locks-open");
  await visitor.checkAccessibility();

  await lock(40);
  await put("kv/flags/late");
  await visitor.sees("Hide 82 changes", ":focus");
  await page.locator("#filter").focus();
  await visitor.sees("flags/late was created");
  await visitor.sees("locks/orders/40 was unlocked");
  await visitor.click("button", "Show more");
  await visitor.sees("locks/orders/0 was locked");
  await page.getByRole("button", { name: "Hide 82 changes", expanded: true }).press("Space");
  await page.getByText("locks/orders/40").first().waitFor({ state: "detached" });
});
