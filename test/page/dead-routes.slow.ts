// The web page in Chromium: routes that lead nowhere. With PAGE_PICTURES, it takes pictures of them.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { eventually } from "../support/eventually.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { type RoutesScene, splitOf, startRoutesScene } from "./routes-scene.ts";
import { ROOT_TOKEN, send } from "./scene.ts";

const PROBLEMS = '[aria-label="Problems"]';
const Subsets = { v1: { Filter: "Service.Meta.version == v1" }, v2: { Filter: "Service.Meta.version == v2" } };

let browser: Browser;
let scene: RoutesScene;

before(async () => {
  [browser, scene] = await Promise.all([launchBrowser(), startRoutesScene()]);
  await send(scene, "DELETE", "config/service-router/api");
  await scene.put("config", { Kind: "service-resolver", Name: "api", Subsets });
});
after(() => Promise.all([browser?.close(), scene?.stop()]));

async function visit(): Promise<Visitor> {
  const visitor = await Visitor.open(browser, `${scene.base}/ui/`);
  await visitor.signIn(ROOT_TOKEN);
  return visitor;
}

test("web page: a dead canary is one problem, before and after its instance is forgotten", async () => {
  await using visitor = await visit();
  const { page } = visitor;
  await visitor.sees("No problems", "h1");
  await scene.register("api-v2-1", "critical");
  await visitor.sees(/critical on 1 of 3.*subset v2\. 10% of the requests to api fail/, PROBLEMS);
  await visitor.sees("1 problem", "h1");
  await visitor.picture("critical-canary");

  await scene.put("catalog/deregister", { Node: "app-20", ServiceID: "api-v2-1" });
  await visitor.sees(/^api has no instance in the subset v2\s*10% of the requests to api fail\. Register/, PROBLEMS);
  await visitor.sees("1 problem", "h1");
  assert.match(await page.title(), /^▲ 1 problem/);
  await visitor.sees("a route leads nowhere", '[data-row="api"]');
  assert.equal(await page.getAttribute('[data-row="api"] .icon', "aria-label"), "critical");
  await visitor.checkAccessibility();
  await visitor.picture("forgotten-canary");
  await visitor.click("link", "Routes of api");
  await visitor.sees("10% of the requests to api fail", PROBLEMS);
  await visitor.sees("No healthy instance", '[aria-label="Routes"]');
  await visitor.picture("service");
  await visitor.goTo("services?q=status:critical");
  await visitor.sees("a route leads nowhere");
  await visitor.goTo("cluster/doctor");
  await visitor.sees("api has no instance in the subset v2", '[aria-label="Findings"]');
  await visitor.picture("doctor");

  await visitor.goTo("now");
  await scene.put("config", splitOf(0));
  await visitor.sees("No problems", "h1");
});

test("web page: the editor warns of a redirect to nothing, and a peer is not checked", async () => {
  await using visitor = await visit();
  await scene.put("config", { Kind: "service-resolver", Name: "db", Redirect: { Peer: "p" } });
  await visitor.sees("Some routes of db could not be checked");
  await visitor.sees("No known problems", "h1");
  await visitor.goTo("config/service-resolver/old?edit");
  const entry = { Kind: "service-resolver", Name: "old", Redirect: { Service: "nwe" } };
  await visitor.page.fill("textarea", JSON.stringify(entry));
  await visitor.page.keyboard.press("Control+s");
  await visitor.sees("nwe has no instance. All requests to old fail.");
  await visitor.picture("editor");
  await visitor.goTo("services/old");
  await visitor.sees("All requests to old fail", PROBLEMS);
  await visitor.picture("redirect");
});

test("web page: routes are checked without streams too, and an older agent says that they are not", async () => {
  await using visitor = await visit();
  const { page } = visitor;
  await scene.put("config", { Kind: "service-resolver", Name: "typo", Redirect: { Service: "aip" } });
  await page.route("**/v1/watch?*", (route) => route.fulfill({ status: 404 }));
  await page.reload();
  await visitor.sees("All requests to typo fail", PROBLEMS);
  await page.unrouteAll();

  await page.route("**/internal/ui/self*", async (route) => {
    const { ChecksRoutes: _, ...json } = await (await route.fetch()).json();
    await route.fulfill({ json });
  });
  const streams: string[] = [];
  page.on("request", (request) => request.url().includes("/v1/watch?") && streams.push(request.url()));
  await page.reload();
  await visitor.sees("Routes could not be checked.");
  await eventually("a stream", () => streams.length > 0);
  assert.doesNotMatch(streams.join(), /routes/);
});
