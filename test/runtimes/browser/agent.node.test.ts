// Client agents in a Chromium page and its service worker. They join a real server, serve the API, and keep their
// identity across restarts.
// Runner: 0.25 cores
import assert from "node:assert/strict";
import { test } from "node:test";
import { WAIT_MS_MAX } from "../../support/eventually.ts";
import { eventually } from "../../support/process.ts";
import { findChromium, page, reporting, visit } from "../../system/client-runtimes/chromium.ts";
import { bundle, startHarness } from "../../system/client-runtimes/harness.ts";

/** All traffic between the agents is encrypted. The page has Web Crypto because it is served from localhost. */
const KEY = "cg8StVXbQJ0gPvMd9o7yrg==";

const browser = await findChromium();

test(
  "a browser agent joins, persists its state in IndexedDB, and also runs in a service worker",
  { skip: browser === null && "there is no Chromium here: apt-get install chromium" },
  async () => {
    const start = `
      import { startBrowserAgent } from "../../../runtimes/browser/index.ts";
      const start = async (nodeName: string) => {
        const { serf } = await (await fetch("/ports")).json();
        return startBrowserAgent({
          nodeName,
          retryJoin: [serf],
          peerUrl: (address, path) => "/peers/" + address + path,
          config: { encrypt: ${JSON.stringify(KEY)} },
        });
      };`;
    const worker = await bundle(`${start}
      const agent = start("worker");
      addEventListener("activate", (event: any) => event.waitUntil((globalThis as any).clients.claim()));
      addEventListener("fetch", (event: any) => {
        if (new URL(event.request.url).pathname.startsWith("/v1/"))
          event.respondWith(agent.then((running) => running.fetch(event.request)));
      });`);
    const script = await bundle(`${start}
      import { fromIdb } from "../../../runtimes/storage/idb.ts";
      import { createClient } from "../../../src/client/client.ts";
      ${reporting}
      const until = async (what: string, holds: () => Promise<boolean>) => {
        for (const end = Date.now() + ${WAIT_MS_MAX}; !(await holds().catch(() => false)); ) {
          if (Date.now() > end) throw new Error("not in time: " + what);
          await new Promise((resolve) => setTimeout(resolve, 100));
        }
      };
      const run = async () => {
        const first = await start("page");
        const consul = createClient({ fetch: (url, init) => first.fetch(new Request(url, init)), storage: fromIdb() });
        await until("it has joined", async () => (await consul.agent.members()).value.length === 2);
        await until("it writes", () => consul.kv.put("from", "page"));
        await consul.agent.registerService({ Name: "in-page", Port: 1, Check: { TTL: "60s", Status: "passing" } });
        const web = consul.discover("in-page", { background: true });
        await until("the service is in the catalog", async () => web.lookup().value.length === 1);
        const id = (await consul.agent.self()).value.Config.NodeID;
        await consul.close();
        await first.stop();
        const second = await start("page");
        const again = createClient({ fetch: (url, init) => second.fetch(new Request(url, init)) });
        const services = Object.keys((await again.agent.services()).value);
        const sameId = (await again.agent.self()).value.Config.NodeID === id;
        await until("it has joined again", async () => (await again.agent.members()).value.length === 2);
        const { serviceWorker } = navigator;
        const claimed = new Promise((resolve) => serviceWorker.addEventListener("controllerchange", resolve));
        await serviceWorker.register("/worker.js", { type: "module" });
        await claimed;
        const ask = async (path: string, init?: RequestInit) => (await fetch("/v1/" + path, init)).json();
        await until("the service worker has joined", async () => (await ask("agent/members")).length === 3);
        const wrote = await ask("kv/from-worker", { method: "PUT", body: "worker" });
        const answered = (await ask("agent/self")).Config.NodeName;
        return { services, sameId, id, wrote, answered };
      };
      run().then(report, (error) => report({ error: String(error) + error.stack }));`);
    const pages = page(script);
    pages["/worker.js"] = { type: "text/javascript", body: worker };
    const harness = await startHarness(pages, { encrypt: KEY });
    pages["/ports"] = {
      type: "application/json",
      body: JSON.stringify({ serf: `127.0.0.1:${harness.agent.ports["serf-lan"]}` }),
    };
    try {
      const report = (await visit(browser as string, harness)) as { id: string };
      assert.deepEqual(report, {
        services: ["in-page"],
        sameId: true,
        id: report.id,
        wrote: true,
        answered: "worker",
      });
      assert.match(report.id, /^[\da-f-]{36}$/);
      assert.equal((await harness.agent.send("GET", "/v1/kv/from?raw")).text, "page");
      assert.equal((await harness.agent.send("GET", "/v1/kv/from-worker?raw")).text, "worker");
      await eventually("the server knows the node and its service", async () => {
        const { Node, Services } = (await harness.agent.send("GET", "/v1/catalog/node/page")).json() ?? {};
        return Node?.ID === report.id && "in-page" in (Services ?? {});
      });
    } finally {
      await harness.close();
    }
  },
);
