// `npm install git+…` and `bun add --trust git+…` of a clone, in an empty folder: the command, the exports and the web
// page work, and npm fetches none of the tests' tools.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import tools from "../../../tools/package.json" with { type: "json" };
import { runtimeCommand, startAgentProcess, temporaryDir } from "../../support/process.ts";
import { makeRepository, runProgram, succeed } from "./built-package.ts";
import { oldRuntime } from "./old-runtime.ts";

/** The packages of tools/ that npm has put into this cache. */
async function toolsIn(cache: string): Promise<string[]> {
  const keys = await succeed(["npm", "cache", "ls", "--cache", cache], cache);
  assert.match(keys, /\/tsup\/-\//);
  // The package needs Hono itself. tools/ only says which version the project uses.
  const names = Object.keys(tools.devDependencies).filter((name) => name !== "hono");
  return names.filter((name) => new RegExp(`(?<!@[\\w-]+)/${name}/-/`).test(keys));
}

async function checkPage(command: readonly string[]): Promise<void> {
  const agent = await startAgentProcess(command);
  try {
    assert.match(await (await fetch(`${agent.base}/ui/`)).text(), /page-\w+\.js/);
  } finally {
    await agent.stop();
  }
}

describe("package: from git", () => {
  const folder = temporaryDir();
  const repository = join(folder.path, "proconsul");
  const address = `git+file://${repository}`;
  const program = `import { createClient } from "proconsul/client";
import { createAgent } from "proconsul";
console.log(typeof createClient, typeof createAgent);`;

  const emptyFolder = (name: string): string => {
    const path = join(folder.path, name);
    mkdirSync(path);
    writeFileSync(join(path, "package.json"), JSON.stringify({ private: true, type: "module" }));
    writeFileSync(join(path, "program.js"), program);
    return path;
  };

  before(() => makeRepository(repository));
  after(() => folder.remove());

  const ways = [
    { title: "npm install", words: ["npm", "install", "--allow-git=root", "--no-audit", "--no-fund"], runtime: "node" },
    { title: "bun add --trust", words: ["bun", "add", "--trust"], runtime: "bun" },
  ] as const;
  for (const { title, words, runtime } of ways)
    test(`package: \`${title}\` from a git URL installs the command and the exports`, async () => {
      const path = emptyFolder(runtime);
      const cache = join(folder.path, `cache of ${runtime}`);
      await succeed([...words, address], path, { npm_config_cache: cache, BUN_INSTALL_CACHE_DIR: cache });
      const version = await succeed([join(path, "node_modules/.bin/proconsul"), "version"], path);
      assert.match(version, /^Proconsul v\d/);
      if (runtime === "node") {
        const commit = await succeed(["git", "rev-parse", "--short=8", "HEAD"], repository);
        assert.ok(version.includes(`Revision ${commit}`), version);
        assert.deepEqual(await toolsIn(cache), []);
      }
      assert.equal(await succeed([...runtimeCommand(runtime), "program.js"], path), "function function\n");
      for (const file of ["monitoring/grafana/cluster.json", "systemd/proconsul.service"])
        assert.ok(existsSync(join(path, "node_modules/proconsul", file)), file);
      await checkPage([...runtimeCommand(runtime), join(path, "node_modules/proconsul/dist/cli.js")]);
    });

  test("package: on an older Node, `npm install` from a git URL names the version that it needs", async () => {
    const [node] = await oldRuntime("node", "20.19.0");
    const PATH = dirname(node) + delimiter + process.env.PATH;
    const { code, err } = await runProgram([...ways[0].words, address], emptyFolder("old"), { PATH });
    assert.equal(code, 1);
    assert.match(err, /Proconsul needs Node 26 or later, and this is Node 20\.19\.0\./);
  });
});
