// Snapshots and history cross the thinnest link that the manual names. Each row says how release 0.5.0 fails it.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { eventually, eventuallyWorks } from "../../support/eventually.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { startFirst, startSecond } from "./federation-rows.ts";
import { CUT, type Link } from "./links.ts";
import { SHORT_LOG } from "./mixed-versions.ts";
import { assertCarried, CROSSES_ONCE } from "./overhead.ts";
import { ask, fill, get, inBatches, put, raftFigure, withoutElection } from "./requests.ts";
import { type Row, type Scene, type Setup, TOOL } from "./scene.ts";

const THINNEST: Link = { kbits: 256, roundTripMs: 600 };
const NODE_AND_BUN: readonly Setup[] = [{ runtime: "node", isSecured: true }, { runtime: "bun" }];

/** Runs `work`, and checks what has arrived at `to` meanwhile. */
async function crossesOnce(scene: Scene, from: ServerProcess[], to: ServerProcess, work: () => Promise<number>) {
  const meter = await scene.links.meter(from, to);
  const payload = await work();
  assertCarried(await meter(), payload, CROSSES_ONCE);
}

/** Writes 3 MB that gzip shrinks to a quarter. */
const fillLoosely = (server: ServerProcess): Promise<void> =>
  inBatches(60, (at) => put(server, `fill/${at}`, Buffer.concat([randomBytes(12_500), Buffer.alloc(37_500)])));

const WAYS = {
  "through a client agent": (scene: Scene, leader: ServerProcess) => scene.clientAgent({ leader }),
  async "from another datacenter"(scene: Scene, dc1: ServerProcess) {
    const dc2 = await startSecond(scene, dc1, {});
    await eventuallyWorks("dc2 reaches dc1", () => get(dc2, "kv/ready?dc=dc1"));
    return dc2;
  },
};

/** 0.5.0 sends the state uncompressed, and discards it while a part is still on its way. */
const saves = Object.entries(WAYS).map(([way, start], at): Row => ({
  title: `a snapshot is saved ${way}, on 256 kbit/s at 600 ms`,
  usual: at === 0 ? "deno" : "node",
  async play(scene) {
    const server = await startFirst(scene);
    await fillLoosely(server);
    const agent = await start(scene, server);
    await scene.links.between([server], [agent], THINNEST);
    await crossesOnce(scene, [server], agent, async () => {
      const file = await (await ask(agent, "GET", "snapshot?dc=dc1")).bytes();
      assert.ok(gunzipSync(file).length > 3_000_000);
      return file.length;
    });
  },
}));

/** 0.5.0 sends the state uncompressed. */
const restores = Object.entries(WAYS).map(([way, start], at): Row => ({
  title: `a snapshot is restored ${way}, on 256 kbit/s at 600 ms`,
  setups: NODE_AND_BUN,
  usual: at === 0 ? "bun" : "node, secured",
  async play(scene) {
    const server = await startFirst(scene);
    await fillLoosely(server);
    const file = await (await ask(server, "GET", "snapshot")).bytes();
    await ask(server, "DELETE", "kv/fill/?recurse");
    const agent = await start(scene, server);
    await scene.links.between([server], [agent], THINNEST);
    await crossesOnce(
      scene,
      [agent],
      server,
      async () => (await ask(agent, "PUT", "snapshot?dc=dc1", file), file.length),
    );
    assert.equal((await get<string[]>(server, "kv/fill/?keys")).length, 60);
  },
}));

/** 0.5.0 waits five minutes for the part. */
const stalledSave: Row = {
  title: "a save whose server vanishes ends, and the agent's log names that server",
  setups: [{ runtime: "node" }],
  async play(scene) {
    const server = await startFirst(scene);
    await fill(server, 2_000_000);
    const agent = await scene.clientAgent({ leader: server });
    await scene.links.between([server], [agent], THINNEST);
    const reader = (await ask(agent, "GET", "snapshot")).body!.getReader();
    await reader.read();
    await scene.links.between([server], [agent], CUT);
    await assert.rejects(async () => {
      while (!(await reader.read()).done);
    }, /terminated/);
    await eventually("the log", () => new RegExp(`failed to read a snapshot.*${server.serverAddress}`).test(agent.log));
  },
};

/** 0.5.0 sends the parts again that were late. */
const restoreAtFollowers = (link: Link, bytes: number, slow: 1 | 2): Row => ({
  title: `a restore reaches ${slow === 1 ? "a follower" : "both followers"} once, on ${link.kbits} kbit/s at ${link.roundTripMs} ms`,
  setups: [{ runtime: "bun" }],
  async play(scene) {
    // Filling the group itself would open its send windows for perfect links, just before those become thin.
    const source = await scene.datacenter("dc1");
    await fill(source, bytes);
    const file = await (await ask(source, "GET", "snapshot")).bytes();
    const { all, leader, followers } = await scene.threeServers();
    const untilApplied = async (): Promise<void> => {
      const index = await raftFigure(leader, "applied_index");
      for (const each of followers)
        await eventually(`${each.name} has all`, async () => (await raftFigure(each, "applied_index")) >= index);
    };
    await untilApplied();
    for (const each of followers.slice(0, slow)) await scene.links.between([leader], [each], link);
    await withoutElection(all, () =>
      crossesOnce(scene, [leader], followers[0], async () => {
        await ask(leader, "PUT", "snapshot", file);
        await untilApplied();
        return file.length;
      }),
    );
  },
});

/** 0.5.0 gives each file ten seconds, and then asks for it again, for ever. */
const history: Row = {
  title: "a new server fetches the history, on 256 kbit/s at 600 ms",
  setups: NODE_AND_BUN,
  async play(scene) {
    // The history has each value once, as deleted.
    const bytes = 1_500_000;
    const server = await startFirst(scene, SHORT_LOG);
    await put(server, "old", "1");
    const index = (await ask(server, "GET", "kv/old")).headers.get("x-consul-index");
    await put(server, "old", "2");
    await fill(server, bytes);
    await ask(server, "DELETE", "kv/fill/?recurse");
    const deletedAt = await raftFigure(server, "last_log_index");
    await eventually("the log is cut", async () => {
      await inBatches(30, () => put(server, "small", "x"));
      return (await raftFigure(server, "last_snapshot_index")) > deletedAt + SHORT_LOG.raft_trailing_logs;
    });
    await scene.links.between([server], [scene.next], THINNEST);
    const meter = await scene.links.meter([server], scene.next);
    const replica = await scene.clientAgent({ leader: server }, TOOL, { server: true, read_replica: true });
    // Until then, the leader would answer for it.
    await eventually("it has caught up", async () => (await raftFigure(replica, "applied_index")) > deletedAt);
    const past = await eventuallyWorks("the past is there", () => ask(replica, "GET", `kv/old?raw&stale&at=${index}`));
    assert.equal(await past.text(), "1");
    assertCarried(await meter(), bytes, CROSSES_ONCE);
  },
};

export const SNAPSHOT_ROWS: readonly Row[] = [
  ...saves,
  ...restores,
  stalledSave,
  restoreAtFollowers({ kbits: 25_000, roundTripMs: 30 }, 20_000_000, 2),
  restoreAtFollowers(THINNEST, 1_500_000, 1),
  restoreAtFollowers(THINNEST, 1_500_000, 2),
  history,
];
