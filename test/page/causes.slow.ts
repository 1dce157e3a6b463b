// What the web UI says in Chromium when something is hidden, stopped on purpose, new, or older than its list of changes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, test, type TestContext } from "node:test";
import type { Browser } from "playwright-core";
import { eventually } from "../support/eventually.ts";
import { ACL } from "./access-scene.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { fillKeys, ROOT_TOKEN, send, startPageAgent } from "./scene.ts";

let browser: Browser;
before(async () => void (browser = await launchBrowser()));
after(() => browser?.close());

async function start(t: TestContext, hasAcls = false) {
  const agent = await startPageAgent(hasAcls ? { config: { acl: ACL }, token: ROOT_TOKEN } : {});
  t.after(() => agent.stop());
  if (hasAcls) await eventually("the management token", () => send(agent, "GET", "acl/token/self").catch(() => null));
  const put = async (path: string, body?: object | string) => JSON.parse((await send(agent, "PUT", path, body)) || "0");
  const newToken = async (Name: string, Rules: string) => {
    await put("acl/policy", { Name, Rules });
    return await put("acl/token", { Policies: [{ Name }] });
  };
  return { agent, put, newToken, open: (path: string) => Visitor.open(browser, `${agent.base}/ui/dc1/${path}`) };
}

test("web UI: a node's services may be hidden from a token that reads only nodes", async (t) => {
  const { put, newToken, open } = await start(t, true);
  await put("catalog/register", { Node: "app", Address: "192.0.2.1", Service: { Service: "web" } });
  await using visitor = await open("nodes");
  await visitor.signIn((await newToken("nodes", 'node_prefix "" { policy = "write" }')).SecretID);
  await visitor.sees("Some services may be hidden", ".head");
  await visitor.click("link", "app");
  await visitor.sees("Your token cannot read any service here.");
  await visitor.sees(/^appSome services may be hidden/, ".head");
  assert.doesNotMatch(await visitor.page.innerText("main"), /No service runs here|0 of 0/);
  await visitor.click("button", "Remove node…");
  await visitor.sees("also removes any instances that your token cannot read", "dialog");
  await visitor.goTo("now");
  await visitor.sees("No known problems", "h1");
});

test("web UI: the draft of a policy is there after its author's token was deleted", async (t) => {
  const { agent, put, newToken, open } = await start(t, true);
  const policy = await put("acl/policy", { Name: "team" });
  for (const [at, path] of ["acls/policies?edit", `acls/policies/${policy.ID}?edit`].entries()) {
    const token = await newToken(`admin-${at}`, 'acl = "write"\nnode_prefix "" { policy = "read" }');
    await using visitor = await open(path);
    await visitor.signIn(token.SecretID);
    const rules = `key_prefix "draft-${at}/" { policy = "read" }`;
    await visitor.page.getByLabel("Name").fill(`drafted-${at}`);
    await visitor.page.getByLabel("Rules").fill(rules);
    await send(agent, "DELETE", `acl/token/${token.AccessorID}`);
    await visitor.sees("Sign in again: your draft will be here");
    assert.equal(await visitor.page.getByLabel("Rules").inputValue(), rules);
    await visitor.signIn("mistyped");
    await visitor.signIn(ROOT_TOKEN);
    await visitor.click("button", /^(Create|Save) policy$/);
    await visitor.sees(`the policy drafted-${at}`, ".notices");
    assert.equal(JSON.parse(await send(agent, "GET", `acl/policy/name/drafted-${at}`)).Rules, rules);
  }
});

test("web UI: maintenance of the only node is warned of, and the headline agrees", async (t) => {
  const { put, open } = await start(t);
  for (const Name of ["web", "db", "cache"]) await put("agent/service/register", { Name });
  await using visitor = await open("nodes/server-1");
  await visitor.sees("4 of 4 instances are passing");
  await visitor.click("button", "Maintenance…");
  await visitor.sees(/No instance of cache, consul.* will then get traffic/, "dialog");
  await visitor.click("button", "Start maintenance");
  await visitor.sees("server-1 is in maintenance", ".notices");
  await visitor.goTo("now");
  await visitor.sees(/^4 services get no traffic.*4 of 4 instances get no traffic/, ".head");
});

test("web UI: a problem shows each failing check of an instance or a node, by name", async (t) => {
  const { put, open } = await start(t);
  const failing = (ServiceID: string, ...names: string[]) =>
    names.map((Name) => ({ CheckID: Name, Name, ServiceID, Status: "critical", Output: `${Name} says no` }));
  const register = (Node: string, Service: string, Checks: object[]) =>
    put("catalog/register", { Node, Address: "192.0.2.1", Service: { Service }, Checks });
  await register("a", "web", failing("web", "HTTP", "Queue"));
  await register("b", "db", failing("", "Disk", "Load"));
  await using visitor = await open("now");
  await visitor.sees("HTTP: HTTP says noQueue: Queue says no", ".problem");
  await visitor.sees("Disk: Disk says noLoad: Load says no", ".problem");
  await register("c", "web", []);
  await visitor.sees(/critical on 1 of 2 instances.*HTTP: HTTP says noQueue: Queue says no/, ".problem");
});

test("web UI: a new URL waits for its first check, and the node of URLs is no machine", async (t) => {
  const { open } = await start(t);
  const { promise: mayAnswer, resolve: answer } = Promise.withResolvers<void>();
  const app = createServer((_, reply) => void mayAnswer.then(() => reply.end("ok"))).listen(0, "127.0.0.1");
  t.after(() => app.close());
  await once(app, "listening");
  await using visitor = await open("services");
  await visitor.page.evaluate(() => {
    const titles = ((globalThis as { titles?: string[] }).titles = [] as string[]);
    new MutationObserver(() => titles.push(document.title)).observe(document.head, { subtree: true, childList: true });
  });
  await visitor.click("button", "Add a URL…");
  await visitor.page.getByLabel("Service name").fill("pay");
  await visitor.page.getByLabel("URL", { exact: true }).fill(`http://127.0.0.1:${(app.address() as AddressInfo).port}`);
  await visitor.click("button", "Add URL");
  await visitor.sees("Added http");
  await visitor.goTo("now");
  await visitor.sees("No known problems1 of 2 instances waits for its first check", ".head");
  await visitor.picture("new-url");
  answer();
  await visitor.sees("All 2 instances are passing");
  assert.doesNotMatch(String(await visitor.page.evaluate("titles")), /problem/);

  await visitor.goTo("nodes");
  await visitor.sees("The URLs that the servers check", "td");
  await visitor.click("link", "proconsul-urls");
  await visitor.click("button", "Remove node…");
  await visitor.sees("This deletes every URL", "dialog");
  assert.doesNotMatch(await visitor.page.innerText("body"), /urls\.invalid|Copy address/);
});

test("web UI: the times of keys and locks outlast 400 other changes, and a removed TTL is no creation", async (t) => {
  const { agent, put, open } = await start(t);
  const { ID } = await put("session/create", { Name: "job" });
  await put(`kv/jobs/lock?acquire=${ID}`, "1");
  await put("kv/jobs/lock", "2");
  await fillKeys(agent, "other/", 450);
  await put("kv/code?ttl=1h", "1");
  await put("txn", [{ KV: { Verb: "set", Key: "code", Value: btoa("1") } }]);
  await using visitor = await open("now");
  await visitor.sees("code had its TTL removed");
  await visitor.sees(/^over \d+ (s|min) ago$/, "td time");
  await visitor.goTo("locks");
  await visitor.sees(/^\d+ (s|min)$/, "table[aria-label=Locks] time");
  await visitor.goTo("kv/jobs/");
  await visitor.sees(/^\d+ (s|min) ago$/, "td time");
  await visitor.click("link", "lock");
  await visitor.sees(/changed \d+ (s|min) ago/, ".head");
  await visitor.sees(/Locked by job.* for \d+ (s|min)/, ".holder");
});
