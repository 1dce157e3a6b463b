import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { nodeFileSystem } from "../../../../runtimes/node/storage/file-system.ts";
import { setAsideIfAsked } from "../../../../runtimes/node/storage/set-aside.ts";
import { temporaryDir } from "../../../support/eventually.ts";

const OF_THE_GROUP = ["journal%2Fclock", "node-id", "raft", "recovery", "snapshots%2F7"];
const OF_THE_MACHINE = ["agent-authority.pem", "init-settings.json", "serf%2Flocal.snapshot", "services%2Fweb"];

async function inDataDir(use: (dir: string) => Promise<void>): Promise<void> {
  const { path, remove } = temporaryDir();
  for (const name of [...OF_THE_GROUP, ...OF_THE_MACHINE])
    if (name === "raft") mkdirSync(join(path, name));
    else writeFileSync(join(path, name), "");
  await use(path).finally(remove);
}

const listed = (dir: string): string[] => readdirSync(dir).sort();

test("a server's copy of the store is set aside once, and only on request", () =>
  inDataDir(async (dir) => {
    assert.equal(await setAsideIfAsked(dir), null);
    assert.deepEqual(listed(dir), [...OF_THE_GROUP, ...OF_THE_MACHINE].sort());
    writeFileSync(join(dir, "join-as-new"), "");
    assert.deepEqual(listed((await setAsideIfAsked(dir))!), OF_THE_GROUP);
    assert.deepEqual(listed(dir), [...OF_THE_MACHINE, "set-aside-1"]);
    assert.equal(await setAsideIfAsked(dir), null);
  }));

test("the next start finishes an interrupted move, and overwrites nothing", async () => {
  for (let moved = 0; moved < OF_THE_GROUP.length; moved++)
    await inDataDir(async (dir) => {
      writeFileSync(join(dir, "join-as-new"), "");
      let left = moved;
      const rename = (from, to) => (left-- > 0 ? nodeFileSystem.rename(from, to) : Promise.reject(new Error("cut")));
      await assert.rejects(setAsideIfAsked(dir, { ...nodeFileSystem, rename }), /Cannot set the data in .* aside: cut/);
      await setAsideIfAsked(dir);
      assert.deepEqual(listed(dir), [...OF_THE_MACHINE, "set-aside-1", "set-aside-2"]);
      const aside = ["set-aside-1", "set-aside-2"].flatMap((name) => listed(join(dir, name)));
      assert.deepEqual(aside.sort(), OF_THE_GROUP);
    });
});
