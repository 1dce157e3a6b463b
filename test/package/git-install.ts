// `npm install git+…` and `bun add --trust git+…` of a clone, in an empty folder: the command, the exports and the web
// page work. So does `npm ci --omit=dev` in a clone.
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { runtimeCommand, startAgentProcess } from "../conformance/agent-process.ts";
import { temporaryDir } from "../support/process.ts";
import { packDependencies, succeed } from "./built-package.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
/** What the build reads. */
const PACKED = /^(?:[^/]+|(?:page|src|runtimes|scripts)\/.*)$/;
const git = (...words: string[]): string[] => [
  "git",
  "-c",
  "user.name=test",
  "-c",
  "user.email=test@localhost",
  ...words,
];

/**
 * Creates a repository from the working tree. Installing it downloads nothing: dependencies come from local archives,
 * and build tools are linked from this project.
 */
async function makeRepository(path: string, dependencies: Record<string, string>): Promise<void> {
  const files = await succeed(["git", "ls-files", "-co", "--exclude-standard", "--deduplicate"], root);
  for (const file of files
    .trim()
    .split("\n")
    .filter((name) => PACKED.test(name) && name !== "package-lock.json")) {
    mkdirSync(dirname(join(path, file)), { recursive: true });
    cpSync(join(root, file), join(path, file));
  }
  const described = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as Record<string, unknown>;
  const tools = [
    "@preact/signals",
    "node-diff3",
    "preact",
    "@types/node",
    "esbuild",
    "idb-keyval",
    "tsup",
    "typescript",
    "unstorage",
  ];
  described["dependencies"] = dependencies;
  described["devDependencies"] = Object.fromEntries(
    tools.map((name) => [name, `file:${join(root, "node_modules", name)}`]),
  );
  writeFileSync(join(path, "package.json"), JSON.stringify(described));
  for (const words of [
    ["init", "-q"],
    ["add", "."],
    ["commit", "-q", "-m", "all"],
  ])
    await succeed(git(...words), path);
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
    mkdirSync(repository);
    archives = await packDependencies(packs);
    await makeRepository(repository, archives);
  });
  after(() => folder.remove());

  const ways = [
    { title: "npm install", words: ["npm", "install", "--offline", "--no-audit", "--no-fund"], runtime: "node" },
    { title: "bun add --trust", words: ["bun", "add", "--trust"], runtime: "bun" },
  ] as const;
  for (const { title, words, runtime } of ways)
    test(`package: \`${title}\` of a git address gives the command and the exports`, async () => {
      const path = emptyFolder(runtime);
      await succeed([...words, address], path);
      assert.match(await succeed([join(path, "node_modules/.bin/proconsul"), "version"], path), /^Proconsul v\d/);
      assert.equal(await succeed([...runtimeCommand(runtime), "program.js"], path), "function function\n");
      await checkPage([...runtimeCommand(runtime), join(path, "node_modules/proconsul/dist/cli.js")]);
    });

  test("package: a clone has the web page after `npm ci --omit=dev`", async () => {
    const path = join(folder.path, "clone");
    await succeed(git("clone", "-q", repository, path), folder.path);
    for (const name of ["package.json", "package-lock.json"]) cpSync(join(root, name), join(path, name));
    await succeed(["npm", "ci", "--omit=dev", "--prefer-offline", "--no-audit", "--no-fund"], path);
    await checkPage([...runtimeCommand("node"), join(path, "agent.ts")]);
  });
});
