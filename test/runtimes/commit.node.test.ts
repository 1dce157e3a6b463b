// Builds and clones find their own commit, and never that of another repository.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { cloneCommit } from "../../runtimes/clone-commit.ts";
import { buildCommit } from "../../scripts/build-commit.ts";
import { temporaryDir } from "../support/eventually.ts";

const SCRIPT = "scripts/build-commit.ts";

function repository(t: TestContext) {
  const { path, remove } = temporaryDir();
  t.after(remove);
  const git = (...words: string[]): string =>
    execFileSync("git", ["-c", "user.name=a", "-c", "user.email=a@example.org", ...words], {
      cwd: path,
      encoding: "utf8",
    });
  mkdirSync(join(path, "scripts"));
  for (const file of [SCRIPT, ".gitattributes"])
    copyFileSync(new URL(`../../${file}`, import.meta.url), join(path, file));
  git("init", "-q", "-b", "fix/#1");
  git("add", ".");
  git("commit", "-q", "--no-gpg-sign", "-m", "first");
  return { path, git, commit: git("rev-parse", "HEAD").slice(0, 8) };
}

const both = (path: string): string[] => [buildCommit(path), cloneCommit(pathToFileURL(`${path}/`))];

test("a clone's commit is found on a branch, with packed references and detached", (t) => {
  const { path, git, commit } = repository(t);
  assert.deepEqual(both(path), [commit, commit]);
  git("pack-refs", "--all");
  assert.deepEqual(both(path), [commit, commit]);
  git("checkout", "-q", "--detach");
  assert.deepEqual(both(path), [commit, commit]);
});

test("a build says that tracked files have changed", (t) => {
  const { path, commit } = repository(t);
  writeFileSync(join(path, "untracked"), "");
  assert.equal(buildCommit(path), commit);
  writeFileSync(join(path, SCRIPT), "");
  assert.equal(buildCommit(path), `${commit}.modified`);
});

test("a copy inside another repository has no commit", (t) => {
  const copy = join(repository(t).path, "scripts");
  assert.deepEqual(both(copy), ["", ""]);
  mkdirSync(join(copy, ".git"));
  assert.deepEqual(both(copy), ["", ""]);
});

test("a build from an archive of git knows the archive's commit", async (t) => {
  const { path, git, commit } = repository(t);
  git("archive", "--prefix=out/", "-o", "out.tar", "HEAD");
  execFileSync("tar", ["-xf", "out.tar"], { cwd: path });
  const archived = await import(pathToFileURL(join(path, "out", SCRIPT)).href);
  assert.equal(archived.buildCommit(), commit);
});
