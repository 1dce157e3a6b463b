// The remedies of `doctor` for a backup with a key.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Node } from "../../server/cluster.ts";
import { BACKUP, KEY_A, MemoryObjects } from "../backup/support.ts";
import { examine, found, three, type } from "./doctor-support.ts";

const START_MS = Date.UTC(2030, 0, 1);
const KEY_FILE = "/etc/proconsul/backup.key";

async function backedUp(t: TestContext, more: Partial<typeof BACKUP> = {}) {
  const storage = new MemoryObjects();
  storage.keys = KEY_A;
  const lacking = new Set<string>();
  const made = await three(t, {
    configOf: ({ name }) => ({ backup: lacking.has(name) ? null : { ...BACKUP, keyFile: KEY_FILE, ...more } }),
    archiveOf: ({ cluster }) => storage.place(() => START_MS + cluster.nowMs),
  });
  const restart = async (node: Node): Promise<void> => {
    await node.crash();
    await node.restart();
    await made.cluster.advance(60_000);
  };
  return { ...made, storage, lacking, restart };
}

test("`doctor` says to copy the block to servers that lack it, whichever of them leads", async (t) => {
  const { cluster, leader, nodes, lacking, restart } = await backedUp(t);
  const others = nodes.filter((node) => node !== leader);
  for (const node of others) {
    lacking.add(node.name);
    await restart(node);
  }
  const first = await found(leader, "backup");
  assert.match(
    `${first.Problem} ${first.Remedy}`,
    /has no backup block.* Copy the backup block of the leader, and its key/,
  );
  assert.deepEqual(first.Commands, ["systemctl restart proconsul"]);

  await leader.crash();
  await cluster.untilLeader(others);
  await leader.restart();
  await cluster.advance(15_000);
  const second = await found(leader, "backup");
  assert.ok(second.Remedy.startsWith(`Copy the backup block of ${leader.name},`), second.Remedy);
  assert.deepEqual(second.Commands, first.Commands);

  lacking.clear();
  for (const node of others) await restart(node);
  assert.ok((await examine(leader)).Passed.includes("backup"));
});

test("each `backup verify` that `doctor` prints has the key file", async (t) => {
  const { cluster, leader, storage } = await backedUp(t, { verifies: false });
  const archive = async (_url: string, file: string) => ({
    ...storage.access(),
    ...(file !== KEY_FILE && { keys: [] }),
  });
  const works = async (problem: RegExp): Promise<void> => {
    const { Problem, Commands } = await found(leader, "backup");
    assert.match(Problem, problem);
    storage.before = () => {};
    const { code, err } = await type(leader, Commands[0]!, { archive, wall: () => START_MS + cluster.nowMs });
    assert.equal(code, 0, err);
  };
  await works(/No snapshot .* has passed a test restore/);
  storage.before = () => Promise.reject(new Error("no route to the bucket"));
  await cluster.run(leader.fetch("PUT", "/v1/kv/a", "1"));
  await cluster.advance(120_000);
  await works(/no route to the bucket/);
});

test("`doctor` asks for a URL that has a password, and does not show it", async (t) => {
  const { leader } = await backedUp(t, { verifies: false, to: "redis://:hunter2@store/0" });
  assert.deepEqual((await found(leader, "backup")).Commands, [
    `proconsul backup verify -unproven -key-file=${KEY_FILE} -datacenter=dc1 '<backup.to>'`,
  ]);
});
