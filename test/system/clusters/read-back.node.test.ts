// A server that was away gets large values from the leader's files, or by a snapshot if those are damaged.
import assert from "node:assert/strict";
import { closeSync, globSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { GroupProcesses } from "./group.ts";

const KEYS = 12;
const valueOf = (key: number): string => `value ${key};`.repeat(25_000);

/** Changes one byte of a value in a server's log. */
function damage(dir: string, value: string): void {
  const [path] = globSync(join(dir, "**/0000000001.log"));
  const at = readFileSync(path!).indexOf(value);
  assert.ok(at > 0);
  const file = openSync(path!, "r+");
  writeSync(file, "!", at);
  closeSync(file);
}

for (const isDamaged of [false, true])
  test(`a follower catches up from ${isDamaged ? "a damaged" : "an intact"} log`, { timeout: HUNG_MS }, async (t) => {
    const group = await GroupProcesses.start(["node", "node", "node"], { words: ["-log-level=info"] });
    t.after(() => group.stop());
    const leader = await group.settled();
    const away = group.servers.find((server) => server !== leader)!;
    await away.signal("SIGKILL");
    for (let key = 0; key < KEYS; key++)
      assert.equal((await leader.send("PUT", `/v1/kv/${key}`, valueOf(key), HUNG_MS)).status, 200);
    // Either of the others may lead by the time that it returns.
    if (isDamaged)
      for (const { name } of group.servers) if (name !== away.name) damage(join(group.dir, name), valueOf(2));
    away.start();
    await group.settled();
    for (let key = 0; key < KEYS; key++)
      assert.ok((await away.send("GET", `/v1/kv/${key}?stale&raw`, undefined, HUNG_MS)).text === valueOf(key));
    assert.equal(away.log.includes("installed snapshot"), isDamaged);
    assert.equal(/failed to read entries for another server.*log is damaged/.test(group.logs()), isDamaged);
  });
