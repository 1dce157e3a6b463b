// The web page for somebody who builds an app: URLs, flags, splits, locks and busy keys, on an agent and on a Worker.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, test, type TestContext } from "node:test";
import type { Browser } from "playwright-core";
import { buildPage } from "../../scripts/page.ts";
import { bundle, LocalWorker } from "../runtimes/cloudflare/local-worker.ts";
import { eventually } from "../support/eventually.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { ROOT_TOKEN, send, startPageAgent } from "./scene.ts";

type Place = { base: string };

const FAR = { Address: "far.example", Port: 443, Meta: { scheme: "https" } };

let browser: Browser;
let url: string;
const app = createServer((request, response) => response.writeHead(request.url === "/v2/health" ? 200 : 500).end());
before(async () => {
  await buildPage();
  browser = await launchBrowser();
  await new Promise<void>((resolve) => app.listen(0, "127.0.0.1", resolve));
  url = `http://127.0.0.1:${(app.address() as AddressInfo).port}/v2`;
});
after(() => Promise.all([browser.close(), app.close()]));

const read = async (place: Place, path: string) => JSON.parse((await send(place, "GET", path)) || "null");

async function addsAndRemovesUrl(visitor: Visitor, place: Place, where: string): Promise<void> {
  const { page } = visitor;
  await visitor.sees("Register a running process");
  await visitor.picture(`${where}-empty`);
  await visitor.checkAccessibility();
  await visitor.click("button", "Add a URL…");
  await page.getByLabel("Service name").fill("pay");
  await page.getByLabel("URL", { exact: true }).fill("javascript:alert(1)");
  await visitor.click("button", "Add URL");
  await visitor.sees("starts with https://", "dialog [role=alert]");
  await visitor.picture(`${where}-add-url`);
  await page.getByLabel("URL", { exact: true }).fill(url);
  await page.getByLabel("Path to check").fill("health");
  await visitor.click("button", "Add URL");
  await visitor.sees(`Added ${url} to pay`);
  const [added, ...others] = await read(place, "catalog/service/pay");
  assert.deepEqual([added.ServiceID, others], [`pay-${url}`.replace(/[:/]+/g, "-"), []]);
  assert.equal(added.Node === "proconsul-urls", where === "agent");
  await visitor.sees("passes the check");
  await visitor.picture(`${where}-now`);

  await page.keyboard.type(`/${url}`);
  await visitor.click("option", new RegExp(url));
  await visitor.sees(url, "td");
  await visitor.sees("100%", ".strips");
  assert.equal((await read(place, "history/availability/pay")).Day.Availability, 1);
  assert.equal(/Serf|DNS name|Intentions/.test(await page.innerText("main")), where === "agent");
  await visitor.picture(`${where}-service`);
  await visitor.click("button", "Add a URL…");
  await page.getByLabel("URL", { exact: true }).fill(url);
  await visitor.click("button", "Add URL");
  await visitor.sees("pay already has this URL", "dialog");
  await visitor.click("button", "Cancel");
  await visitor.click("button", "Remove…");
  await visitor.sees("You cannot undo this", "dialog");
  await visitor.picture(`${where}-remove-url`);
  await visitor.click("button", "Remove URL");
  await visitor.sees("The last instance of pay was removed");
  assert.deepEqual([await read(place, "agent/services"), await read(place, "catalog/service/pay")], [{}, []]);
  await visitor.sees("Not registered", ".head");
  assert.doesNotMatch(await page.innerText("main"), /instance passing|Maintenance…|Remove…/);
  await visitor.picture(`${where}-removed`);
}

async function keepsInstanceWithHeartbeats(visitor: Visitor, place: Place): Promise<void> {
  await send(place, "PUT", "agent/service/register", { Name: "beating", ...FAR, Check: { TTL: "1h" } });
  await visitor.goTo("services/beating");
  await visitor.sees("service:beating");
  await visitor.click("button", "Remove…");
  await visitor.sees("A program sends heartbeats for this instance", "dialog");
  assert.deepEqual(await visitor.page.locator("dialog button").allInnerTexts(), ["Close"]);
  await visitor.click("button", "Close");
}

async function asksForAnotherToken(visitor: Visitor, picture: string): Promise<void> {
  await visitor.sees(/^Sign in.*The token is unknown/, "main");
  await visitor.page.getByLabel("Token").waitFor();
  assert.doesNotMatch(await visitor.page.innerText("body"), /No connection|Disconnected|was removed/);
  await visitor.picture(picture);
}

/** Runs the empty page's two programs as they are copied. Only the package's name and the outside URL are replaced. */
async function runsCopiedCode(t: TestContext, visitor: Visitor, place: Place, variable: string): Promise<void> {
  await visitor.goTo("services");
  const programs = [];
  for (const name of ["Register a URL", "Register a running process"]) {
    await visitor.click("button", "Copy code", visitor.page.getByRole("region", { name }));
    programs.push(await visitor.clipboard());
  }
  const client = new URL("../../src/client/index.ts", import.meta.url).href;
  for (const program of programs) {
    const code = program.replace("proconsul/client", client).replace("https://example.com", `${url}/health`);
    const child = spawn(process.execPath, ["--input-type=module", "-e", code], {
      env: { [variable]: ROOT_TOKEN },
      stdio: "inherit",
    });
    t.after(() => child.kill("SIGKILL"));
  }
  await eventually("both are registered", async () => (await read(place, "catalog/service/web")).length === 2);
}

async function switchesLockedFlag(visitor: Visitor, place: Place, where: string): Promise<void> {
  const { ID } = JSON.parse(await send(place, "PUT", "session/create", { Name: "jobs at 10.0.0.2:8080" }));
  await send(place, "PUT", `kv/jobs/leader?acquire=${ID}`, "copy 2");
  await send(place, "PUT", `kv/flags/dark?flags=7&acquire=${ID}`, "false\n");
  await send(place, "PUT", "kv/flags/beta", "true");
  await send(place, "PUT", "kv/flags/color", "blue");
  await visitor.goTo("locks");
  await visitor.sees(
    where === "agent" ? "jobs at 10.0.0.2:8080 · “copy 2” on server-1" : /^jobs at 10.0.0.2:8080 · “copy 2”$/,
    "td",
  );
  await visitor.picture(`${where}-locks`);
  await visitor.goTo("kv/jobs/leader");
  await visitor.sees("Locked by jobs at 10.0.0.2:8080 · “copy 2”");

  await visitor.goTo("kv/flags/");
  const flag = (checked: boolean) => visitor.page.getByRole("switch", { name: "flags/dark", checked });
  const stored = async () => {
    const [{ Value, Flags, Session, LockIndex }] = await read(place, "kv/flags/dark");
    return [atob(Value), Flags, Session, LockIndex];
  };
  await flag(false).press("Space");
  await flag(true).waitFor();
  assert.deepEqual(await stored(), ["true\n", 7, ID, 1]);
  assert.equal(await visitor.page.getByRole("switch").count(), 2);
  assert.equal(await visitor.page.evaluate("document.activeElement.role"), "switch");
  await visitor.picture(`${where}-flags`);
  await visitor.click("button", "Undo", visitor.page.locator(".notices > div", { hasText: "Set flags/dark" }));
  await flag(false).waitFor();
  assert.deepEqual(await stored(), ["false\n", 7, ID, 1]);
  await visitor.goTo("kv/flags/dark");
  await visitor.sees("Off", "label");
  await visitor.picture(`${where}-flag`);
}

async function editsWeights(visitor: Visitor, place: Place, where: string): Promise<void> {
  const write = (entry: object) => send(place, "PUT", "config", entry);
  await write({ Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } });
  const Splits = [{ Weight: 90 }, { Weight: 10, Service: "canary", RequestHeaders: { Set: { a: "b" } } }];
  await write({ Kind: "service-splitter", Name: "web", Meta: { owner: "me" }, Splits });
  const stored = async () => {
    const entry = await read(place, "config/service-splitter/web");
    return [entry.Splits[0].Weight, entry.Splits[1].Weight, entry.Splits[1].RequestHeaders.Set.a, entry.Meta.owner];
  };
  const save = async (weight: string, meanwhile?: () => Promise<unknown>): Promise<void> => {
    await visitor.click("button", "Edit weights…");
    await visitor.page.getByRole("dialog").getByLabel("canary").fill(weight);
    await meanwhile?.();
    await visitor.click("button", "Save weights");
  };
  await visitor.goTo("services/web");
  await save("33.33", async () => {
    await visitor.picture(`${where}-weights`);
    if (where === "agent") await visitor.checkAccessibility();
  });
  await visitor.sees("66.67%", ".share");
  assert.deepEqual(await stored(), [66.67, 33.33, "b", "me"]);
  await visitor.click("button", "Undo", visitor.page.locator(".notices > div", { hasText: "Saved service-splitter" }));
  await visitor.sees("Undone: Saved");
  assert.deepEqual(await stored(), [90, 10, "b", "me"]);
  await visitor.goTo("config/service-splitter/web");
  const theirs = [{ Weight: 70 }, { ...Splits[1], Weight: 30 }];
  await save("0", () => write({ Kind: "service-splitter", Name: "web", Meta: { owner: "you" }, Splits: theirs }));
  await visitor.sees("was changed by someone else", "dialog");
  assert.deepEqual(await stored(), [70, 30, "b", "you"]);
  const canary = visitor.page.getByRole("dialog").getByLabel("canary");
  assert.equal(await canary.inputValue(), "30");
  await visitor.picture(`${where}-conflict`);
  await canary.fill("10");
  await visitor.click("button", "Save weights");
  await canary.waitFor({ state: "detached" });
  assert.deepEqual(await stored(), [90, 10, "b", "you"]);
}

async function foldsBusyKeys(visitor: Visitor, place: Place, where: string): Promise<void> {
  await send(place, "PUT", "kv/quiet", "1");
  for (let at = 0; at < 1000; at += 50) {
    const set = (_: unknown, step: number) => ({
      KV: { Verb: "set", Key: `hits/${step % 2}`, Value: btoa(`${at + step}`) },
    });
    await send(place, "PUT", "txn", Array.from({ length: 50 }, set));
  }
  await visitor.page.goto(`${place.base}/ui/dc1/now`);
  await visitor.sees("quiet was created", ".change");
  await send(place, "PUT", "kv/hits/0", "1000");
  await visitor.sees("Show 499 earlier changes of hits/0", ".change");
  await visitor.picture(`${where}-busy`);
  await visitor.click("button", "Show 499 earlier changes of hits/0");
  await visitor.sees("+ 998", "dialog");
  await visitor.click("button", "Older");
  await visitor.sees("+ 948", "dialog");
  await visitor.picture(`${where}-unfolded`);
  await visitor.click("button", "Close");
}

test("on an agent, the page manages an app's URLs, flags and splits, as far as the token may", async (t) => {
  const tokens = { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN };
  const agent = await startPageAgent({ config: { acl: { enabled: true, default_policy: "deny", tokens } } });
  t.after(() => agent.stop());
  await using visitor = await Visitor.open(browser, `${agent.base}/ui/dc1/now`);
  await visitor.signIn("wrong");
  await asksForAnotherToken(visitor, "agent-wrong-token");
  await visitor.signIn(ROOT_TOKEN);
  await addsAndRemovesUrl(visitor, agent, "agent");
  await runsCopiedCode(t, visitor, agent, "CONSUL_HTTP_TOKEN");
  for (const task of [switchesLockedFlag, editsWeights, foldsBusyKeys]) await task(visitor, agent, "agent");
  await keepsInstanceWithHeartbeats(visitor, agent);

  await send(agent, "PUT", "catalog/register", {
    Node: "bare",
    Address: "10.0.0.8",
    Service: { Service: "far", ...FAR },
  });
  await visitor.goTo("services/far");
  await visitor.click("button", "Remove…");
  await visitor.click("button", "Remove URL");
  await visitor.sees("The last instance of far was removed");

  const Rules =
    ["service", "node", "key"].map((kind) => `${kind}_prefix "" { policy = "read" }`).join("\n") +
    `\nkey "flags/beta" { policy = "write" }\nservice "own" { policy = "write" }`;
  await send(agent, "PUT", "acl/policy", { Name: "reader", Rules });
  const { AccessorID, SecretID } = JSON.parse(
    await send(agent, "PUT", "acl/token", { Policies: [{ Name: "reader" }] }),
  );
  await using reader = await Visitor.open(browser, `${agent.base}/ui/dc1/now`);
  await reader.signIn(SecretID);
  await reader.goTo("kv/flags/");
  await reader.page.getByRole("switch", { name: "flags/beta" }).waitFor();
  assert.equal(await reader.page.getByRole("switch").count(), 1);
  // With ACLs the page must ask for the agent's node, to know that this agent holds the URL.
  await send(agent, "PUT", "agent/service/register", { Name: "own", ...FAR });
  await reader.goTo("services/own");
  await reader.click("button", "Remove…");
  await reader.click("button", "Remove URL");
  await reader.sees("The last instance of own was removed");
  assert.equal((await read(agent, "agent/services")).own, undefined);
  await reader.goTo("services/web");
  await reader.sees("90%");
  assert.doesNotMatch(await reader.page.innerText("main"), /Add a URL|Remove…|Edit weights/);

  await reader.goTo("kv/flags/beta?edit");
  await reader.page.fill("textarea", "draft");
  await reader.sees("Save 1 line");
  await send(agent, "DELETE", `acl/token/${AccessorID}`);
  await reader.sees("Cannot read flags/beta. The token is unknown");
  await reader.sees("Not updating", "header");
  assert.equal(await reader.page.inputValue("textarea"), "draft");
  assert.doesNotMatch(await reader.page.innerText("main"), /Someone deleted/);
  await reader.page.fill("textarea", "true");
  await asksForAnotherToken(reader, "agent-deleted-token");
});

test("on a Worker, the page does the same, and shows nothing that only machines have", async (t) => {
  const bindings = { PROCONSUL_TOKEN: ROOT_TOKEN, CONFIG: "connect { enabled = true }", DATACENTERS: "dc1,dc2" };
  const worker = await LocalWorker.start({ code: await bundle(), bindings });
  t.after(() => worker.stop());
  await using visitor = await Visitor.open(browser, worker.base);
  await visitor.page.getByLabel("PROCONSUL_TOKEN").waitFor();
  await visitor.picture("worker-sign-in");
  await visitor.signIn(ROOT_TOKEN);
  for (const [path, text] of [
    ["nodes", "This Worker"],
    ["nodes/dc1-object", "the Worker itself"],
    ["locks", "consul.lead"],
    ["cluster", "primary"],
    ["cluster/doctor", "Passed"],
    ["now", "Register a URL"],
  ] as const) {
    await visitor.goTo(path);
    await visitor.sees(text);
    const shown = (await visitor.page.innerText("main")).replaceAll(/address: ".*"/gi, "");
    assert.doesNotMatch(
      shown,
      /127\.0\.0\.1|8300|serf|gossip|ports|Members|DNS|proconsul (agent|services|lock)/i,
      path,
    );
    await visitor.picture(`worker-fresh-${path.replace("/", "-")}`);
  }
  await visitor.goTo("cluster/invitations");
  await visitor.sees(`retry_join = ["${worker.base}"]`);
  await visitor.picture("worker-add-machine");
  for (const name of ["dc2", "dc1"]) {
    await visitor.page.goto(`${worker.base}/ui/${name}/now`);
    await visitor.sees(new RegExp(`No problems.*datacenter: "${name}"`, "s"));
    await visitor.picture(`worker-empty-${name}`);
    assert.doesNotMatch(await visitor.page.innerText("main"), /is passing/, name);
  }
  await addsAndRemovesUrl(visitor, worker, "worker");
  await runsCopiedCode(t, visitor, worker, "PROCONSUL_TOKEN");
  for (const task of [switchesLockedFlag, editsWeights, foldsBusyKeys]) await task(visitor, worker, "worker");
  await keepsInstanceWithHeartbeats(visitor, worker);

  const config = { retry_join: [worker.base], gateway_token: ROOT_TOKEN };
  const machine = await startPageAgent({ node: "app-04", role: "client", config });
  t.after(() => machine.stop());
  await send(machine, "PUT", "agent/service/register", { Name: "far", ...FAR });
  await visitor.goTo("services/far");
  await visitor.sees(/Serf.*DNS names/s);
  await visitor.click("button", "Remove…");
  await visitor.sees(/The agent on app-04 holds this URL.*services deregister -id=far/, "dialog");
  await visitor.picture("worker-attached");
  await visitor.goTo("cluster");
  await visitor.sees(/Attached agents.*app-04/s);
});
