// What a page fetches before its client agent answers. The bundle runs in Node, with a fake IndexedDB.
// Runner: first
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { checkSize } from "../../support/sizes.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const outdir = mkdtempSync(join(tmpdir(), "proconsul-browser-"));
after(() => rmSync(outdir, { recursive: true, force: true }));

const PROGRAM = `
  import "fake-indexeddb/auto";
  import { registerHooks } from "node:module";
  const files = [];
  registerHooks({ load: (url, context, next) => (files.push(url), next(url, context)) });
  const { startBrowserAgent } = await import(process.argv[1]);
  const agent = await startBrowserAgent({ nodeName: "page", retryJoin: [], peerUrl: () => "", config: { log_level: "error" } });
  const ask = async (path, init) => (await agent.fetch(new Request("http://localhost/v1/agent/" + path, init))).text();
  await ask("service/register", { method: "PUT", body: '{"Name":"web"}' });
  const answers = [await ask("services")];
  const atStart = [...files];
  answers.push(await ask("services?filter=ID+matches+w.b"), await ask("services?filter=ID+matches+x"), await ask("self"));
  console.log(JSON.stringify({ atStart, answers }));
  process.exit();`;

test("a browser agent fits its size limit until its first answer, and loads the rest on demand", async (t) => {
  const entryPoints = [join(root, "runtimes/browser/index.ts")];
  await build({
    entryPoints,
    outdir,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    splitting: true,
    minify: true,
    format: "esm",
  });
  const words = ["--input-type=module", "-e", PROGRAM, pathToFileURL(join(outdir, "index.mjs")).href];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: root });
  const { atStart, answers } = JSON.parse(stdout) as { atStart: string[]; answers: string[] };
  const [all, matching, none, self] = answers.map((text) => JSON.parse(text));
  assert.deepEqual([Object.keys(all), matching, none, self.Config.NodeName], [["web"], all, {}, "page"]);
  // Each file is a request of its own, so each is compressed alone.
  const bytes = atStart.reduce((sum, url) => sum + gzipSync(readFileSync(new URL(url)), { level: 9 }).length, 0);
  assert.ok(bytes > 100 * 1024, `${bytes} bytes`);
  checkSize(t, "browser agent, gzipped bytes", bytes);
});
