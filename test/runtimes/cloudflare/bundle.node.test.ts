// Checks the bundle that `wrangler deploy` uploads: the parts that requests wait for, and that it has no code for other
// runtimes.
// Runner: first
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { childEnvironment } from "../../support/process.ts";
import { checkSize } from "../../support/sizes.ts";
import { codeIn, LocalWorker, type WorkerCode } from "./local-worker.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
/** The limit on an upload: https://developers.cloudflare.com/workers/platform/limits/#worker-size */
const UPLOAD_BYTES_MAX = 64 * 1024 * 1024;
/** Each is measured with its static imports. */
const PARTS = [
  // Every cold start compiles this before it answers, at each of Cloudflare's locations.
  "index",
  // The first request to a sleeping datacenter waits for this.
  "datacenter-object",
  // A checker may start cold for each round of checks, and its start delays them.
  "checker-object",
  // A stale read waits for this when its replica starts cold.
  "replica-object",
  // An election waits for this when the witness starts cold.
  "witness-object",
];

const dir = mkdtempSync(join(tmpdir(), "proconsul-bundle-"));
after(() => rmSync(dir, { recursive: true, force: true }));

test("each part of the Worker fits its size limit, and the whole has no CLI, gossip or Node code", async (t) => {
  const words = ["deploy", "--dry-run", "--outdir", dir];
  // The banner would ask the registry for updates, and leave a cache behind.
  const environment = childEnvironment({ WRANGLER_SEND_METRICS: "false", WRANGLER_HIDE_BANNER: "true", CI: "1" });
  const program = join(root, "node_modules/.bin/wrangler");
  const { stdout: said } = await promisify(execFile)(program, words, { cwd: root, env: environment });
  assert.match(said, /env\.DATACENTER \(DatacenterObject\)/);
  const code = codeIn(dir);
  for (const part of PARTS) {
    const entry = Object.keys(code).find((name) => name.startsWith(part));
    const bytes = gzippedBytes(code, loadedBy(code, entry as string));
    assert.ok(bytes > 1024, `${part}: ${bytes} bytes`);
    checkSize(t, `Worker's ${part}, gzipped bytes`, bytes);
  }
  checkSize(t, "Worker's code for common requests, gzipped bytes", gzippedBytes(code, commonModules(code)));
  assert.ok(Buffer.byteLength(Object.values(code).join("")) <= UPLOAD_BYTES_MAX, "Cloudflare would refuse the upload");
  assert.doesNotMatch(Object.values(code).join("\n"), /from\s*"node:|require\("node:|Usage: |gossip stopped/);
  assert.doesNotMatch(Object.values(code).join("\n"), /The shortest session TTL/, "the texts of settings");
});

test("Worker modules create no Error objects at load time, which would slow the start", async () => {
  const program = `
    let made = 0;
    globalThis.Error = new Proxy(Error, { construct: (...call) => (made++, Reflect.construct(...call)) });
    for (const path of process.argv.slice(1)) await import(path);
    console.log(made);`;
  const modules = Object.keys(codeIn(dir)).map((name) => join(dir, name));
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program, ...modules]);
  assert.equal(stdout, "0\n");
});

test("a Worker serves common requests without loading its lazy modules", async () => {
  const all = codeIn(dir);
  const kept = commonModules(all);
  const worker = await LocalWorker.start({ code: Object.fromEntries([...kept].map((name) => [name, all[name]!])) });
  after(() => worker.stop());
  const service = { Name: "web", Port: 80, Check: { TTL: "1m", Status: "passing" } };
  for (const [path, body] of Object.entries({ "kv/a": "1", "agent/service/register": service, "session/create": {} }))
    assert.equal((await worker.put(`/v1/${path}`, body)).status, 200, path);
  for (const path of [
    "/v1/kv/a",
    "/v1/health/service/web?filter=Service.Port==80",
    "/dns-query?name=web.service.consul",
  ])
    assert.equal((await worker.fetch(path)).status, 200, path);
  for (const path of [
    "/v1/agent/self",
    "/v1/agent/services?filter=ID+matches+w",
    "/v1/catalog/nodes?filter=Node+matches+x",
  ]) {
    const reply = await worker.fetch(path);
    assert.equal(reply.status, 500, path);
    assert.match(await reply.text(), /could not be loaded/, path);
  }
});

test("a Durable Object loads RE2 and the OpenAPI document when they are first needed", async () => {
  const worker = await LocalWorker.start({ code: codeIn(dir) });
  after(() => worker.stop());
  const Template = { Type: "name_prefix_match", Regexp: "^any-(.*)$" };
  const query = JSON.stringify({ Name: "any-", Template, Service: { Service: "${match(1)}" } });
  assert.equal((await worker.fetch("/v1/query", { method: "POST", body: query })).status, 200);
  assert.equal((await worker.json<{ Service: string }>("/v1/query/any-web/execute")).Service, "web");
  const document = JSON.parse(readFileSync(join(root, "src/http/openapi.json"), "utf8"));
  assert.equal(await worker.text("/v1/openapi.json"), JSON.stringify(document));
});

test("the Wrangler settings let fetch reach other Workers and bypass Cloudflare's cache", () => {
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

/** The modules that common requests need. */
function commonModules(code: WorkerCode): Set<string> {
  const entries = Object.keys(code).filter((name) => /^(?:index|datacenter-object|agent-settings|server)\b/.test(name));
  return new Set(entries.flatMap((name) => [...loadedBy(code, name)]));
}

const gzippedBytes = (code: WorkerCode, names: Iterable<string>): number =>
  gzipSync(Array.from(names, (name) => code[name]).join("\n"), { level: 9 }).length;
