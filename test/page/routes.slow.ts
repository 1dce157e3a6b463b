// The web page in Chromium: a service's routes, and the xDS clients that have accepted them.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import type { XdsServiceStatus } from "../../src/types/xds.ts";
import { eventually } from "../support/eventually.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { type RoutesScene, splitOf, startRoutesScene } from "./routes-scene.ts";
import { ROOT_TOKEN, send } from "./scene.ts";
import { HOSTILE } from "./service-scene.ts";

const ROUTES = '[aria-label="Routes"]';
const CLIENTS = '[aria-label="Sidecars and gRPC clients"]';
const STATUS = "**/v1/xds/service/*";
const ODD = `a/b?${HOSTILE}`;

let browser: Browser;
let scene: RoutesScene;
let visitor: Visitor;

before(async () => {
  [browser, scene] = await Promise.all([launchBrowser(), startRoutesScene()]);
  visitor = await Visitor.open(browser, `${scene.base}/ui/`, { viewport: { width: 1440, height: 1400 } });
  await visitor.page.clock.install();
  await visitor.signIn(ROOT_TOKEN);
});
after(async () => {
  try {
    await visitor?.[Symbol.asyncDispose]();
  } finally {
    await Promise.all([browser?.close(), scene?.stop()]);
  }
});

/** Waits until the agent knows these states of api's clients, so that the page's next read has them. */
const reported = (...states: string[]) =>
  eventually(`the states ${states}`, async () => {
    const { Agents }: XdsServiceStatus = JSON.parse(await send(scene, "GET", "xds/service/api"));
    return `${Agents[0]?.Clients.map(({ State }) => State).sort()}` === `${states}`;
  });

/** Opens a view from the start, so that it reads everything again. */
async function reopen(path: string): Promise<void> {
  await visitor.goTo("services");
  await visitor.sees("Services", "h1");
  await visitor.goTo(path);
}

test("web page: routes are shown in order, and follow the health of their targets", async () => {
  const { page } = visitor;
  const asked = page.waitForResponse(STATUS);
  await visitor.goTo("services/plain");
  await asked;
  await visitor.sees("Who may call plain");
  assert.equal(await page.innerText(".routes"), "");

  await visitor.goTo("services/api");
  await visitor.sees(/1\..*The header x-canary must equal “<img.*subset v2.*Times out after 2s\.2\./, ROUTES);
  await visitor.sees(/2\.GET, POST .* \/reports100%reportsNo healthy instance, and no failover takes over/, ROUTES);
  await visitor.sees(/3\.All other requests90%.*v12 healthy instances10%.*v21 healthy instanceFailover/, ROUTES);
  await visitor.sees("None is connected", CLIENTS);
  assert.doesNotMatch(await page.innerText(ROUTES), /taking over/);
  await scene.register("api-v2-1", "critical");
  await visitor.sees(/10%.*v2No healthy instanceFailover to .*v12 healthy instances, taking over now/, ROUTES);

  const Failover = { "*": { Targets: [{ Datacenter: "dc2" }, { Service: ODD }] } };
  await scene.put("config", { Kind: "service-resolver", Name: "reports", Failover });
  await visitor.sees(/No healthy instanceFailover to reports in dc2Cannot count its instances\. No path/, ROUTES);
  assert.equal(await page.getByRole("link", { name: "in dc2" }).getAttribute("href"), "/ui/dc2/services/reports");
  await page.getByRole("link", { name: "in dc2" }).focus();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await visitor.sees(ODD, "h1");
  await scene.put("config", { Kind: "service-resolver", Name: ODD, Redirect: { Service: "plain" } });
  await visitor.sees("All requests100%plain1 healthy instance", ROUTES);
  await visitor.click("link", "Open the entries");
  await visitor.sees("service-resolver", "tbody");
  await send(scene, "DELETE", "config/service-resolver/reports");
});

test("web page: a client is not shown as having the new routes while it has the old ones", async () => {
  const { page } = visitor;
  const good = scene.client("a-good");
  const slow = scene.client("b-slow");
  const picky = scene.client(HOSTILE);
  await reported("accepted", "accepted", "accepted");
  await reopen("services/api");
  await visitor.sees(/(Accepted the routes.*){3}/, CLIENTS);
  await visitor.sees(/^Warning for .* and .*route 2: Destination.PrefixRewrite is ignored/, ".routes .note");
  await visitor.sees(/Warning for .*: No service named "reports" is registered/, ".routes");
  assert.equal(await page.locator(".routes .note").count(), 2);

  const held = Promise.withResolvers<void>();
  await page.route(STATUS, (route) => held.promise.then(() => route.continue()));
  [slow.answer, picky.answer] = ["ignore", "reject"];
  await scene.put("config", splitOf(50));
  await visitor.sees("50%", ROUTES);
  assert.doesNotMatch(await page.innerText(CLIENTS), /Accepted/);
  await reported("accepted", "pending", "rejected");
  held.resolve();
  await visitor.sees(
    /<img.*Rejected the routesroute: unknown matcher <img.*b-slow.*Waiting.*a-good.*Accepted/,
    CLIENTS,
  );
  await page.unrouteAll({ behavior: "wait" });
  await visitor.checkAccessibility();
  good.close();
  await reported("pending", "rejected");
});

test("web page: the status is read only while it is in view, and what is unknown does not look like none", async () => {
  const { page } = visitor;
  let reads = 0;
  let reply: object = { status: 404 };
  await page.route(STATUS, (route) => (reads++, route.fulfill(reply)));
  await reopen("services/api");
  await visitor.sees("Consul does not report", CLIENTS);
  const agent = (Node: string, Status: string, Clients: object[] = []) => ({ Node, Status, Clients, Omitted: 0 });
  const Agents = [agent("app-17", "no-answer")];
  reply = { json: { Agents, Asked: 3, NotAsked: 0 } };
  await page.clock.fastForward(30_000);
  await visitor.sees(/app-17 are unknown, because the agent did not answer/, CLIENTS);
  assert.doesNotMatch(await page.innerText(CLIENTS), /None/);

  await page.setViewportSize({ width: 390, height: 200 });
  // Observers are told in the order of their creation.
  await page.evaluate(() => new Promise((done) => new IntersectionObserver(done).observe(document.body)).then(() => 0));
  const earlier = reads;
  await page.clock.fastForward(30_000);
  await page.evaluate(() => fetch("/ui/").then(() => 0));
  assert.equal(reads, earlier);
  const client = { Service: "api", State: "accepted", Errors: [], Problems: [] };
  const many = Array.from({ length: 12 }, (_, at) => ({ ...client, ID: `${at}`, Name: `proxy-${at}` }));
  reply = { json: { Agents: [agent("app-17", "answered", many)], Asked: 1, NotAsked: 0 } };
  await page.setViewportSize({ width: 1440, height: 1400 });
  await visitor.sees("proxy-9 sidecar of api on app-17Accepted its own configurationShow more", CLIENTS);
  await visitor.click("button", "Show more of 12 clients");
  await visitor.sees("proxy-11", CLIENTS);
  reply = { status: 500, body: "No cluster leader" };
  await page.clock.fastForward(10_000);
  await visitor.sees(/^Sidecars and gRPC clientsCannot read their status\. No cluster leader$/, CLIENTS);
  await page.unrouteAll();
});

test("web page: what a token may not read is not shown as none", async () => {
  const signIn = async (Rules: string): Promise<void> => {
    const { ID } = JSON.parse(await scene.put("acl/policy", { Name: crypto.randomUUID(), Rules }));
    const { SecretID } = JSON.parse(await scene.put("acl/token", { Policies: [{ ID }] }));
    await visitor.page.keyboard.press("?");
    await visitor.signIn(SecretID);
  };
  await signIn('service "api" { policy = "read" }\nnode "app-20" { policy = "read" }');
  await visitor.sees("Your token cannot read everything", CLIENTS);
  assert.doesNotMatch(await visitor.page.innerText(CLIENTS), /None|b-slow/);
  await visitor.sees("reportsYour token cannot read its instances", ROUTES);

  const all = ["service", "node"].map((kind) => `${kind}_prefix "" { policy = "read" }\n`).join("");
  await signIn(`${all}service "plain" { policy = "deny" }`);
  await visitor.sees(/Rejected the routesb-slow.*To see reasons and problems, your token needs agent:read/, CLIENTS);
  await visitor.goTo("services/plain");
  await visitor.sees("Your token is not allowed to read the routes of plain", ROUTES);
});
