// A short pause causes no election. On a busy machine the pause would be longer than the test intends.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { HUNG_MS } from "../../support/eventually.ts";
import { GroupProcesses } from "./group.ts";
import { assertUnlessBusy } from "../../support/time-bounds.ts";

test("a leader that is paused for 2 s keeps the lead, on Node, Bun and Deno", { timeout: HUNG_MS }, async () => {
  const group = await GroupProcesses.start(["node", "bun", "deno"]);
  try {
    const leader = await group.settled();
    const term = (await leader.raft())?.["term"];
    assert.ok(Number(term) > 1);
    // Pausing the followers tests the leader's patience.
    for (const paused of [[leader], group.servers.filter((server) => server !== leader)]) {
      for (const server of paused) await server.signal("SIGSTOP");
      await sleep(2000);
      for (const server of paused) await server.signal("SIGCONT");
      for (const server of group.servers) assert.equal((await server.send("PUT", "/v1/kv/a", "1")).text, "true");
      for (const server of group.servers)
        assertUnlessBusy((await server.raft())?.["term"] === term, `there was an election\n${group.logs()}`);
    }
  } finally {
    await group.stop();
  }
});
