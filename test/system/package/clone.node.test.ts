// What a clone gets on other machines: with Git for Windows, with musl, and on other processors.
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import lock from "../../../package-lock.json" with { type: "json" };
import { temporaryDir } from "../../support/eventually.ts";
import { root } from "../../support/suites.ts";
import { captures, pages, read } from "../docs/files.ts";
import { runProgram, succeed } from "./built-package.ts";

const folder = temporaryDir();
after(() => folder.remove());

test("a checkout with `core.autocrlf=true` has the same bytes as any other", async () => {
  const [plain, windows] = ["false", "true"].map((value) => join(folder.path, value));
  await succeed(["git", "-c", "core.autocrlf=false", "checkout-index", "--all", `--prefix=${plain}/`], root);
  await succeed(["git", "-c", "core.autocrlf=true", "checkout-index", "--all", `--prefix=${windows}/`], root);
  const files = (await succeed(["git", "ls-files", "-z"], root)).split("\0").filter(Boolean);
  assert.ok(files.includes("packaging/docker-entrypoint.sh"));
  const differs = (file: string) => !readFileSync(join(plain, file)).equals(readFileSync(join(windows, file)));
  assert.equal(files.find(differs), undefined);
});

test("the lock file has a checksum for the packages of every platform, and names no registry", () => {
  const wrong = Object.entries(lock.packages).filter(
    ([path, { link, integrity, resolved }]) => path.includes("node_modules/") && !link && (!integrity || resolved),
  );
  assert.deepEqual(
    wrong.map(([path]) => path),
    [],
  );
});

test("`npm ci` adds the tests' tools with glibc, and says that it leaves them out with musl", async () => {
  const bin = join(folder.path, "bin");
  mkdirSync(bin);
  writeFileSync(join(bin, "npm"), '#!/bin/sh\necho "npm $*"\n', { mode: 0o755 });
  const prepare = (header: object) => {
    const system = `Object.defineProperty(process, "platform", { value: "linux" });
      process.report.getReport = () => (${JSON.stringify({ header })});`;
    const words = [process.execPath, "-e", `${system} import("./scripts/prepare.mjs");`];
    return runProgram(words, root, { PATH: bin, npm_execpath: "npm-cli.js", npm_command: "ci" });
  };
  assert.match((await prepare({ glibcVersionRuntime: "2.36" })).out, /^npm install .* --workspaces/);
  const { code, out, err } = await prepare({});
  assert.deepEqual([code, out], [0, ""]);
  assert.match(err, /need glibc, so they are left out/);
});

// A task's `deno` is then the one in node_modules, which Deno would run as if it were JavaScript.
test("`deno task agent` starts after `npm ci`", async () => {
  const { code, out, err } = await runProgram([join(root, "node_modules/deno/deno"), "task", "agent", "version"], root);
  assert.equal(code, 0, err.slice(0, 500));
  assert.match(out, /^Proconsul v/);
});

test("git ignores the folders and files with secrets that the manual's commands make in a clone", async () => {
  const manual = pages
    .filter((page) => /^(?:README|docs\/(?!reference))/.test(page))
    .map(read)
    .join("\n");
  const folders = captures(manual, /(?:-data-dir|-config-dir|dataDir:)[ =]"?\.\/([\w/-]+)/g).map((path) => `${path}/a`);
  const files = captures(manual, /[ "=]([\w-]+(?:\.(?:key|token|recovery|snap|plan)|-key\.pem))(?![\w.(])/g);
  const paths = [...new Set([...folders, ...files])];
  assert.ok(["data/a", "etc/a", "backup.key"].every((path) => paths.includes(path)));
  const ignored = (await runProgram(["git", "check-ignore", ...paths], root)).out.split("\n");
  assert.deepEqual(
    paths.filter((path) => !ignored.includes(path)),
    [],
  );
  assert.equal(
    await succeed(["git", "ls-files", "--cached", "--ignored", "--exclude-per-directory=.gitignore"], root),
    "",
  );
});

const ARCHIVE_FILES = [
  "scripts/archive.ts",
  "scripts/build-commit.ts",
  "scripts/setup.mjs",
  "src/client/old-runtime.mjs",
];

test("the build for `new worker` announces each step before it runs", async () => {
  const clone = join(folder.path, "steps");
  for (const path of ARCHIVE_FILES) cpSync(join(root, path), join(clone, path));
  mkdirSync(join(clone, "node_modules"));
  const build = "node scripts/page.ts && node scripts/missing.ts";
  writeFileSync(join(clone, "package.json"), JSON.stringify({ type: "module", scripts: { build } }));
  writeFileSync(join(clone, "package-lock.json"), JSON.stringify({ packages: {} }));
  writeFileSync(join(clone, "scripts/page.ts"), "");
  const { out, err } = await runProgram([process.execPath, "scripts/archive.ts"], clone);
  assert.equal(out, "");
  assert.match(err, /^Building .*\n {2}1\/3 the web UI\n {2}2\/3 node scripts\/missing.ts\nCannot build/);
});

test("the build for `new worker` says what it downloads, and that a long step is still running", async () => {
  const clone = join(folder.path, "slow");
  for (const path of ARCHIVE_FILES) cpSync(join(root, path), join(clone, path));
  writeFileSync(join(clone, "package.json"), JSON.stringify({ type: "module", dependencies: { tool: "1" } }));
  writeFileSync(join(clone, "package-lock.json"), '{ "packages": { "node_modules/tool": { "version": "1.0.0" } } }');
  // The installer fails as soon as the reminder has been printed.
  const log = join(clone, "log");
  const installer = `#!/bin/sh\nuntil grep -q still '${log}'; do sleep 0.1; done; echo offline >&2; exit 1\n`;
  writeFileSync(join(clone, "npm"), installer, { mode: 0o755 });
  const words = ["sh", "-c", 'exec "$0" scripts/archive.ts 2>log', process.execPath];
  assert.equal((await runProgram(words, clone, { PATH: `${clone}:${process.env.PATH}` })).code, 1);
  assert.match(
    readFileSync(log, "utf8"),
    /\n {2}Downloading .* about \d+ MB\)\.\n(?: +still running, \d+ s\n)+Cannot build the archive: offline\nCheck the network/,
  );
});

test("the package and the image's build context leave out what `secrets create` writes, in any folder", async () => {
  const clone = join(folder.path, "with-secrets");
  for (const name of ["package.json", "docs/containers.md"]) cpSync(join(root, name), join(clone, name));
  const made = join(folder.path, "secrets");
  await succeed([process.execPath, "runtimes/cli.ts", "secrets", "create", made], root);
  const secrets = readdirSync(made).filter((name) => name !== "agent-ca.pem" && name !== ".gitignore");
  assert.ok(secrets.includes("server.env"));
  for (const place of ["secrets", "docs/secrets", "examples/compose/secrets", "examples/compose/saved"])
    for (const name of secrets) cpSync(join(made, name), join(clone, place, name));
  const packed = await succeed(["npm", "pack", "--dry-run", "--json", "--ignore-scripts"], clone);
  assert.ok(packed.includes("docs/containers.md"));
  // The last matching line decides.
  const lastRules = read(".dockerignore").split("\n!").at(-1)!.split("\n");
  for (const name of secrets) {
    assert.ok(!packed.includes(name), name);
    assert.ok(lastRules.includes(`**/${name}`), name);
  }
});
