// Checks the bundle that `wrangler deploy` uploads: its size, the part that every request loads, and that it has no
// code for other runtimes.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { childEnvironment } from "../../system/conformance/agent-process.ts";
import { codeIn, type WorkerCode } from "./local-worker.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
/** Size limits in gzipped KiB, including static imports. They only go down. */
const KIB_MAX = {
  // An app with a datacenter inside keeps four fifths of the 3 MB that Cloudflare's free plan allows.
  whole: 590,
  // Every cold start compiles this before it answers, at each of Cloudflare's locations.
  index: 9,
  // A checker may start cold for each round of checks, and its start delays them.
  "checker-object": 12,
  // A stale read waits for this when its replica starts cold.
  "replica-object": 84,
  // An election waits for this when the witness starts cold.
  "witness-object": 46,
};

const dir = mkdtempSync(join(tmpdir(), "proconsul-bundle-"));
after(() => rmSync(dir, { recursive: true, force: true }));

test("the Worker bundle fits its size limit, and has no CLI, gossip or Node code", async (t) => {
  const words = ["deploy", "--dry-run", "--outdir", dir];
  const environment = childEnvironment({ WRANGLER_SEND_METRICS: "false", CI: "1" });
  const program = join(root, "node_modules/.bin/wrangler");
  const { stdout: said } = await promisify(execFile)(program, words, { cwd: root, env: environment });
  assert.match(said, /env\.DATACENTER \(DatacenterObject\)/);
  const code = codeIn(dir);
  for (const [part, most] of Object.entries(KIB_MAX)) {
    const entry = Object.keys(code).find((name) => name.startsWith(part));
    const kib = kibOf(code, part === "whole" ? Object.keys(code) : loadedBy(code, entry as string));
    t.diagnostic(`${part}: ${kib.toFixed(1)} KiB gzip`);
    assert.ok(kib > 1 && kib <= most, `${part}: ${kib} KiB gzip`);
  }
  assert.doesNotMatch(Object.values(code).join("\n"), /from\s*"node:|require\("node:|Usage: |gossip stopped/);
  // Only the OpenAPI document has the summaries of routes, and nothing has the texts of settings.
  const rest = Object.values(code).filter((text) => !text.includes("operationId:"));
  assert.doesNotMatch(rest.join("\n"), /Lists intentions|Creates a token|The shortest session TTL/);
});

test("no Worker module creates an Error while it loads, since that slows the start", async () => {
  const program = `
    let made = 0;
    globalThis.Error = new Proxy(Error, { construct: (...call) => (made++, Reflect.construct(...call)) });
    for (const path of process.argv.slice(1)) await import(path);
    console.log(made);`;
  const modules = Object.keys(codeIn(dir)).map((name) => join(dir, name));
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program, ...modules]);
  assert.equal(stdout, "0\n");
});

test("the Wrangler settings allow fetches to other Workers and past Cloudflare's cache", () => {
  for (const path of ["wrangler.toml", "examples/worker/wrangler.jsonc"]) {
    const written = readFileSync(join(root, path), "utf8");
    assert.match(written, /^ *"?compatibility_flags(?: =|":) \[[^\]]*"global_fetch_strictly_public"/m, path);
    const date = /^ *"?compatibility_date(?: =|":) "(.*)",?$/m.exec(written)?.[1] ?? "";
    assert.ok(date >= "2024-11-11", `${path}: ${date} has no way past the cache`);
  }
});

/** A module and its transitive static imports. */
function loadedBy(code: WorkerCode, name: string, loaded: Set<string> = new Set()): Set<string> {
  if (loaded.has(name)) return loaded;
  loaded.add(name);
  for (const [, other = ""] of (code[name] as string).matchAll(/(?:from|import)"\.\/([^"]+)"/g))
    loadedBy(code, other, loaded);
  return loaded;
}

const kibOf = (code: WorkerCode, names: Iterable<string>): number =>
  gzipSync(Array.from(names, (name) => code[name]).join("\n"), { level: 9 }).length / 1024;
