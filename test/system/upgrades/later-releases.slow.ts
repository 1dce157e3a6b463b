// Upgrades from each release whose build is not committed, and the tags of all releases. It needs the git history.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { test } from "node:test";
import { RELEASES, type Version } from "../../../scripts/releases.ts";
import { startEdge } from "../../features/setup/edge.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { root } from "../../support/suites.ts";
import { releasedWorker } from "./released-worker.ts";
import { COMMITTED } from "./released.ts";
import { rollingUpgrade } from "./rolling-upgrade.ts";

for (const version of (Object.keys(RELEASES) as Version[]).filter((name) => !COMMITTED.includes(name)))
  test(`${version} is built from its commit`, async (t) => {
    await t.test("its agents are upgraded and downgraded while clients write", (t) => rollingUpgrade(t, version));
    await t.test("its Worker keeps keys and tokens through an upgrade", async (t) => {
      const edge = await startEdge(t, {}, releasedWorker(version));
      const { SecretID } = (
        await edge.api("PUT", "acl/token", edge.secret, { Policies: [{ Name: "global-management" }] })
      ).json;
      await edge.api("PUT", "kv/colour?ttl=1h", SecretID, ["red"]);
      const before = (await edge.api("GET", "kv/colour", SecretID)).json;
      assert.equal(atob(before[0].Value), '["red"]');
      await edge.upgrade();
      assert.deepEqual((await edge.api("GET", "kv/colour", SecretID)).json, before);
    });
  });

test("the script tags every version at a commit of that version, and moves no tag", (t) => {
  const { path: cwd, remove } = temporaryDir();
  t.after(remove);
  const git = (...words: string[]): string => execFileSync("git", words, { cwd, encoding: "utf8" }).trim();
  const tag = () => spawnSync(process.execPath, [`${root}/scripts/tag-releases.ts`], { cwd, encoding: "utf8" });
  git("clone", "--quiet", "--bare", "--shared", "--no-tags", root, ".");
  git("tag", "v0.1.0", "HEAD");
  assert.match(tag().stderr, /v0.1.0 is at \w+, but the release is 6d2ec94/);
  assert.equal(git("rev-parse", "v0.1.0"), git("rev-parse", "HEAD"));
  git("tag", "--delete", "v0.1.0");
  assert.equal(tag().status, 0);
  for (const version of Object.keys(RELEASES).filter((name) => name.includes(".")))
    assert.equal(JSON.parse(git("show", `v${version}:package.json`)).version, version);
});
