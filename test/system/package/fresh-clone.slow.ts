// The README's ways to start an agent, each from a fresh clone, with only that runtime on the PATH.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, realpathSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { startAgentProcess, temporaryDir } from "../../support/process.ts";
import { checkSize } from "../../support/sizes.ts";
import { makeRepository, STEP_MS, succeed } from "./built-package.ts";
import { root, section } from "./console-examples.ts";
import { oldRuntime } from "./old-runtime.ts";

/** Catches a download of the development tools. Caches hold the registry's metadata, so they have no fixed size. */
const INSTALLED_MB_MAX = 40;
const which = (name) => realpathSync(execFileSync("sh", ["-c", `command -v ${name}`], { encoding: "utf8" }).trim());
const du = (flags, path) => Number.parseInt(execFileSync("du", [flags, path]).toString());
const megabytes = (path) => du("-sm", path);

describe("a fresh clone", () => {
  const folder = temporaryDir();
  const repository = join(folder.path, "repository");
  let count = 0;
  before(() => makeRepository(repository));
  after(() => folder.remove());

  async function programsOf(runtime) {
    if (runtime === "bun") return { bun: realpathSync(join(root, "node_modules/.bin/bun")) };
    if (runtime === "deno") return { deno: join(root, "node_modules/deno/deno") };
    const others = { npm: which("npm"), sh: which("sh") };
    if (runtime === "node 26") return { ...others, node: process.execPath };
    const [node] = await oldRuntime("node", runtime.slice("node ".length));
    return { ...others, node };
  }

  /** Clones the project. @returns its place, and the words that run a command there with only this runtime */
  async function machineWith(runtime) {
    const home = join(folder.path, String((count += 1)));
    const [clone, bin, cache] = ["clone", "bin", "cache"].map((name) => join(home, name));
    for (const path of [bin, cache]) mkdirSync(path, { recursive: true });
    await succeed(["git", "clone", "-q", repository, clone], home);
    for (const [name, path] of Object.entries(await programsOf(runtime))) symlinkSync(path, join(bin, name));
    const variables = [`PATH=${bin}`, `DENO_DIR=${cache}`, `BUN_INSTALL_CACHE_DIR=${cache}`, "NO_COLOR=1"];
    const words = (command) => ["env", "-C", clone, "DENO_NO_UPDATE_CHECK=1", ...variables, ...command.split(" ")];
    return { clone, cache, words };
  }

  const ways = [
    ["bun", "bun run agent"],
    ["deno", "deno run -A agent.ts"],
    ["deno", "deno task agent"],
    ["node 26", "npm run agent"],
  ];
  for (const [runtime, command] of ways)
    test(`on ${runtime}, \`${command}\` starts twice, keeps a key, serves the page and fits its size limit`, async (t) => {
      assert.ok(section("README.md", "Quick start").includes(command));
      const { clone, cache, words } = await machineWith(runtime);
      for (const isFirst of [true, false]) {
        const typed = words(command.startsWith("npm") ? `${command} --` : command);
        const agent = await startAgentProcess(typed, {
          group: true,
          flagsOnly: true,
          installMs: isFirst ? STEP_MS : 0,
        });
        try {
          await fetch(`${agent.base}/v1/kv/greeting`, { method: "PUT", body: "hello" });
          assert.equal(await (await fetch(`${agent.base}/v1/kv/greeting?raw`)).text(), "hello");
          const page = /Web UI: (\S+)/.exec(agent.log())[1];
          const script = /src="[^"]*(page-\w+\.js)"/.exec(await (await fetch(page)).text())[1];
          assert.match(await (await fetch(page + script)).text(), /Preact/);
          await agent.interrupt();
          assert.equal(agent.log().includes("Installing"), isFirst, agent.log());
          assert.doesNotMatch(agent.log(), /error|npm warn|exited with/i);
        } finally {
          await agent.stop();
        }
      }
      checkSize(t, `first install on ${runtime}, bytes`, du("-sb", join(clone, "node_modules")));
      // Deno keeps compiled sources beside its downloads.
      const size = megabytes(join(clone, "node_modules")) + megabytes(runtime === "deno" ? join(cache, "npm") : cache);
      assert.ok(size < INSTALLED_MB_MAX, `${size} MB`);
      assert.equal(await succeed(["git", "status", "--porcelain"], clone), "");
    });

  test("on node 26, `npm ci --omit=dev && node agent.ts` installs nothing more", async () => {
    const { clone, words } = await machineWith("node 26");
    await succeed(words("npm ci --omit=dev --prefer-offline"), clone);
    const agent = await startAgentProcess(words("node agent.ts"));
    try {
      assert.match(await (await fetch(`${agent.base}/ui/`)).text(), /page-\w+\.js/);
      assert.doesNotMatch(agent.log(), /Installing/);
    } finally {
      await agent.stop();
    }
  });

  test("concurrent starts in a fresh clone install only once, and all succeed", async () => {
    const { clone, words } = await machineWith("bun");
    // An empty node_modules turns off Bun's own installing.
    mkdirSync(join(clone, "node_modules/.cache"), { recursive: true });
    const printed = await Promise.all([1, 2, 3].map(() => succeed(words("bun run agent version"), clone)));
    for (const text of printed) assert.match(text, /^Proconsul v/);
    assert.deepEqual(
      readdirSync(clone).filter((name) => name.startsWith(".setup")),
      [],
    );
  });

  const refusals = [
    ["deno", "deno run agent.ts", /^Requires read access .* `deno run -A`[^\n]*\n$/],
    ["deno", "deno run --allow-read agent.ts", /^Requires write access .* `deno run -A`[^\n]*\n$/],
    ["node 20.19.0", "npm run --silent agent", /^Proconsul needs Node 26 or later, and this is Node 20[^\n]*\n$/],
    ["node 20.19.0", "npm run --silent archive", /^Proconsul needs Node 26 or later[^\n]*\n$/],
    ["bun", "BUN_CONFIG_REGISTRY=http://127.0.0.1:1 bun agent.ts", /Cannot install[^]*Check the network[^\n]*\n$/],
  ];
  for (const [runtime, command, expected] of refusals)
    test(`\`${command}\` reports what is missing, and leaves no files behind`, async () => {
      const { clone, words } = await machineWith(runtime);
      const [program, ...args] = words(command);
      const { status, stderr } = spawnSync(program, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
      assert.match(stderr, expected);
      assert.equal(status, 1);
      assert.equal(await succeed(["git", "status", "--porcelain", "--ignored"], clone), "");
    });
});
