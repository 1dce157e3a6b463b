// The tags of all releases. It needs the git history.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { test } from "node:test";
import { RELEASES } from "../../../scripts/releases.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { root } from "../../support/suites.ts";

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
