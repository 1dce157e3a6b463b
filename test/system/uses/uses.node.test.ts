// Each of the README's four uses, once. The command, the client and the Worker are those of the built package.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { before, test } from "node:test";
import { promisify } from "node:util";
import { build } from "esbuild";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { codeIn, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";
import { buildIfStale } from "../../support/built.ts";
import { runtimeCommand, startAgentProcess } from "../../support/process.ts";
import { root } from "../../support/suites.ts";
import { section } from "../package/console-examples.ts";

const COMMAND = [...runtimeCommand("node"), join(root, "dist/cli.js")];

before(buildIfStale);

/** Runs the built command against an address. @returns its output */
async function proconsul(address: string, line: string): Promise<string> {
  const env = { ...process.env, CONSUL_HTTP_ADDR: address };
  return (await promisify(execFile)(COMMAND[0]!, [...COMMAND.slice(1), ...line.split(" ")], { env })).stdout;
}

/** Registers a service, finds it, stores a key, and opens the web page. */
async function tour(address: string): Promise<void> {
  await proconsul(address, "services register -name=web -port=8080");
  assert.match(await proconsul(address, "catalog services"), /^web$/m);
  await proconsul(address, "kv put greeting hello");
  assert.equal(await (await fetch(`${address}/v1/kv/greeting?raw`)).text(), "hello");
  assert.match(await (await fetch(`${address}/ui/`)).text(), /page-\w+\.js/);
}

for (const [typed, words] of [
  ["bun run agent", [...runtimeCommand("bun"), "run", "--cwd", root, "agent"]],
  ["deno run -A agent.ts", [...runtimeCommand("deno"), join(root, "agent.ts")]],
] as const)
  test(`\`${typed}\` serves services, keys and the web page`, async (t) => {
    const agent = await startAgentProcess(words, { group: true });
    t.after(() => agent.stop());
    assert.match(agent.log(), new RegExp(`Version: .*\\b${typed.split(" ")[0]}\\)`));
    await tour(agent.base);
  });

test("a datacenter on Workers serves services, keys and the web page", async (t) => {
  const modules = Object.entries(codeIn(join(root, "dist"))).filter(([path]) => path.startsWith("cloudflare"));
  const code = { "index.js": 'export * from "./cloudflare.js"; export { default } from "./cloudflare.js";' };
  const worker = await LocalWorker.start({ code: { ...code, ...Object.fromEntries(modules) } });
  t.after(() => worker.stop());
  await tour(worker.base);
});

test("an edge app finds a service through an agent, and fetches from it", async (t) => {
  const agent = await startAgentProcess(COMMAND);
  t.after(() => agent.stop());
  const api = createServer((request, response) => response.end(`the api got ${request.url}`)).listen(0, "127.0.0.1");
  t.after(() => api.close());
  await once(api, "listening");
  const { port } = api.address() as AddressInfo;
  await proconsul(agent.base, `services register -name=api -address=127.0.0.1 -port=${port}`);

  const [, snippet] = /```js\n([^]*?)```/.exec(section("README.md", "Quick start"))!;
  const contents = snippet.replace("http://127.0.0.1:8500", agent.base);
  // Without the project's tsconfig.json, the package's name leads to dist/, as it does for a user.
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: root },
    absWorkingDir: root,
    tsconfigRaw: {},
    bundle: true,
    format: "esm",
    write: false,
    metafile: true,
    logLevel: "error",
  });
  assert.ok("dist/client.js" in metafile.inputs);
  const app = new Miniflare(
    convertV4MiniflareOptions({
      cf: false,
      modules: true,
      compatibilityDate: "2026-04-01",
      script: outputFiles[0]!.text,
    }),
  );
  t.after(() => app.dispose());
  assert.equal(await (await app.dispatchFetch("http://app/")).text(), "the api got /v1/kv/greeting?raw");
});
