// DNS rebinding with a real browser, and the programs that must not be taken for one.
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { bundle, LocalWorker } from "../runtimes/cloudflare/local-worker.ts";
import { RUNTIMES, startAgent } from "../support/process.ts";
import { runtimeProgram } from "../support/runtime-program.ts";
import { findChromium } from "../system/client-runtimes/chromium.ts";
import { ATTEMPTS, browserAt, GATEWAY, whatPasses } from "./rebound-page.ts";

const run = promisify(execFile);
const browser = (await findChromium()) === null ? null : await browserAt("127.0.0.1");
after(() => browser?.close());
const skip = browser === null && "there is no Chromium here: apt-get install chromium";

for (const runtime of RUNTIMES)
  test(`a page under a foreign name can neither read nor write an agent on ${runtime}`, { skip }, async (t) => {
    const agent = await startAgent({ runtime });
    t.after(() => agent.terminate());
    await agent.send("PUT", "/v1/kv/a", "1");
    assert.deepEqual(await whatPasses(browser!, `http://evil.example:${agent.ports.http}`), []);
    assert.equal((await whatPasses(browser!, `http://web.service.consul:${agent.ports.http}`)).length, ATTEMPTS);
  });

test("a page under a foreign name can neither read nor write a local Worker", { skip }, async (t) => {
  const worker = await LocalWorker.start({ code: await bundle() });
  t.after(() => worker.stop());
  await worker.fetch("/v1/kv/a", { method: "PUT", body: "1" });
  const { port } = new URL(worker.base);
  assert.deepEqual(await whatPasses(browser!, `http://evil.example:${port}`), []);
  assert.equal((await whatPasses(browser!, `http://localhost:${port}`)).length, ATTEMPTS);
});

const NETWORK = `ip link set lo up; ip address add ${GATEWAY}/32 dev lo; ip route add default via ${GATEWAY} dev lo`;
const inNamespace = (line: string): string[] => ["--map-root-user", "--net", "sh", "-ec", `${NETWORK}; ${line}`];
const canUnshare = spawnSync("unshare", inNamespace("true")).status === 0;

test(
  "a page under a public name can neither read nor write through a published port",
  { skip: skip || (!canUnshare && "it needs namespaces") },
  async () => {
    const words = [...inNamespace('exec "$0" "$1"'), process.execPath, join(import.meta.dirname, "rebound-page.ts")];
    const { stdout } = await run("unshare", words, { env: { ...process.env, KUBERNETES_SERVICE_HOST: "" } });
    assert.equal(stdout, `evil.example 0\ndevbox ${ATTEMPTS}\n`);
  },
);

test("curl and the fetch of each runtime may use any name, also for a range", async (t) => {
  const agent = await startAgent();
  // `fetch` cannot set `Host`, so this passes on its other headers under a foreign name.
  const renamer = createServer((asked, reply) => {
    const headers = asked.rawHeaders.map((each, at, all) => (/^host$/i.test(all[at - 1] ?? "") ? "any.example" : each));
    const options = { method: asked.method, headers, agent: false };
    asked.pipe(request(agent.base + asked.url, options, (late) => late.pipe(reply.writeHead(late.statusCode!))));
  });
  t.after(() => Promise.all([renamer.close(), agent.terminate()]));
  await once(renamer.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(renamer.address() as AddressInfo).port}/v1/kv/a`;
  const script = `(async () => {
    for (const init of [{ method: "PUT" }, {}, { headers: { Range: "bytes=0-", "Accept-Language": "de" } }])
      console.log(String((await fetch("${url}", init)).status));
    process.exit(0);
  })()`;
  for (const runtime of RUNTIMES) {
    const { stdout } = await run(runtimeProgram(runtime), [runtime === "deno" ? "eval" : "-e", script]);
    assert.equal(stdout, "200\n200\n200\n", runtime);
  }
  const curl = ["-fsS", "--compressed", "--range", "0-", "-H", "Host: any.example", `${agent.base}/v1/kv/a`];
  assert.match((await run("curl", curl)).stdout, /"Key"/);
});
