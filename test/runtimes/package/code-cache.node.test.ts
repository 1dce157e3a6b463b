// Where compiled code may be kept, and what is read back.
import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { cachePath, readCache, writeCache } from "../../../runtimes/package/code-cache.ts";

const CODE = Buffer.from("compiled code");
const pathIn = (HOME: string, source = "a", more = {}) => cachePath("/a.js", Buffer.from(source), { HOME, ...more });

function newHome(t: TestContext): string {
  const home = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "proconsul-home-")));
  t.after(() => fs.rmSync(home, { recursive: true }));
  return home;
}

test("the variables choose the cache's folder, and the source and the flags its entry", (t) => {
  const home = newHome(t);
  assert.equal(dirname(pathIn(home)!), `${home}/.cache/proconsul`);
  for (const name of ["XDG_CACHE_HOME", "CACHE_DIRECTORY"])
    assert.equal(dirname(pathIn(home, "a", { [name]: home })!), `${home}/proconsul`);
  assert.notEqual(pathIn(home), pathIn(home, "b"));
  assert.notEqual(pathIn(home), pathIn(home, "a", { NODE_OPTIONS: "--jitless" }));
  assert.equal(pathIn(home, "a", { NODE_DISABLE_COMPILE_CACHE: "1" }), null);
  for (const bad of ["", ".", `${home}/missing`]) assert.equal(pathIn(bad), null);
});

test("there is no cache in or below a folder that others can write", (t) => {
  const home = newHome(t);
  const folder = dirname(pathIn(home)!);
  for (const open of [home, dirname(folder), folder])
    for (const mode of [0o770, 0o707]) {
      fs.chmodSync(open, mode);
      assert.equal(pathIn(home), null);
      fs.chmodSync(open, 0o700);
    }
  fs.chmodSync(folder, 0o1777);
  assert.equal(pathIn(home), null);
});

test("another user's home gets no cache", { skip: process.geteuid?.() !== 0 && "needs root" }, (t) => {
  const home = newHome(t);
  fs.chownSync(home, 12_345, 12_345);
  assert.equal(pathIn(home), null);
  assert.deepEqual(fs.readdirSync(home), []);
  fs.mkdirSync(`${home}/.cache/proconsul`, { recursive: true, mode: 0o700 });
  assert.equal(pathIn(home), null);
});

test("a damaged entry is not read, and one that cannot be written is not compiled", (t) => {
  const path = pathIn(newHome(t))!;
  writeCache(path, () => CODE);
  assert.deepEqual(readCache(path), CODE);
  const whole = fs.readFileSync(path);
  for (const [at, byte] of whole.entries())
    for (const damaged of [whole.subarray(0, at), whole.with(at, byte ^ 1), Buffer.alloc(at)]) {
      fs.writeFileSync(path, damaged);
      assert.equal(readCache(path), undefined);
    }
  fs.rmSync(path);
  fs.mkdirSync(path);
  const compile = t.mock.fn(() => CODE);
  writeCache(path, compile);
  assert.equal(compile.mock.callCount(), 0);
});

test("each command has its own entry, and commands never push out the agent's", (t) => {
  const HOME = newHome(t);
  const ofCommands = Array.from({ length: 12 }, (_, at) => cachePath("/a.js", Buffer.from("a"), { HOME }, `${at}`)!);
  const paths = [pathIn(HOME)!, ...ofCommands];
  for (const [at, path] of paths.entries()) {
    writeCache(path, () => CODE);
    fs.utimesSync(path, at, at);
  }
  assert.deepEqual(paths.filter(fs.existsSync), [pathIn(HOME), ...ofCommands.slice(-8)]);
});

test("only the eight newest entries stay, and other files", (t) => {
  const home = newHome(t);
  const other = join(dirname(pathIn(home)!), "other");
  const paths = [other, ...Array.from({ length: 12 }, (_, at) => pathIn(home, `${at}`)!)];
  for (const [at, path] of paths.entries()) {
    writeCache(path, () => CODE);
    fs.utimesSync(path, at, at);
  }
  assert.deepEqual(paths.filter(fs.existsSync), [other, ...paths.slice(-8)]);
});
