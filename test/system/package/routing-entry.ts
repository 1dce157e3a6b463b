// Runs the canary of docs/traffic.md with the installed package: on each runtime, and in workerd against a datacenter
// on Workers. package.slow.ts calls this, so that they share a build.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { gzipSync } from "node:zlib";
import { bundle, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";
import { eventually } from "../../support/eventually.ts";
import { runtimeCommand, RUNTIMES, startAgentProcess } from "../../support/process.ts";
import { startWorker } from "./app-entries.ts";
import { type BuiltPackage, succeed } from "./built-package.ts";
import { root } from "./console-examples.ts";

const page = readFileSync(join(root, "docs/traffic.md"), "utf8");
const blocks = (kind: string): string[] =>
  [...page.matchAll(new RegExp(`\`\`\`${kind}\n([^]*?)\`\`\``, "g"))].map(([, text]) => text);

/** Starts both versions of the service, and types all the page's commands. */
async function setUp(t: TestContext, dir: string, address: string): Promise<void> {
  let script = `set -e; PATH=$PWD/node_modules/.bin:$PATH\n${blocks("sh").join("")}`;
  for (const version of [1, 2]) {
    const server = createServer((_, response) =>
      response.setHeader("content-encoding", "gzip").end(gzipSync(`v${version}`)),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close().closeAllConnections());
    script = script.replace(`-port 808${version} `, `-port ${(server.address() as AddressInfo).port} `);
  }
  await succeed(["bash", "-c", script], dir, { CONSUL_HTTP_ADDR: address });
  const registered = async () => ((await (await fetch(`${address}/v1/health/service/api`)).json()) as []).length === 2;
  await eventually("both are in the catalog", registered);
}

const APP = `import { Hono } from "hono";
import { createClient } from "proconsul/client/routing";
import { consul, proxy } from "proconsul/hono";
let reads = [], skippedMs = 0;
const counted = (url, init) => (reads.push(url), fetch(url, init));
const clock = { now: () => performance.now() + skippedMs };
export default new Hono()
  .use(consul((env) => createClient({ address: env.ADDRESS, fetch: counted, clock })))
  .get("/reads", (c) => c.json(reads))
  .get("/skip", (c) => c.json((skippedMs += 3_600_000)))
  .all("*", proxy("api", { discover: { freshMs: 600_000, youngMs: 600_000 } }));`;

/** Declares the tests. @param built returns the installed package */
export function routingTests(built: () => BuiltPackage): void {
  test("package: the manual's canary type-checks, and gets its share on each runtime", async (t) => {
    const { dir } = built();
    const agent = await startAgentProcess([...runtimeCommand("node"), join(dir, "node_modules/proconsul/dist/cli.js")]);
    t.after(() => agent.stop());
    await setUp(t, dir, agent.base);
    // Programs mix the imports, so the types and the error classes must be the same.
    const mixed = `import { type Client, NoInstanceError } from "proconsul/client";
      const plain: Client = createClient({ address: "${agent.base}" });
      console.log(await plain.discover("absent").fetch("/").catch((error) => error instanceof NoInstanceError));
      await plain.close();`;
    writeFileSync(join(dir, "canary.ts"), blocks("ts")[0].replace("http://127.0.0.1:8500", agent.base) + mixed);
    const flags = "--ignoreConfig --noEmit --strict --target es2023 --module esnext --moduleResolution bundler";
    await succeed(["tsc", ...flags.split(" "), "canary.ts"], dir);
    for (const runtime of RUNTIMES) {
      const out = await succeed([...runtimeCommand(runtime), "canary.ts"], dir, { NO_COLOR: "1" });
      const [v1, v2] = /^\{\s+v1: (\d+),\s+v2: (\d+),?\s\}\ntrue\n$/.exec(out)?.slice(1).map(Number) ?? [];
      assert.ok(v1 + v2 === 200 && v2 > 0 && v2 < 55, `${runtime}: ${out}`);
    }
  });

  test("package: a Worker obeys the rules of a datacenter on Workers, also after that has stopped", async (t) => {
    const datacenter = await LocalWorker.start({
      code: await bundle(),
      bindings: { CONFIG: "connect { enabled = true }" },
    });
    t.after(() => datacenter.stop());
    await setUp(t, built().dir, datacenter.base);
    const app = await startWorker(APP, built().dir, { ADDRESS: datacenter.base });
    t.after(() => app.dispose());
    const get = async (path: string, headers = {}) =>
      (await app.dispatchFetch(`http://app${path}`, { headers })).text();
    const versions = async (count: number, headers = {}): Promise<string[]> => {
      const all = new Set<string>();
      for (let left = count; left > 0; left -= 20)
        for (const text of await Promise.all(Array.from({ length: 20 }, () => get("/version", headers)))) all.add(text);
      return [...all].sort();
    };
    assert.deepEqual(await versions(200), ["v1", "v2"]);
    assert.deepEqual(await versions(20, { "x-group": "testers" }), ["v2"]);
    // The rules, two subsets and the backup service are read once. There is no dc2, so its two subsets are tried again.
    const reads: string[] = JSON.parse(await get("/reads"));
    const ofDc2 = reads.filter((url) => url.includes("dc=dc2"));
    assert.deepEqual([reads.length - ofDc2.length, new Set(ofDc2).size], [4, 2], reads.join("\n"));
    assert.ok(ofDc2.length < 40, `${ofDc2.length} reads for 220 requests`);

    const Routes = [{ Match: { HTTP: { PathRegex: "/v[a-z]+" } }, Destination: { ServiceSubset: "v2" } }];
    const body = JSON.stringify({ Kind: "service-router", Name: "api", Routes });
    assert.ok((await fetch(`${datacenter.base}/v1/config`, { method: "PUT", body })).ok);
    await get("/skip");
    assert.deepEqual(await versions(20), ["v2"]);
    await datacenter.stop();
    await get("/skip");
    assert.deepEqual(await versions(20), ["v2"]);
  });
}
