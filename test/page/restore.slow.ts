// Deleting and restoring folders in Chromium, beside apps that keep writing: on an agent, and on a Worker.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { bundle, LocalWorker } from "../runtimes/cloudflare/local-worker.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { fillKeys, ROOT_TOKEN, send, startPageAgent } from "./scene.ts";

type Place = { base: string; stop(): Promise<unknown> };

const OFFERS = "[aria-label='Deleted keys']";
let browser: Browser;
const places: Record<string, Place> = {};
before(async () => {
  browser = await launchBrowser();
  places["an agent"] = await startPageAgent();
  places["a Worker"] = await LocalWorker.start({ code: await bundle(), bindings: { PROCONSUL_TOKEN: ROOT_TOKEN } });
});
after(() => Promise.all([browser?.close(), ...Object.values(places).map((place) => place.stop())]));

const keysOf = async (place: Place, folder: string): Promise<string[]> =>
  JSON.parse((await send(place, "GET", `kv/${folder}?keys`)) || "[]");

function onBoth(title: string, run: (place: Place, open: (folder: string) => Promise<Visitor>) => Promise<void>): void {
  for (const where of ["an agent", "a Worker"])
    test(`web UI: ${title}, on ${where}`, () =>
      run(places[where]!, async (folder) => {
        const visitor = await Visitor.open(browser, `${places[where]!.base}/ui/dc1/kv/${folder}`);
        if (where === "a Worker") await visitor.signIn(ROOT_TOKEN);
        return visitor;
      }));
}

onBoth("all of 1,200 deleted keys come back, but those that the history has forgotten", async (place, open) => {
  await fillKeys(place, "big/", 1200);
  await send(place, "DELETE", "kv/big/?recurse");
  await using visitor = await open("big/");
  await visitor.sees(/1,200 keys were deleted at [\d-]+ [\d:]+.* and 1,197 more/, OFFERS);
  await visitor.picture("deleted-keys");
  await visitor.checkAccessibility();
  await visitor.click("button", "Restore 1,200 keys");
  await visitor.sees("Restored 1,200 keys below big/");
  assert.equal((await keysOf(place, "big/")).length, 1200);
  assert.equal(await send(place, "GET", "kv/big/1199?raw"), "value 1199");
  await visitor.sees("No deleted keys were found", OFFERS);

  await send(place, "DELETE", "kv/big/11?recurse");
  await send(place, "DELETE", "history/kv/big/119?recurse");
  await visitor.page.reload();
  await visitor.sees(/111 keys were deleted.*The history has no value for 11 keys/, OFFERS);
  await visitor.click("button", "Restore 100 keys");
  await visitor.sees("The history has no value for 11 keys.", ".notices");
  assert.equal((await keysOf(place, "big/")).length, 1189);
});

onBoth("a deletion is found behind other changes, and a newer key is left alone", async (place, open) => {
  await fillKeys(place, "ten/", 10);
  await send(place, "DELETE", "kv/ten/?recurse");
  await fillKeys(place, "elsewhere/", 450);
  await send(place, "PUT", "kv/ten/3", "the app's");
  await using visitor = await open("ten/");
  await visitor.sees("Restore 9 keys", OFFERS);
  await visitor.page.route(
    /\/txn\b/,
    (route) => send(place, "PUT", "kv/ten/4", "just now").then(() => route.continue()),
    {
      times: 1,
    },
  );
  await visitor.click("button", "Restore 9 keys");
  await visitor.sees(/Restored 8 keys.*Left 1 newer key alone/, ".notices");
  const values = await Promise.all([3, 4, 5].map((key) => send(place, "GET", `kv/ten/${key}?raw`)));
  assert.deepEqual(values, ["the app's", "just now", "value 5"]);
});

onBoth("each deletion in a folder is offered with its time", async (place, open) => {
  await fillKeys(place, "each/", 27);
  await send(place, "DELETE", "kv/each/?recurse");
  await using visitor = await open("each/");
  for (const method of ["PUT", "DELETE"]) for (const key of ["x", "y"]) await send(place, method, `kv/each/${key}`);
  await visitor.sees(/2 keys were deleted at \d.*: x, y\.Restore 2 keys27 keys were deleted at \d/, OFFERS);
  await visitor.click("button", "Restore 27 keys");
  await visitor.sees("Restored 27 keys");
  assert.equal((await keysOf(place, "each/")).length, 27);
  await visitor.sees(/^2 keys were deleted[^R]*Restore 2 keysThe history was searched/, OFFERS);
});

onBoth("a folder that was deleted twice is offered with its later values first", async (place, open) => {
  for (const value of ["old", "new"]) {
    await send(place, "PUT", "kv/twice/key", value);
    await send(place, "DELETE", "kv/twice/?recurse");
  }
  await using visitor = await open("twice/");
  await visitor.sees("Show 1 more deletion", OFFERS);
  assert.equal(await visitor.page.getByRole("button", { name: "Restore" }).count(), 1);
  await visitor.click("button", "Show 1 more deletion");
  await visitor.sees("1 key had newer values afterwards", OFFERS);
  await visitor.click("button", "Restore 1 key");
  await visitor.sees("Restored 1 key");
  assert.equal(await send(place, "GET", "kv/twice/key?raw"), "new");
});

onBoth("a subfolder that was moved is not offered, also if an app wrote it meanwhile", async (place, open) => {
  await fillKeys(place, "top/sub/", 70);
  await send(place, "PUT", "kv/top/stays");
  await using visitor = await open("top/sub/");
  await visitor.click("button", "Move…");
  await visitor.page.getByLabel("New name").fill("moved/");
  await visitor.page.route(
    /\/txn\b/,
    (route) => send(place, "PUT", "kv/top/sub/9", "beat").then(() => route.continue()),
    {
      times: 1,
    },
  );
  await visitor.page.route(/\?keys/, (route) => send(place, "PUT", "kv/top/sub/late").then(() => route.continue()), {
    times: 1,
  });
  await visitor.click("button", "Move folder");
  await visitor.sees(/Moved 70 keys.*1 key stays: top\/sub\/late/, ".notices");
  assert.deepEqual(
    [await keysOf(place, "top/"), await send(place, "GET", "kv/moved/9?raw")],
    [["top/stays", "top/sub/late"], "beat"],
  );
  await visitor.goTo("kv/top/");
  await visitor.sees("No deleted keys were found", OFFERS);
});

onBoth("a folder is deleted despite a heartbeat, and new and newly locked keys stay", async (place, open) => {
  await fillKeys(place, "busy/", 101);
  await using visitor = await open("busy/");
  await visitor.sees("101 keys", ".head");
  await visitor.click("button", "Delete…");
  await visitor.sees("Delete 101 keys", "dialog");
  const { ID } = JSON.parse(await send(place, "PUT", "session/create", { NodeChecks: [] }));
  await send(place, "PUT", `kv/busy/90?acquire=${ID}`, "leader");
  await send(place, "PUT", "kv/busy/new");
  await send(place, "DELETE", "kv/busy/91");
  let beats = 0;
  await visitor.page.route(/\/txn\b/, async (route) => {
    if (route.request().postData()!.includes('"busy/99"')) await send(place, "PUT", "kv/busy/99", `beat ${++beats}`);
    await route.continue();
  });
  await visitor.click("button", "Delete 101 keys");
  await visitor.sees("Deleted 99 keys below busy/");
  await visitor.sees("2 keys stay: busy/90 (locked meanwhile), busy/new (written meanwhile).");
  assert.deepEqual(await keysOf(place, "busy/"), ["busy/90", "busy/new"]);
  await visitor.page.unrouteAll();
  await visitor.click("button", "Undo");
  await visitor.sees("Undone: Deleted 99 keys");
  assert.equal((await keysOf(place, "busy/")).length, 101);
  assert.equal(await send(place, "GET", "kv/busy/99?raw"), `beat ${beats}`);
});

test("web UI: a folder says how far back it has searched, and looks further", async () => {
  const worker = places["a Worker"]!;
  await fillKeys(worker, "old/", 2);
  await send(worker, "DELETE", "kv/old/?recurse");
  await fillKeys(worker, "flood/", 20_100);
  await using visitor = await Visitor.open(browser, `${worker.base}/ui/dc1/kv/old/`);
  await visitor.signIn(ROOT_TOKEN);
  await visitor.sees(/No deleted keys were found in the history, back to \d\d:\d\d\. +Look further/, OFFERS);
  await visitor.click("button", "Look further");
  await visitor.click("button", "Restore 2 keys");
  await visitor.sees("Restored 2 keys");
});
