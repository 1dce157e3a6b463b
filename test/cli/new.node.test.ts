// Tests `new worker` on real folders, and how it finds its own package. test/system/package runs the projects that it writes.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { unstable_readConfig as readConfig } from "wrangler";
import { nodeCliIo } from "../../runtimes/node/cli/io.ts";
import { ownPackage } from "../../runtimes/node/cli/own-package.ts";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import type { PackageSource } from "../../src/cli/io.ts";
import "../support/environment.ts";
import { temporaryDir } from "../support/eventually.ts";
import { runCli } from "../support/commands.ts";

const folder = temporaryDir();
after(() => folder.remove());
const at = (...path: string[]): string => join(folder.path, ...path);
const read = (...path: string[]): string => readFileSync(at(...path), "utf8");
const dependencyOf = (dir: string): string => JSON.parse(read(dir, "package.json")).dependencies.proconsul;
const URL_OF_GIT = "git+https://git.example/proconsul.git#0123abc";
const DESCRIBED = '{ "name": "proconsul" }';
const io = nodeCliIo([], { version: "1.0.0", revision: "", buildDate: "" }, () => Promise.resolve(1));

function write(files: Record<string, string>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text);
  }
}

async function newWorker(args: string[], source: PackageSource | null = { url: URL_OF_GIT }) {
  let said = "";
  const say = (text: unknown): void => void (said += String(text));
  const code = await runCli({
    ...io,
    args: ["new", "worker", ...args],
    stdout: say,
    stderr: say,
    ownPackage: () => Promise.resolve(source),
  });
  return { code, said };
}

test("`new worker` names the Worker after its folder, which may be a fresh repository", async () => {
  write({ "My Edge_DC!/.git/HEAD": "" });
  const { code, said } = await newWorker([at("My Edge_DC!/")]);
  assert.equal(code, 0, said);
  assert.match(said, /cd -- '.*My Edge_DC!\/'\n/);
  assert.match(read("My Edge_DC!/wrangler.jsonc"), /"name": "my-edge-dc"/);
  assert.equal(JSON.parse(read("My Edge_DC!/package.json")).name, "my-edge-dc-worker");
  assert.equal(dependencyOf("My Edge_DC!"), URL_OF_GIT);
});

test("`new worker` announces the packing before it begins, and says what `npm install` downloads", async () => {
  let out = "";
  let err = "";
  let before = "";
  await runCli({
    ...io,
    args: ["new", "worker", at("announced")],
    stdout: (text) => void (out += String(text)),
    stderr: (text) => void (err += text),
    ownPackage: () => ((before = err), Promise.resolve({ url: URL_OF_GIT })),
  });
  assert.match(before, /^Packing /);
  assert.match(out, /"npm install" downloads about \d+ MB .*Wrangler and workerd/);
});

test("`new worker` writes settings that its own scripts plan and apply", async () => {
  await newWorker([at("settings")]);
  const { scripts } = JSON.parse(read("settings/package.json"));
  for (const [flags, value] of [
    [[], "false"],
    [["-env", "staging"], "true"],
  ]) {
    await using agent = await startTestAgent();
    for (const script of ["plan", "apply"]) {
      assert.ok(read("settings/README.md").includes(`npm run ${script}`));
      const [, command, dir] = scripts[script].split(" ");
      const args = [command, at("settings", dir), ...flags, ...(script === "apply" ? ["-yes"] : [])];
      let said = "";
      const say = (text: unknown): void => void (said += String(text));
      assert.equal(await runCli({ ...io, args, fetch: agent.fetch, stdout: say, stderr: say }), 0, said);
      assert.match(said, /flags\/new-checkout/);
    }
    assert.equal(await (await agent.fetch("/v1/kv/flags/new-checkout?raw")).text(), value);
  }
});

test("the manual's staging environment is a Worker of its own, with the datacenter's object", async () => {
  await newWorker([at("two")]);
  const page = readFileSync(join(import.meta.dirname, "../../docs/plan-apply.md"), "utf8");
  const added = /```jsonc\n([^]*?)```/.exec(page)![1];
  write({ "two/wrangler.jsonc": read("two/wrangler.jsonc").replace("{\n", `{\n${added}`) });
  const config = at("two/wrangler.jsonc");
  const production = readConfig({ config });
  const staging = readConfig({ config, env: "staging" });
  assert.deepEqual([production.name, staging.name], ["two", "two-staging"]);
  const objectsOf = ({ durable_objects, migrations }): unknown => structuredClone([durable_objects, migrations]);
  assert.deepEqual(objectsOf(staging), objectsOf(production));
});

test("`new worker -package` accepts a URL, or an archive that it copies", async () => {
  write({ "given.tgz": "bytes" });
  await newWorker([at("by-url"), "-package", "github:acme/proconsul#v1"], null);
  assert.equal(dependencyOf("by-url"), "github:acme/proconsul#v1");
  await newWorker(["-package", at("given.tgz"), at("deep/by-archive")], null);
  assert.equal(read("deep/by-archive", dependencyOf("deep/by-archive").replace("file:", "")), "bytes");
});

test("`new worker -all-objects` keeps the classes and migrations of a Worker deployed from a clone", async () => {
  await newWorker([at("all"), "-all-objects"]);
  const configOf = (config: string): unknown[] => {
    const { durable_objects: objects, migrations, observability } = readConfig({ config });
    assert.deepEqual([observability?.enabled, observability?.logs?.invocation_logs], [true, false]);
    assert.equal(objects.code_update_strategy?.mode, "immediate");
    return structuredClone([objects, migrations]);
  };
  assert.deepEqual(configOf(at("all/wrangler.jsonc")), configOf(join(import.meta.dirname, "../../wrangler.toml")));
});

test("`new worker` names the package's modules, except where a workspace may install them elsewhere", async () => {
  write({
    "npm/package.json": '\uFEFF{ "workspaces": ["apps/*", "./one/"] }',
    "yarn/package.json": '{ "workspaces": { "packages": ["**"] } }',
    "pnpm/pnpm-workspace.yaml": "packages:\n  - apps/*\n",
    "broken/package.json": "{",
  });
  const named = { alone: true, "npm/apps/dc": false, "npm/one": false, "npm/other": true, "yarn/dc": false };
  for (const [dir, isNamed] of Object.entries({
    ...named,
    "pnpm/apps/dc": false,
    "pnpm/dc": true,
    "broken/dc": true,
  })) {
    assert.equal((await newWorker([at(dir)])).code, 0);
    const config = readConfig({ config: at(dir, "wrangler.jsonc") });
    assert.deepEqual([config.base_dir !== undefined, config.find_additional_modules === true], [isNamed, isNamed], dir);
    for (const file of ["pnpm-workspace.yaml", ".yarnrc.yml", ".npmrc"])
      assert.equal(existsSync(at(dir, file)), isNamed, `${dir}/${file}`);
  }
});

test("`new worker` refuses invalid input before writing anything", async () => {
  write({ "used/notes.txt": "mine" });
  const rows: [string[], RegExp][] = [
    [[at("used")], /used is not empty: it has notes.txt. Name a new or empty folder/],
    [[at("used/notes.txt")], /it is a file. Name a new or empty folder/],
    [[at("used/notes.txt/below")], /not a directory/i],
    [[at("none"), "-name", 'a"b'], /-name must be/],
    [[at("none"), "-package", "^0.2.0"], /not on the npm registry/],
    [[at("none"), "-package", at("missing.tgz")], /Failed to read the archive/],
    [[at("none")], /neither an installed package nor a clone. Name a git URL/],
    [[""], /Missing DIR/],
  ];
  for (const [args, message] of rows) {
    const { code, said } = await newWorker(args, args[0]?.includes("below") ? { url: URL_OF_GIT } : null);
    assert.match(said, message);
    assert.equal(code, 1);
  }
  assert.deepEqual([readdirSync(at("used")), existsSync(at("none"))], [["notes.txt"], false]);
});

test("an installed CLI packs itself, so the project gets neither its URL nor the password in that", async () => {
  const resolved = URL_OF_GIT.replace("//", "//user:password@");
  write({
    "app/node_modules/proconsul/package.json": DESCRIBED,
    "app/node_modules/proconsul/dist/cli.js": "#!/usr/bin/env node",
    "app/node_modules/proconsul/dist/cloudflare.js": "",
    "app/node_modules/proconsul/node_modules/yaml/package.json": "{}",
    "app/node_modules/.package-lock.json": JSON.stringify({ packages: { "node_modules/proconsul": { resolved } } }),
    "app/bun.lock": `{ "packages": { "proconsul": ["proconsul@${resolved}", {}], } }`,
  });
  await newWorker([at("repacked")], await ownPackage(at("app/node_modules/proconsul/dist/cli.js")));
  assert.equal(dependencyOf("repacked"), "file:vendor/proconsul.tgz");
  const listed = execFileSync("tar", ["tvzf", at("repacked/vendor/proconsul.tgz")], { encoding: "utf8" });
  assert.deepEqual(listed.trim().replaceAll(/ .* /g, " ").split("\n"), [
    "-rwxr-xr-x package/dist/cli.js",
    "-rw-r--r-- package/dist/cloudflare.js",
    "-rw-r--r-- package/package.json",
  ]);
});

test("a CLI run from a clone builds the package, and never takes an earlier build", async () => {
  write({
    "clone/package.json": '{ "name": "proconsul", "type": "module" }',
    "clone/dist/cloudflare.js": "",
    "clone/scripts/archive.ts": "export const buildArchive = () => Uint8Array.of(7);",
  });
  assert.deepEqual(await ownPackage(at("clone/runtimes/cli.ts")), { archive: Uint8Array.of(7) });
});

test("a new project's README passes no flag through `npm run`, where PowerShell may drop it", async () => {
  await newWorker([at("flags")]);
  assert.match(read("flags/README.md"), /^npx proconsul plan infra -env production/m);
  assert.doesNotMatch(read("flags/README.md"), /npm run .* -- /);
});

test("a CLI copied into another project does not mistake that project for Proconsul's package", async () => {
  write({ "other/package.json": '{ "name": "other" }', "other/dist/cloudflare.js": "" });
  assert.equal(await ownPackage(at("other/dist/cli.js")), null);
});

test("git leaves a new project's backup key and other secrets out of a commit", async () => {
  assert.equal((await newWorker([at("secrets")])).code, 0);
  const secrets = ["backup.key", ".dev.vars", ".env"];
  write(Object.fromEntries(secrets.map((name) => [`secrets/${name}`, "secret"])));
  const git = (...args: string[]): string => execFileSync("git", args, { cwd: at("secrets"), encoding: "utf8" });
  git("init", "--quiet");
  // Only the project's own rules count, not those of whoever runs the test.
  const offered = git("ls-files", "--others", "--exclude-per-directory=.gitignore").split("\n");
  assert.ok(offered.includes("wrangler.jsonc"));
  for (const name of secrets) assert.ok(!offered.includes(name), name);
});
