// The manual's ways to get the package, typed on a user's machine with pinned installers, and the image's build.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import manifest from "../../../package.json" with { type: "json" };
import tools from "../../../tools/package.json" with { type: "json" };
import { temporaryDir } from "../../support/eventually.ts";
import { makeRepository } from "./built-package.ts";
import { root, section } from "./console-examples.ts";
import { type UserMachine, userMachine } from "./user-machine.ts";

const ARCHIVE = `proconsul-${manifest.version}.tgz`;
const IMPORT = `-e 'import("proconsul/client").then(({ createClient }) => console.log(typeof createClient))'`;

describe("the manual's installs", () => {
  const home = temporaryDir();
  let machine: UserMachine;
  before(async () => {
    await makeRepository(join(home.path, "origin"));
    for (const name of ["npm", "npx", "pnpm", "yarn", "bun"]) {
      mkdirSync(join(home.path, name));
      writeFileSync(join(home.path, name, "package.json"), '{ "name": "app" }');
    }
    machine = await userMachine(home.path, ["npm 12", "pnpm", "yarn", "bun"]);
  });
  after(() => home.remove());

  /** The manual's line that starts with these words. */
  const fromGit = (start: string): string =>
    section("docs/install.md", "Install from git")
      .split("\n")
      .find((line) => line.startsWith(start))!
      .replace("/path/to/clone", join(home.path, "origin"));

  test("npm 12 installs from git", async () => {
    await machine.type(fromGit("npm install"), "npm");
    assert.equal(await machine.type(`node ${IMPORT}`, "npm"), "function\n");
  });

  test("npx 12 runs the command from git", async () => {
    assert.match(await machine.type(fromGit("npx").replace("agent -dev", "version"), "npx"), /^Proconsul v/m);
  });

  test("npm 12 packs a git URL into the same files as `npm run archive`, and pnpm and Yarn install them", async () => {
    await machine.type(fromGit("npm pack"));
    for (const program of ["pnpm", "yarn"]) {
      await machine.type(`${program} add ../${ARCHIVE}`, program);
      assert.equal(await machine.type(`${program} exec node ${IMPORT}`, program), "function\n");
      assert.match(await machine.type(`${program} proconsul version`, program), /^Proconsul v/m);
      await machine.type(`${program} proconsul new worker dc && tar tzf dc/vendor/*.tgz package/dist/cli.js`, program);
    }
    await machine.type("git clone -q origin clone && cd clone && npm run archive");
    // The names of chunks have a hash.
    const filesOf = async (path: string) =>
      (await machine.type(`tar tzf ${path}`))
        .replaceAll(/-[\w-]{8}\.(?=js|d\.ts)/g, ".")
        .split("\n")
        .sort();
    assert.deepEqual(await filesOf(`clone/${ARCHIVE}`), await filesOf(ARCHIVE));
  });

  test("after Bun has installed the sources from git, `new worker` gives its project a built package", async () => {
    await machine.type(`${fromGit("bun add")}\nbun run proconsul new worker dc`, "bun");
    assert.match(await machine.type("tar tzf dc/vendor/proconsul.tgz", "bun"), /dist\/cloudflare\/datacenter-object-/);
  });

  test("the image's first stage builds the executable without the tests' tools", async () => {
    await machine.type("git clone -q origin image");
    await machine.type(/^RUN (.*)/m.exec(readFileSync(join(root, "packaging/Containerfile"), "utf8"))![1], "image");
    assert.match(await machine.type("image/build/proconsul version"), /^Proconsul v/);
    const isInstalled = (name: string) => existsSync(join(home.path, "image/node_modules", name));
    assert.deepEqual(Object.keys(tools.devDependencies).filter(isInstalled), ["bun", "hono"]);
  });
});
