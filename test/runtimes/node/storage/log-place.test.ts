// A log whose files are moved, replaced or deleted while it is open.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { acquireDataDir } from "../../../../runtimes/node/storage/data-dir-lock.ts";
import { type FileIdentity, urgentFileSystem } from "../../../../runtimes/node/storage/file-system.ts";
import { openLogStore } from "../../../../runtimes/node/storage/log-store.ts";
import type { LogStore } from "../../../../src/platform.ts";
import { eventually, HUNG_MS, temporaryDir } from "../../../support/eventually.ts";
import { SMALL } from "./log-fixture.ts";
import { entry } from "./log-model.ts";

class Scene {
  readonly dir = temporaryDir();
  readonly said: string[] = [];
  log!: LogStore;
  /** Changes what a look at the path finds. */
  distort = (found: FileIdentity): FileIdentity | Promise<FileIdentity> => found;
  #looks = 0;
  #last = 0;

  async open(watchMs: number): Promise<number> {
    const identify = async (path: string): Promise<FileIdentity> => {
      this.#looks += 1;
      return this.distort(await urgentFileSystem.identify(path));
    };
    this.log = await openLogStore(`${this.dir.path}/data/raft`, {
      ...SMALL,
      watchMs,
      fileSystem: { ...urgentFileSystem, identify },
      notice: (text) => this.said.push(text),
      lost: (error) => this.said.push(error.message),
    });
    return (await this.log.load()).entries.length;
  }

  shell(line: string): void {
    execSync(line, { cwd: this.dir.path });
  }

  /** Two writes fill a segment. */
  async write(count = 1): Promise<void> {
    for (let n = 0; n < count; n++)
      await this.log.append({ entries: [entry(++this.#last, 1, "x".repeat(350))], hardState: { term: 1, vote: null } });
  }

  async looked(times = 3): Promise<void> {
    const wanted = this.#looks + times;
    await eventually("it looks again", () => this.#looks >= wanted || this.said.join().includes("was running"));
  }
}

function scene(title: string, play: (scene: Scene) => Promise<void>, watchMs = 1): void {
  test(title, async () => {
    const made = new Scene();
    try {
      await made.open(watchMs);
      await made.write();
      await play(made);
    } finally {
      await made.log.close();
      made.dir.remove();
    }
  });
}

const SWAP = "cp -a data copy; mv data old; mv copy data";
const onOtherDevice = (found: FileIdentity): FileIdentity => Object.assign(found, { dev: found.dev + 1n });

for (const line of [
  "cp -a data copy; rm -r data; ln -s copy data",
  SWAP,
  "cp -a data/raft copy; mv data/raft old; mv copy data/raft",
  "cp data/raft/*.log copy; mv copy data/raft/*.log",
  "mv data old; mkdir -p data/raft; touch data/raft/0000000009.log",
  "rm -r data",
  "rm data/raft/*",
]) {
  scene(`an idle log fails after: ${line}`, async (s) => {
    s.shell(line);
    await s.looked();
    assert.match(s.said.join(), /was (?:replaced|deleted) while/);
    await assert.rejects(s.write(), { code: "storage-failed" });
  });
}

for (const line of ["mv data new; ln -s new data", "cp -al data copy; rm -r data; mv copy data"]) {
  scene(`a log goes on after: ${line}`, async (s) => {
    s.shell(line);
    await s.looked();
    await s.write(5);
    await s.log.close();
    assert.equal(await s.open(1), 6);
  });
}

scene("a log that is away warns once and keeps all entries, and starts segments again once it is back", async (s) => {
  s.shell("mv data away; mkdir data");
  await s.looked();
  await s.write(5);
  await s.log.compact(5, 1);
  assert.equal(s.said.length, 1);
  assert.match(s.said.join(), /no longer in/);
  s.shell("rmdir data; mv away data");
  await s.looked();
  await s.write();
  assert.equal(readdirSync(`${s.dir.path}/data/raft`).length, 2);
  await s.log.close();
  assert.equal(await s.open(1), 7);
});

scene("a new device number, an I/O error and the log's own deletions are no loss", async (s) => {
  let index = 0;
  for (s.distort of [s.distort, onOtherDevice, () => Promise.reject(new Error("EIO"))]) {
    await s.looked();
    for (let n = 0; n < 20; n++) await s.write().then(() => s.log.compact(++index, 1));
  }
  assert.deepEqual(s.said, []);
});

scene("a look that hangs holds up no write", async (s) => {
  const resume = await new Promise<() => void>((hangs) => {
    s.distort = (found) => new Promise((resolve) => hangs(() => resolve(found)));
    // The log's own timer does not keep the process alive.
    void s.looked(1);
  });
  s.distort = (found) => found;
  await s.write(5);
  await s.log.compact(6, 1);
  resume();
  await s.looked();
  assert.deepEqual(s.said, []);
});

scene("an exact copy on another device is found without anybody's write", async (s) => {
  s.shell(SWAP);
  s.distort = onOtherDevice;
  await eventually("it is found", () => s.said.join().includes("was replaced"));
});

async function rollIntoCopy(s: Scene): Promise<void> {
  s.shell(SWAP);
  await assert.rejects(s.write(5), /was replaced/);
  await s.log.close();
  assert.equal(await s.open(1), 1);
}
scene("no new segment goes into a copy, even between two looks", rollIntoCopy, HUNG_MS);

async function compactBesideCopy(s: Scene): Promise<void> {
  s.shell(SWAP);
  await assert.rejects(s.log.compact(1, 1), /was replaced/);
}
scene("the original is not compacted for a snapshot that went into a copy", compactBesideCopy, HUNG_MS);

scene("a release leaves the lock of an agent that has started in the directory's place", async (s) => {
  const path = `${s.dir.path}/locked`;
  const first = await acquireDataDir(path);
  s.shell("mv locked old");
  const second = await acquireDataDir(path);
  await first.release();
  await assert.rejects(acquireDataDir(path), { code: "conflict" });
  s.shell("rm -r locked");
  await second.release();
});
