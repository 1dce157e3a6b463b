// The README's Worker with the installers other than npm 12: from a fresh clone, on a second machine, and upgraded.
import assert from "node:assert/strict";
import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test, type TestContext } from "node:test";
import { removeDir, temporaryDir } from "../../support/eventually.ts";
import { editManifest, installAndRun, PROJECT, writeProject } from "./readme-worker.ts";
import { type Installer, type UserMachine, userMachine } from "./user-machine.ts";

/** Each installer's command that keeps to the lock file. */
const LOCKED_INSTALL = {
  pnpm: "pnpm install --frozen-lockfile",
  yarn: "yarn install --immutable",
  bun: "bun install --frozen-lockfile",
  "npm 11": "npm ci",
};

function machineWith(t: TestContext, installer: Installer): Promise<UserMachine> {
  const home = temporaryDir();
  t.after(() => home.remove());
  return userMachine(home.path, installer === "npm 11" ? [installer] : ["npm 12", installer]);
}

/** Moves the files that git would commit, for a user whose own rules ignore archives. */
async function moveProject(from: UserMachine, to: UserMachine): Promise<void> {
  await from.type("git init -q && printf '*.tgz\\nvendor/\\n' >~/ignored", PROJECT);
  const files = await from.type("git -c core.excludesFile=~/ignored ls-files --others --exclude-standard", PROJECT);
  for (const file of files.trim().split("\n")) cpSync(join(from.home, PROJECT, file), join(to.home, PROJECT, file));
  removeDir(from.home);
  await to.handOver();
}

/** Follows the project's README, with an archive that has the same version and one more file. */
async function upgrade({ home, type }: UserMachine, program: string): Promise<void> {
  await type(
    "tar xzf proconsul.tgz; touch package/dist/newer.js; tar czf newer.tgz package; rm -r package proconsul.tgz",
    `${PROJECT}/vendor`,
  );
  editManifest(join(home, PROJECT), ({ dependencies }) => (dependencies.proconsul = "file:vendor/newer.tgz"));
  await type(`${program} install`, PROJECT);
  assert.ok(existsSync(join(home, PROJECT, "node_modules/proconsul/dist/newer.js")));
}

describe("the README's Worker", () => {
  const shared = temporaryDir();
  after(() => shared.remove());
  let written: Promise<string> | undefined;

  /** Users of pnpm and Yarn type the first line with npm too, so it runs only once. @returns the commit */
  async function writeWithNpm({ home, handOver }: UserMachine): Promise<string> {
    const commit = await (written ??= userMachine(shared.path, ["npm 11"]).then(writeProject));
    cpSync(join(shared.path, PROJECT), join(home, PROJECT), { recursive: true });
    await handOver();
    return commit;
  }

  for (const [installer, lockedInstall] of Object.entries(LOCKED_INSTALL))
    test(`with ${installer}, it runs, installs on another machine, and can be upgraded`, async (t) => {
      const [program] = installer.split(" ");
      const first = await machineWith(t, installer);
      const commit = await (installer === "bun" ? writeProject(first, "bun run agent") : writeWithNpm(first));
      await installAndRun(first, program);

      const second = await machineWith(t, installer);
      await moveProject(first, second);
      await second.type(lockedInstall, PROJECT);
      assert.match(
        await second.type("node_modules/.bin/proconsul version", PROJECT),
        new RegExp(`^Revision ${commit}$`, "m"),
      );
      await upgrade(second, program);
    });
});
