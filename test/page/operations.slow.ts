// The web page in Chromium: alerts, backups, invitations and the findings of doctor.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { judge } from "../../src/doctor/build-report.ts";
import type { Facts } from "../../src/doctor/facts.ts";
import { gather } from "../../src/doctor/gather-facts.ts";
import { Transport } from "../../src/client/transport.ts";
import { Machine } from "../features/init/machines.ts";
import { bundle, LocalWorker } from "../runtimes/cloudflare/local-worker.ts";
import { WAIT_MS_MAX } from "../support/eventually.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { HOSTILE, type Operations, startOperations, startReceivers } from "./operations-scene.ts";
import { ROOT_TOKEN, send, startPageAgent } from "./scene.ts";

let browser: Browser;
let scene: Operations;
const endings: (() => unknown)[] = [];

before(async () => {
  [browser, scene] = await Promise.all([
    launchBrowser(),
    startOperations({ after: (end) => endings.push(end as never) }),
  ]);
});
after(() => Promise.all([browser?.close(), ...endings.map((end) => end())]));

async function visit(path: string, token = scene.token): Promise<Visitor> {
  const visitor = await Visitor.open(browser, `${scene.base}/ui/dc1/locks`);
  await visitor.signIn(token);
  await visitor.goTo(path);
  return visitor;
}

/** Presses Tab until the control with this text has the focus. */
async function tabTo({ page }: Visitor, text: string): Promise<void> {
  for (let presses = 0; presses < 60; presses++) {
    await page.keyboard.press("Tab");
    const focused = await page.evaluate(() => {
      const element = document.activeElement as HTMLInputElement;
      return element.matches("main *, dialog *") && (element.labels?.[0]?.firstChild ?? element).textContent?.trim();
    });
    if (focused === text) return;
  }
  assert.fail(`Tab never reaches ${text}`);
}

async function press(visitor: Visitor, text: string): Promise<void> {
  await tabTo(visitor, text);
  await visitor.page.keyboard.press("Enter");
}

async function checkLooks(visitor: Visitor): Promise<void> {
  const { page } = visitor;
  await visitor.checkAccessibility();
  // 1181 is the narrowest window in which the top bar is one line.
  for (const width of [390, 1181]) {
    await page.setViewportSize({ width, height: 844 });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
  }
  await page.setViewportSize({ width: 1440, height: 900 });
}

test("invitations: a machine joins with one from the page, and cannot with a revoked one", async (t) => {
  await using visitor = await visit("cluster");
  const { page } = visitor;
  await visitor.click("link", "Invitations");
  await page.getByLabel("How many").fill("2");
  await page.getByLabel("Node name").fill(HOSTILE);
  await visitor.click("button", "Create invitation");
  await visitor.sees(/node name/i, "[role=alert]");
  await checkLooks(visitor);
  await page.getByLabel("Node name").fill("");
  await visitor.click("button", "Create invitation");
  await visitor.click("button", "Copy invitation");
  const invitation = await visitor.clipboard();
  await visitor.sees(invitation, ".once");
  await visitor.sees("proconsul init -join=-", ".once");
  await checkLooks(visitor);
  await visitor.click("button", "Done");
  const kept = await page.evaluate(() =>
    JSON.stringify([location.href, history.state, localStorage, sessionStorage, document.documentElement.outerHTML]),
  );
  assert.ok(!kept.includes(invitation.slice(-20)));

  const joined = await (await Machine.create(t, "app-1")).init(invitation);
  assert.equal(joined.code, 0, joined.err);
  await visitor.sees(/2 client agents1 of 2(59|60) minapp-1/, "tr");
  await visitor.click("button", "Revoke…");
  await visitor.click("button", "Revoke invitation");
  await visitor.sees("There are no invitations");
  assert.match((await (await Machine.create(t, "app-2")).init(invitation)).err, /expired, used up or unknown/);
});

test("invitations: create, copy and revoke one by keyboard alone", async () => {
  await using visitor = await visit("cluster");
  const { keyboard } = visitor.page;
  await visitor.sees("Members");
  await press(visitor, "Invitations");
  await visitor.sees("Create invitation");
  await tabTo(visitor, "Invite");
  await keyboard.press("ArrowDown");
  await visitor.sees("can take over the datacenter");
  await press(visitor, "Create invitation");
  await visitor.sees("Invitation for 1 server");
  await keyboard.press("Enter");
  assert.match(await visitor.clipboard(), /^pci1_/);
  await visitor.sees("Revoke…");
  await press(visitor, "Revoke…");
  await press(visitor, "Revoke invitation");
  await visitor.sees("Revoked the invitation for 1 server");
  assert.deepEqual(await scene.send("GET", "operator/invitations"), []);
  assert.equal(await visitor.page.locator(".once").count(), 0);
});

test("backups: the page shows a proven backup, and then the storage's error", async () => {
  await using visitor = await visit("cluster");
  await visitor.sees("Members");
  await press(visitor, "Backups");
  await visitor.sees(/The last proven backup is \d+ \w+ old.*Last errorNone/);
  await checkLooks(visitor);
  const real = await scene.send("GET", "operator/backup");
  const mend = await scene.breakArchive();
  await visitor.sees(/have not reached the archive.*Archive\d+ s behindLast error\d+ s ago: .*ENOTDIR/).finally(mend);

  // States that take a minute or another setup to reach.
  for (const [status, body, text] of [
    [200, JSON.stringify({ ...real, ProvenAgeMs: null }), "No backup has passed a test restore"],
    [429, JSON.stringify({ ...real, Healthy: false, Reason: HOSTILE }), `Backups are failing${HOSTILE}`],
    [404, "", "It may be Consul"],
    [500, "No cluster leader", "Cannot read the state of backups. No cluster leader"],
  ] as const) {
    await visitor.goTo("cluster");
    await visitor.page.route("**/operator/backup*", (route) => route.fulfill({ status, body }));
    await visitor.goTo("cluster/backups");
    await visitor.sees(text);
  }
});

test("doctor: the page shows the findings that the command prints, in its order", async () => {
  await scene.send("PUT", "agent/token/dns", { Token: await scene.tokenWith('key "a" { policy = "read" }') });
  await scene.server.until("a proven backup", async () => {
    return (await scene.server.api("GET", "operator/backup", scene.token)).json?.ProvenAgeMs > 0;
  });
  const { out } = await scene.server.run(["doctor", "-format=json"], { env: { CONSUL_HTTP_TOKEN: scene.token } });
  const { Findings, Passed } = JSON.parse(out);
  assert.deepEqual([Findings[0].Severity, Findings.at(-1).Severity], ["critical", "warning"]);
  await using visitor = await visit("cluster");
  await visitor.click("link", "Doctor");
  await visitor.sees(Passed.join(", "));
  assert.deepEqual(
    await visitor.page.locator("[aria-label=Findings] article").allTextContents(),
    Findings.map(({ Problem, Check, Remedy, Commands }) => [Problem, Check, Remedy, ...Commands].join("")),
  );
  await checkLooks(visitor);
  const [first, second] = Findings[0].Commands;
  await visitor.click("button", first);
  assert.equal(await visitor.clipboard(), first);
  await press(visitor, second);
  assert.equal(await visitor.clipboard(), second);

  await scene.send("PUT", "agent/token/dns", { Token: scene.token });
  await press(visitor, "Check again");
  await visitor.sees(/Passed.*dns-token/);
});

test("alerts: the page shows each delivery, links to the cause, and warns on the first view", async () => {
  await scene.report(HOSTILE, "critical");
  await scene.server.until("a refused alert", async () => {
    return (await scene.send("GET", "alerts")).Receivers.filter(({ LastError }) => LastError).length === 2;
  });
  await using visitor = await visit("now");
  await visitor.sees("Some alerts did not reach pager and tickets.");
  await visitor.checkAccessibility();
  await visitor.click("link", "See why");
  for (const text of [
    `${HOSTILE} has no healthy instance`,
    "Delivered to ops",
    /Waiting to be delivered to pager, after \d+ attempts?: it answered 503/,
    "Not delivered to tickets, and not tried again: it answered 410",
  ])
    await visitor.sees(text, "[aria-label='Open alerts']");
  scene.receivers.statuses.pager = 200;
  await checkLooks(visitor);
  await visitor.sees("Delivered to pager");
  await visitor.click("link", HOSTILE);
  await visitor.sees(HOSTILE, "h1");
  await visitor.click("link", "Alerts");
  await scene.report(HOSTILE, "passing");
  await visitor.sees("No open alerts.");
});

test("alerts: a test message reaches its receiver, by pointer and by keyboard", async () => {
  await using visitor = await visit("alerts");
  await visitor.sees("Send a test");
  await press(visitor, "Send a test to ops");
  await visitor.sees(/The test message was delivered: ops answered 200 in \d+ ms/);
  await visitor.click("button", "Send a test to tickets");
  await visitor.sees("The test message was not delivered: it answered 410.");
  const tests = scene.receivers.got.filter((each) => each.includes("This is a test"));
  assert.deepEqual(
    tests.map((each) => each.split(" ")[0]),
    ["ops", "tickets"],
  );
});

test("a token without the rights is told what it lacks, and gets no controls", async () => {
  const { ID } = await scene.send("PUT", "operator/invitation", {});
  const token = await scene.tokenWith('key "a" { policy = "read" }');
  await using visitor = await visit("cluster/backups", token);
  await visitor.sees(/not allowed to read the state of backups.*operator = "read"/);
  await visitor.click("link", "Doctor");
  const facts = await gather(new Transport({ address: scene.base, token }), AbortSignal.timeout(WAIT_MS_MAX), String);
  const unchecked = new Set(judge(facts as Facts).Unchecked.map(({ Check }) => Check));
  await visitor.sees(`0 checks passed, and ${unchecked.size} could not be made`);
  await visitor.sees(/not allowed.*operator = "read" agent_prefix/);
  await checkLooks(visitor);
  await visitor.click("link", "Alerts");
  await visitor.sees(/some may be missing here.*not allowed to read the receivers/);
  await visitor.goTo("cluster/invitations");
  await visitor.sees(/not allowed to read invitations.*acl = "read"/);
  await visitor.signIn(await scene.tokenWith('acl = "read" operator = "read"'));
  await visitor.sees(ID);
  await visitor.sees('acl = "write"');
  assert.deepEqual(await visitor.page.locator("main .button").allTextContents(), []);
  await visitor.click("link", "Alerts");
  await visitor.sees("tickets", "[aria-label=Receivers]");
  assert.deepEqual(await visitor.page.locator("main .button").allTextContents(), []);
  await scene.send("DELETE", `operator/invitation/${ID}`);
});

test("a datacenter without `init`, backups or alerts says so, and what to do", async (t) => {
  const dir = await mkdtemp(join(scene.server.dir, "settings-"));
  const agent = await startPageAgent({ args: [`-config-dir=${dir}`] });
  t.after(() => agent.stop());
  await using visitor = await Visitor.open(browser, `${agent.base}/ui/dc1/cluster/invitations`);
  await visitor.sees(/this agent was not set up that way.*-retry-join/);
  await visitor.click("link", "Backups");
  await visitor.sees(/No backups are configured.*proconsul keygen/);
  await visitor.click("link", "Alerts");
  await visitor.sees("Alerts are off");
  // The setting that the page suggests must work.
  const { settings } = await startReceivers(t);
  const example = await visitor.page.locator(".commands button").first().innerText();
  await writeFile(join(dir, "alerts.hcl"), example.replace("<webhook address>", settings.receivers[0].url));
  await send(agent, "PUT", "agent/reload");
  await visitor.sees("ops Slack", "[aria-label=Receivers]");
});

test("on a Worker the reports are read once, so that the object can sleep", async (t) => {
  const CONFIG = JSON.stringify({ alerts: (await startReceivers(t)).settings });
  const worker = await LocalWorker.start({
    code: await bundle(),
    bindings: { PROCONSUL_TOKEN: ROOT_TOKEN, PROCONSUL_WITNESS_TOKEN: "x", CONFIG },
  });
  t.after(() => worker.stop());
  await using visitor = await Visitor.open(browser, `${worker.base}/ui/dc1/locks`);
  const { page } = visitor;
  await page.clock.install();
  await visitor.signIn(ROOT_TOKEN);
  const reads: string[] = [];
  page.on("request", (request) => /v1\/(operator|agent|alerts)/.test(request.url()) && reads.push(request.url()));
  for (const [path, text] of [
    ["alerts", /No open alerts.*tickets/],
    ["cluster", /Datacenters.*primary/],
    ["cluster/invitations", "their agents can attach to it"],
    ["cluster/backups", "Give the Worker a bucket for backups"],
    ["cluster/usage", /Today, against the free plan.*Rows written.*A month on the paid plan: about \$5\.00/],
    ["cluster/doctor", /WITNESS_TOKEN is short.*There is no continuous backup.*Passed/],
  ] as const) {
    reads.length = 0;
    await visitor.goTo(path);
    await visitor.sees(text);
    await page.clock.fastForward(120_000);
    // A request that started earlier is reported earlier.
    await page.evaluate(() => fetch("/ui/"));
    assert.deepEqual(reads, [...new Set(reads)], path);
  }
  await visitor.sees("Checked 2 min ago");
  await visitor.click("button", "Check again");
  await visitor.sees(/Checked \d s ago/);
});
