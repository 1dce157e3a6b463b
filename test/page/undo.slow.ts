// Editing, Undo and maintenance in Chromium: on an agent, on a Worker, through a change of leader, and on a real Consul.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { consulVersion, Lab } from "../features/migration/consul/lab.ts";
import { bundle, LocalWorker } from "../runtimes/cloudflare/local-worker.ts";
import { eventually } from "../support/eventually.ts";
import { type AgentProcess, childEnvironment, toolCommand } from "../support/process.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { ROOT_TOKEN, send, startPageAgent, startThreeServers } from "./scene.ts";

type Place = { base: string };

let browser: Browser;
let agent: AgentProcess;
before(async () => {
  browser = await launchBrowser();
  agent = await startPageAgent();
});
after(() => Promise.all([browser?.close(), agent?.stop()]));

const open = (path: string): Promise<Visitor> => Visitor.open(browser, `${agent.base}/ui/dc1/${path}`);
const keysOf = async (place: Place, folder: string) =>
  JSON.parse((await send(place, "GET", `kv/${folder}?keys`)) || "[]");
const holds = (place: Place, key: string, value: string) =>
  eventually(`${key} is ${value}`, async () => (await send(place, "GET", `kv/${key}?raw`)) === value);
const undo = (visitor: Visitor, notice: string) =>
  visitor.click(
    "button",
    "Undo",
    visitor.page
      .locator(".notices > div", { hasText: notice, has: visitor.page.getByText("Undo", { exact: true }) })
      .last(),
  );

async function fill(place: Place, folder: string, amount: number): Promise<void> {
  for (let at = 0; at < amount; at++) await send(place, "PUT", `kv/${folder}${at}`, `value ${at}`);
}

async function save(visitor: Visitor, text: string): Promise<void> {
  await visitor.click("button", "Edit");
  await visitor.page.fill("textarea", text);
  await visitor.click("button", "Save 1 line");
  await visitor.sees(text, "pre[role=region]");
}

async function deleteFolder(visitor: Visitor, folder: string, keys: number): Promise<void> {
  await visitor.goTo(`kv/${folder}`);
  await visitor.sees(`${keys} keys`, ".head");
  await visitor.click("button", "Delete…");
  await visitor.click("button", `Delete ${keys} keys`);
}

async function undoesTwice(visitor: Visitor, place: Place, between = async () => {}): Promise<void> {
  await send(place, "PUT", "kv/count", "1");
  await visitor.goTo("kv/count");
  await save(visitor, "2");
  await save(visitor, "3");
  await between();
  for (const value of ["2", "1"]) {
    await undo(visitor, "Saved count");
    await holds(place, "count", value);
    await visitor.page.getByText("Undone: Saved count").waitFor();
  }
}

async function undoesAroundConflict(visitor: Visitor, place: Place): Promise<void> {
  await fill(place, "svc/", 156);
  await deleteFolder(visitor, "svc/", 156);
  await visitor.sees("Deleted 156 keys");
  await send(place, "PUT", "kv/svc/40", "the app's");
  await undo(visitor, "Deleted 156 keys");
  await visitor.sees("svc/40 already exists. 155 of 156 writes are undone.");
  assert.equal((await keysOf(place, "svc/")).length, 156);
  await holds(place, "svc/40", "the app's");
  await send(place, "DELETE", "kv/svc/40");
  await undo(visitor, "Deleted 156 keys");
  await visitor.sees("Undone: Deleted 156 keys");
  await holds(place, "svc/40", "value 40");
}

async function undoesOnlyOwnMaintenance(visitor: Visitor, place: Place, between = async () => {}): Promise<void> {
  await send(place, "PUT", "agent/service/register", { Name: "web", Address: "192.0.2.1", Port: 80 });
  const set = (enable: boolean) => send(place, "PUT", `agent/service/maintenance/web?enable=${enable}&reason=deploy`);
  const isOut = async () => (await send(place, "GET", "health/checks/web")).includes("_service_maintenance");
  const start = async () => {
    await visitor.click("button", "Maintenance…");
    await visitor.page.getByLabel("Reason").fill("deploy");
    await visitor.click("button", "Start maintenance");
    await visitor.sees(/^web is in maintenanceUndo/, ".notices > div");
  };
  await visitor.goTo("services/web");
  await start();
  await between();
  await undo(visitor, "web is in maintenance");
  await visitor.sees("Undone: web is in maintenance");
  assert.equal(await isOut(), false);
  await start();
  await set(false);
  await eventually("it has ended", async () => !(await isOut()));
  await set(true);
  await eventually("the colleague's has begun", isOut);
  await undo(visitor, "web is in maintenance");
  await visitor.sees("Someone else has changed the maintenance of web");
  assert.equal(await isOut(), true);
}

test("web UI: Undo on an agent works twice, around a conflict, and only for one's own maintenance", async () => {
  await using visitor = await open("now");
  for (const task of [undoesTwice, undoesAroundConflict, undoesOnlyOwnMaintenance]) await task(visitor, agent);
});

test("web UI: Undo does the same on a Worker", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(), bindings: { PROCONSUL_TOKEN: ROOT_TOKEN } });
  t.after(() => worker.stop());
  await using visitor = await Visitor.open(browser, worker.base);
  await visitor.signIn(ROOT_TOKEN);
  await visitor.sees("No problems");
  for (const task of [undoesTwice, undoesAroundConflict, undoesOnlyOwnMaintenance]) await task(visitor, worker);
});

test("web UI: Undo works after a change of leader", async (t) => {
  const [leader, watched] = await startThreeServers(t);
  await using visitor = await Visitor.open(browser, `${watched.base}/ui/dc1/now`);
  const killLeader = async () => {
    leader.kill();
    await eventually("a write", () => send(watched, "PUT", "kv/elected", "yes").catch(() => null));
  };
  await undoesOnlyOwnMaintenance(visitor, watched, () =>
    undoesTwice(visitor, watched, killLeader).then(() => visitor.goTo("services/web")),
  );
});

test(
  "web UI: Undo of keys works on a real Consul",
  { skip: !consulVersion() && "no consul on the PATH" },
  async (t) => {
    const lab = new Lab();
    t.after(() => lab.remove());
    const consul = await lab.server("consul", "theirs", { acl: { enabled: false } });
    const [program = "", ...words] = toolCommand("node");
    const ui = spawn(program, [...words, "ui", "-no-browser", `-http-addr=${consul.base}`], {
      env: childEnvironment(),
    });
    t.after(() => ui.kill("SIGKILL"));
    await using visitor = await Visitor.open(browser, `${(await once(ui.stdout, "data"))[0]}`);
    await visitor.sees("consul.service.consul");
    for (const task of [undoesTwice, undoesAroundConflict]) await task(visitor, consul);
    await send(consul, "PUT", "agent/service/register", { Name: "web" });
    await visitor.goTo("services/web");
    await visitor.click("button", "Maintenance…");
    await visitor.sees("consul maint -enable -service=web", "dialog");
  },
);

test("web UI: Undo outlasts lost requests and replies, and keeps a key's TTL", async () => {
  await fill(agent, "lossy/", 99);
  await send(agent, "PUT", "kv/lossy/code?ttl=1h", "1234");
  await using visitor = await open("now");
  const fail = (isSent: boolean) =>
    visitor.page.route(/\/txn\b/, async (route) => {
      if (isSent) await route.fetch();
      await route.abort();
    });
  await deleteFolder(visitor, "lossy/", 100);
  await visitor.sees("Deleted 100 keys");
  for (const isSent of [false, true]) {
    await fail(isSent);
    await undo(visitor, "Deleted 100 keys");
    await visitor.sees("The agent did not answer. Click Undo again.");
    await visitor.click("button", "Dismiss", visitor.page.locator(".notices > .critical"));
    await visitor.page.unrouteAll();
  }
  await undo(visitor, "Deleted 100 keys");
  await visitor.sees("Undone: Deleted 100 keys");
  assert.equal((await keysOf(agent, "lossy/")).length, 100);
  assert.match(await send(agent, "GET", "kv/lossy/code"), /ExpiresAt/);

  await fail(true);
  await visitor.goTo("kv/lossy/code");
  await visitor.click("button", "Delete");
  await visitor.sees("The write may have been made");
  await visitor.page.unrouteAll();
  await undo(visitor, "Not confirmed");
  await holds(agent, "lossy/code", "1234");

  await fail(true);
  await visitor.goTo("kv/lossy/code");
  await visitor.click("button", "Move…");
  await visitor.page.getByLabel("New name").fill("lossy/moved");
  await visitor.click("button", "Move key");
  await visitor.sees("The write may have been made", "dialog");
  await visitor.click("button", "Cancel");
  await visitor.page.unrouteAll();
  await undo(visitor, "Not confirmed: Moved");
  await visitor.sees("Undone: Not confirmed: Moved");
  await holds(agent, "lossy/moved", "");
});

test("web UI: the Undo of a move keeps the copy of a key whose old name is taken", async () => {
  await fill(agent, "from/", 3);
  await using visitor = await open("kv/from/");
  await visitor.click("button", "Move…");
  await visitor.page.getByLabel("New name").fill("to/");
  await visitor.click("button", "Move folder");
  await visitor.sees("Moved 3 keys");
  await send(agent, "PUT", "kv/from/1", "new");
  await undo(visitor, "Moved 3 keys");
  await visitor.sees("from/1 already exists");
  assert.deepEqual([(await keysOf(agent, "from/")).length, await keysOf(agent, "to/")], [3, ["to/1"]]);
});

test("web UI: a folder that anybody has deleted is restored as a whole, beside what was written since", async () => {
  await fill(agent, "gone/", 156);
  await using visitor = await open("now");
  await deleteFolder(visitor, "gone/", 156);
  await visitor.sees("Deleted 156 keys");
  await send(agent, "PUT", "kv/gone/7", "the app's");
  await using colleague = await open("kv/gone/");
  await colleague.click("button", "Restore 155 keys");
  await colleague.sees("Restored 155 keys below gone/");
  await holds(agent, "gone/155", "value 155");
  await holds(agent, "gone/7", "the app's");
  await send(agent, "DELETE", "kv/gone/?recurse");
  await send(agent, "PUT", "kv/gone/lock");
  await send(agent, "DELETE", "kv/gone/lock");
  await colleague.page.reload();
  await colleague.click("button", "Restore 156 keys");
  await holds(agent, "gone/7", "the app's");
});

test("web UI: two saves of a config entry are undone one after the other", async () => {
  const entry = (Protocol: string) => ({ Kind: "service-defaults", Name: "twice", Protocol });
  await send(agent, "PUT", "config", entry("tcp"));
  await using visitor = await open("config/service-defaults/twice");
  for (const protocol of ["http", "grpc"]) {
    await visitor.click("button", "Edit");
    await visitor.page.fill("textarea", JSON.stringify(entry(protocol)));
    await visitor.click("button", /^Save \d/);
    await visitor.sees(protocol, "pre[role=region]");
  }
  for (const protocol of ["http", "tcp"]) {
    await undo(visitor, "Saved service-defaults/twice");
    await visitor.sees(protocol, "pre[role=region]");
  }
});

test("web UI: a draft outlasts a binary value, and changes of neighbouring lines are both kept", async () => {
  await send(agent, "PUT", "kv/draft", "a\nb\nc\nd");
  await using visitor = await open("kv/draft?edit");
  await visitor.page.fill("textarea", "a\nmine\nc\nd");
  await send(agent, "PUT", "kv/draft", "a\nb\ntheirs\nd");
  await visitor.click("button", "Keep both");
  assert.equal(await visitor.page.inputValue("textarea"), "a\nmine\ntheirs\nd");
  await fetch(`${agent.base}/v1/kv/draft`, { method: "PUT", body: new Uint8Array([0xff, 0xfe]) });
  await visitor.sees("stored a binary value while you were editing");
  await visitor.click("button", "Keep my text");
  await visitor.click("button", /^Save \d/);
  await holds(agent, "draft", "a\nmine\ntheirs\nd");
});
