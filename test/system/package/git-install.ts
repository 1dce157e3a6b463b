// `npm install git+…` and `bun add --trust git+…` of a clone, in an empty folder: the command, the exports and the web
// page work.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { temporaryDir } from "../../support/process.ts";
import { runtimeCommand, startAgentProcess } from "../conformance/agent-process.ts";
import { makeRepository, packDependencies, succeed } from "./built-package.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));

/** Installing the repository downloads nothing: dependencies are local archives, and build tools are linked. */
function withLocalPackages(path: string, dependencies: Record<string, string>): void {
  rmSync(join(path, "package-lock.json"));
  const described = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as Record<string, unknown>;
  const tools = [
    "@jridgewell/remapping",
    "@preact/signals",
    "node-diff3",
    "preact",
    "@types/node",
    "esbuild",
    "idb-keyval",
    "oxc-minify",
    "tsup",
    "typescript",
    "unstorage",
  ];
  described["dependencies"] = dependencies;
  described["devDependencies"] = Object.fromEntries(
    tools.map((name) => [name, `file:${join(root, "node_modules", name)}`]),
  );
  writeFileSync(join(path, "package.json"), JSON.stringify(described));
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
  let archives: Record<string, string>;
  const repository = join(folder.path, "proconsul");
  const address = `git+file://${repository}`;
  const program = `import { createClient } from "proconsul/client";
import { createAgent } from "proconsul";
console.log(typeof createClient, typeof createAgent);`;

  const emptyFolder = (name: string): string => {
    const path = join(folder.path, name);
    mkdirSync(path);
    // Bun installs local archives for a package only if the project names them too.
    writeFileSync(
      join(path, "package.json"),
      JSON.stringify({ private: true, type: "module", dependencies: archives }),
    );
    writeFileSync(join(path, "program.js"), program);
    return path;
  };

  before(async () => {
    const packs = join(folder.path, "packs");
    mkdirSync(packs);
    archives = await packDependencies(packs);
    await makeRepository(repository, () => withLocalPackages(repository, archives));
  });
  after(() => folder.remove());

  const ways = [
    { title: "npm install", words: ["npm", "install", "--offline", "--no-audit", "--no-fund"], runtime: "node" },
    { title: "bun add --trust", words: ["bun", "add", "--trust"], runtime: "bun" },
  ] as const;
  for (const { title, words, runtime } of ways)
    test(`package: \`${title}\` from a git URL installs the command and the exports`, async () => {
      const path = emptyFolder(runtime);
      await succeed([...words, address], path);
      assert.match(await succeed([join(path, "node_modules/.bin/proconsul"), "version"], path), /^Proconsul v\d/);
      assert.equal(await succeed([...runtimeCommand(runtime), "program.js"], path), "function function\n");
      for (const file of ["monitoring/grafana/cluster.json", "systemd/proconsul.service"])
        assert.ok(existsSync(join(path, "node_modules/proconsul", file)), file);
      await checkPage([...runtimeCommand(runtime), join(path, "node_modules/proconsul/dist/cli.js")]);
    });
});
