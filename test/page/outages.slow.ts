// The web page in Chromium while servers die and return, and on a Worker.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { bundle, LocalWorker } from "../runtimes/cloudflare/local-worker.ts";
import { eventually, startAgent } from "../support/process.ts";
import { agentPorts } from "../support/subprocess.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { ROOT_TOKEN, send, startPageAgent, startThreeServers } from "./scene.ts";

let browser: Browser;
before(async () => void (browser = await launchBrowser()));
after(() => browser?.close());

test("the web page follows a leader change, and reports a missing leader or agent", async (t) => {
  const [leader, watched, third] = await startThreeServers(t);
  const write = (value: string) =>
    eventually("a write", () => send(watched, "PUT", "kv/color", value).catch(() => null));
  await write("blue");
  await using visitor = await Visitor.open(browser, `${watched.base}/ui/dc1/kv/color`);
  await visitor.sees("blue", ".code");

  leader.kill();
  await write("green");
  await visitor.sees("green", ".code");
  await visitor.sees("Edit", ".head");
  third.kill();
  await visitor.sees("No leader since");
  await visitor.sees(/^Copy value$/, ".head .actions");
  watched.kill();
  await visitor.sees(/Disconnected for \d+ /, "header");
  await visitor.sees("green", ".code");

  await watched.stop();
  const returned = await startAgent({ ports: { ...(await agentPorts()), http: watched.ports.http } });
  t.after(() => returned.terminate());
  await write("red");
  await visitor.sees("red", ".code");
  await visitor.sees("Edit", ".head");
});

test("a view that was opened while the agent hung loads once it is back, without a reload", async (t) => {
  const args = ["-server", "-ui", "-bootstrap-expect=1"];
  let agent = await startPageAgent({ role: "client", args });
  t.after(() => agent.stop());
  await eventually("a write", () => send(agent, "PUT", "agent/service/register", { Name: "web" }).then(() => true));
  await using visitor = await Visitor.open(browser, `${agent.base}/ui/dc1/now`);
  await visitor.sees("All 2 instances are passing");
  await visitor.page.evaluate("isSameLoad = true");
  process.kill(agent.pid as number, "SIGSTOP");
  await Promise.all([visitor.page.waitForRequest(/page-\w+\.js/), visitor.click("link", "Cluster")]);
  await visitor.click("link", "Now");
  await agent.kill();
  await visitor.sees(/Disconnected/, "header");
  agent = await startPageAgent({ role: "client", args, after: agent });
  await visitor.sees(/^Live$/, ".live");
  await visitor.click("link", "Cluster");
  await visitor.sees("server-1", "table");
  await visitor.goTo("services/web");
  await visitor.sees(/./, ".strips");
  assert.equal(await visitor.page.evaluate("isSameLoad"), true);
});

test("a view that was opened as three servers lost their quorum loads by itself, and writes work again later", async (t) => {
  const servers = await startThreeServers(t);
  const [leader, watched, third] = servers;
  await eventually("a write", () => send(watched, "PUT", "kv/color", "blue").catch(() => null));
  await send(watched, "PUT", "catalog/register", { Node: "app", Address: "192.0.2.1", Service: { Service: "web" } });
  await using visitor = await Visitor.open(browser, `${watched.base}/ui/dc1/now`);
  await visitor.sees("No problems");
  await visitor.page.evaluate("isSameLoad = true");
  const signal = (name: string, ...some: typeof servers) => some.forEach(({ pid }) => process.kill(pid!, name));
  try {
    signal("SIGSTOP", leader, third);
    await visitor.page.route(/page-\w+\.js/, (route) => route.abort(), { times: 2 });
    await visitor.goTo("kv/color");
    await visitor.sees("No leader since");
    await visitor.sees("blue", ".code");
    await visitor.click("link", "Cluster");
    await visitor.sees("Cluster", "h1");
  } finally {
    signal("SIGCONT", leader, third);
  }
  await visitor.sees(/s1.*s2.*s3|s2.*s1|s3.*s1/, "table");
  await visitor.goTo("kv/color");
  await visitor.click("button", "Delete");
  await visitor.sees("Deleted color");
  assert.equal(await visitor.page.evaluate("isSameLoad"), true);
});

test("the web page offers a reload if the code of a view cannot be fetched", async (t) => {
  const agent = await startPageAgent({ args: ["-ui"] });
  t.after(() => agent.stop());
  // Without a service, the first view would fetch that code for its advice.
  await send(agent, "PUT", "agent/service/register", { Name: "web" });
  await using visitor = await Visitor.open(browser, `${agent.base}/ui/dc1/now`);
  await visitor.sees("No problems");
  await visitor.page.route(/page-\w+\.js/, (route) => route.fulfill({ status: 404 }));
  await visitor.click("link", "Keys");
  await visitor.sees("This part of the web UI did not load");
  await visitor.page.unrouteAll();
  await visitor.click("button", "Reload the page");
  await visitor.sees("There are no keys here");
});

test("a Worker serves the web page without authentication, and the page then asks for the secret", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(), bindings: { PROCONSUL_TOKEN: ROOT_TOKEN } });
  t.after(() => worker.stop());
  await using visitor = await Visitor.open(browser, worker.base);
  await visitor.sees("Sign in", "h1");
  await visitor.signIn(ROOT_TOKEN);
  await visitor.sees(/No problems.*runs in a Durable Object/);
  await visitor.click("link", "Keys");
  await visitor.sees("There are no keys here");
  await send(worker, "PUT", "kv/color", "blue");
  await visitor.click("link", "color");
  await visitor.click("button", "Edit");
  await visitor.page.fill("textarea", "green");
  await visitor.click("button", "Save 1 line");
  await visitor.sees("green", ".code [role=region]");
  await visitor.page.clock.setFixedTime(Date.now() + 60_000);
  await visitor.sees("Asleep until the next change", ".live");
  await send(worker, "PUT", "kv/color", "red");
  await visitor.sees(/^Live$/, ".live");
});

test("a Worker serves, moves or disables the web page as ui_config says", async () => {
  for (const [CONFIG, served] of [
    ['ui_config { content_path = "/ops/" }', ["/", "/ops/dc1/now"]],
    ["ui_config { enabled = false }", []],
    ["ui = false", []],
  ]) {
    const worker = await LocalWorker.start({ code: await bundle(), bindings: { PROCONSUL_TOKEN: ROOT_TOKEN, CONFIG } });
    try {
      for (const path of ["/", "/ops/dc1/now", "/ui/"])
        assert.equal(
          (await (await fetch(worker.base + path)).text()).includes("<title>"),
          served.includes(path),
          `${CONFIG}: ${path}`,
        );
    } finally {
      await worker.stop();
    }
  }
});
