// What agents of two builds must do together. Each function takes the builds' entry files.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { eventually, eventuallyWorks } from "../../support/eventually.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { startFirst, withSmallCalls } from "./federation-rows.ts";
import type { Link } from "./links.ts";
import {
  ask,
  beside,
  fill,
  get,
  inBatches,
  listFilled,
  put,
  raftFigure,
  times,
  untilTransferred,
  withoutElection,
} from "./requests.ts";
import type { Scene, Servers } from "./scene.ts";

/** A link on which no request may fail. */
const MODERATE: Link = { kbits: 50_000, roundTripMs: 40 };
const LARGE_BYTES = 400_000;
const LARGE_VALUES = 4;
const LIST_BYTES = 3_000_000;
const SNAPSHOT_ENTRIES = 50;

/** With these settings, a follower that has missed a hundred writes needs a snapshot. */
export const SHORT_LOG = {
  raft_snapshot_threshold: SNAPSHOT_ENTRIES,
  raft_snapshot_interval: "1s",
  raft_trailing_logs: 10,
};

/** Starts three servers, and makes the one of the first build their leader. */
export async function serversLedBy(scene: Scene, tools: string[]): Promise<Servers> {
  const { all } = await scene.threeServers({}, tools);
  const [leader, ...followers] = all as [ServerProcess, ServerProcess, ServerProcess];
  await eventuallyWorks(`${leader.name} leads three voters`, async () => {
    type Peer = { ID: string; Node: string; Leader: boolean; Voter: boolean };
    const peers = (await get<{ Servers: Peer[] }>(leader, "operator/raft/configuration")).Servers;
    const { ID, Leader } = peers.find(({ Node }) => Node === leader.name)!;
    if (!Leader) await ask(leader, "POST", `operator/raft/transfer-leader?id=${ID}`);
    return Leader && peers.filter(({ Voter }) => Voter).length === all.length;
  });
  for (const server of all) await eventuallyWorks(`${server.name} can write`, () => put(server, "ready", "x"));
  return { all, leader, followers };
}

/** Writes large values all at once and reads them back, lists what `fill` wrote, and saves a snapshot. */
async function largeRequests(agent: ServerProcess, count: number, datacenter = "dc1"): Promise<void> {
  const dc = `dc=${datacenter}`;
  await Promise.all(
    times(LARGE_VALUES, async (at) => {
      const value = randomBytes(LARGE_BYTES);
      await put(agent, `large/${at}?${dc}`, value);
      const read = await (await ask(agent, "GET", `kv/large/${at}?raw&consistent&${dc}`)).bytes();
      assert.ok(value.equals(read), `large/${at} differs at ${agent.name}`);
    }),
  );
  await listFilled(agent, count, `&${dc}`);
  const snapshot = await (await ask(agent, "GET", `snapshot?${dc}`)).bytes();
  assert.ok(snapshot.length >= LIST_BYTES, `the snapshot from ${agent.name} has only ${snapshot.length} bytes`);
}

const smallCalls = (agent: ServerProcess) => [() => put(agent, "small", "x"), () => get(agent, "kv/ready?consistent")];

/** Stops a follower until the leader has dropped the entries that it lacks, and lets it catch up. */
async function catchUpBySnapshot(scene: Scene, { all, leader, followers }: Servers): Promise<void> {
  const [behind, other] = followers;
  // A cut link would not do: if it healed before the leader's calls timed out, their entries would still arrive.
  await behind.signal("SIGKILL");
  // The same keys again and again, so that the log would be too large to pass for the snapshot below.
  await fill(leader, LIST_BYTES);
  await fill(leader, LIST_BYTES);
  await fill(leader, LIST_BYTES);
  const count = await fill(leader, LIST_BYTES);
  const index = await raftFigure(leader, "applied_index");
  await inBatches(2 * SNAPSHOT_ENTRIES, () => put(leader, "small", "x"));
  await eventually(
    "the leader takes a snapshot",
    async () => (await raftFigure(leader, "last_snapshot_index")) > index,
  );
  const meter = await scene.links.meter(all, behind);
  behind.start();
  const bytes = LIST_BYTES + LARGE_VALUES * LARGE_BYTES;
  const hasCaughtUp = async (): Promise<boolean> => Number((await behind.raft())?.applied_index) >= index;
  await beside(smallCalls(other), () => untilTransferred("the snapshot arrives", bytes, [meter], hasCaughtUp));
  await listFilled(behind, count, "&stale");
}

/** Large requests at the leader and at a follower, which then needs a snapshot. The scene must have `SHORT_LOG`. */
export async function leaderAndFollowers(scene: Scene, leaderTool: string, followerTool: string): Promise<void> {
  const servers = await serversLedBy(scene, [leaderTool, followerTool, followerTool]);
  const { all, leader, followers } = servers;
  await withoutElection(all, async () => {
    await scene.links.among(all, MODERATE);
    await beside(all.flatMap(smallCalls), async () => {
      const count = await fill(leader, LIST_BYTES);
      await largeRequests(leader, count);
      await largeRequests(followers[0], count);
    });
    await catchUpBySnapshot(scene, servers);
  });
}

/** Large requests at a client agent. */
export async function serversAndClientAgent(scene: Scene, serverTool: string, clientTool: string): Promise<void> {
  const servers = await scene.threeServers({}, [serverTool, serverTool, serverTool]);
  const { all, leader } = servers;
  const client = await scene.clientAgent(servers, clientTool);
  await withoutElection(all, async () => {
    await scene.links.among([...all, client], MODERATE);
    const count = await fill(leader, LIST_BYTES);
    await beside(smallCalls(client), () => largeRequests(client, count));
  });
}

/** Large requests from each datacenter to the other. */
export async function twoDatacenters(scene: Scene, firstTool: string, secondTool: string): Promise<void> {
  const dc1 = await startFirst(scene, {}, firstTool);
  const { dc2, calls } = await withSmallCalls(scene, dc1, MODERATE, secondTool);
  const callBack = (): Promise<true> => put(dc1, "small?dc=dc2", "x");
  await eventuallyWorks("dc1 reaches dc2", callBack);
  await withoutElection([dc1, dc2], () =>
    beside([...calls, callBack], async () => {
      await largeRequests(dc2, await fill(dc1, LIST_BYTES), "dc1");
      await largeRequests(dc1, await fill(dc2, LIST_BYTES), "dc2");
    }),
  );
}
