// Slow and cut links inside a datacenter. Each row says how release 0.5.0 fails it.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { eventually, eventuallyWorks } from "../../support/eventually.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { CUT, type Link } from "./links.ts";
import {
  ask,
  beside,
  fill,
  get,
  listFilled,
  put,
  raftFigure,
  send,
  times,
  transfer,
  untilTransferred,
  withoutElection,
} from "./requests.ts";
import type { Row, Scene, Servers, SetupName } from "./scene.ts";

const LARGE_BYTES = 400_000;
const BURST_VALUES = 10;
const BURST_LINK: Link = { kbits: 6000, queueMs: 100, roundTripMs: 20 };

/** Writes large values at the leader all at once, and waits until both followers have them. */
export async function burst(scene: Scene, { all, leader, followers }: Servers, write = put): Promise<void> {
  await scene.links.among(all, BURST_LINK);
  const meters = await Promise.all(followers.map((follower) => scene.links.meter(all, follower)));
  await transfer("the burst reaches both followers", BURST_VALUES * LARGE_BYTES, meters, async () => {
    await Promise.all(times(BURST_VALUES, (at) => write(leader, `large/${at}`, randomBytes(LARGE_BYTES))));
    const index = await raftFigure(leader, "last_log_index");
    for (const follower of followers)
      await eventually(
        `${follower.name} has the values`,
        async () => (await raftFigure(follower, "applied_index")) >= index,
      );
  });
}

/** 0.5.0 gives a batch of entries two seconds, and then sends it again, for ever. */
const burstOfWrites: Row = {
  title: "a burst of large writes between servers on thin links fails no write",
  usual: "node, secured",
  async play(scene) {
    const servers = await scene.threeServers();
    const { all, leader } = servers;
    await withoutElection(all, () => beside([() => put(leader, "small", "x")], () => burst(scene, servers)));
  },
};

/** The same deadline keeps 0.5.0's follower behind. */
const catchUp = (where: string, bytes: number, link: Link, usual: SetupName): Row => ({
  title: `a follower catches up ${where}`,
  usual,
  async play(scene) {
    const { all, leader, followers } = await scene.threeServers();
    const [behind, other] = followers;
    await withoutElection(all, async () => {
      await scene.links.between([behind], [leader, other], CUT);
      await fill(leader, bytes);
      const index = await raftFigure(leader, "applied_index");
      const meter = await scene.links.meter(all, behind);
      await scene.links.between([behind], [leader, other], link);
      const hasCaughtUp = async (): Promise<boolean> => (await raftFigure(behind, "applied_index")) >= index;
      await beside([() => put(leader, "small", "x")], () =>
        untilTransferred("the follower catches up", bytes, [meter], hasCaughtUp),
      );
    });
  },
});

/** Makes a client agent use a follower, and returns that follower. The links show where its writes go. */
async function moveToFollower(scene: Scene, client: ServerProcess, servers: Servers): Promise<ServerProcess> {
  const { leader, followers } = servers;
  await scene.links.between([client], [leader], CUT);
  const used = await eventuallyWorks("the client agent uses a follower", async () => {
    const meters = await Promise.all(followers.map((follower) => scene.links.meter([client], follower)));
    await put(client, "trace", randomBytes(100_000));
    const carried = await Promise.all(meters.map((read) => read()));
    return followers.find((_, at) => carried[at]! >= 100_000);
  });
  await scene.links.between([client], [leader], {});
  return used;
}

/** 0.5.0 leaves a server only if it is silent, so the renewals never reach the leader. */
export const followerWithoutLeader: Row = {
  title: "a client agent leaves a follower that cannot reach the leader, and keeps its lock",
  usual: "bun",
  async play(scene) {
    const servers = await scene.threeServers();
    const { all, leader } = servers;
    const client = await scene.clientAgent(servers);
    const follower = await moveToFollower(scene, client, servers);
    const newSession = async (): Promise<string> =>
      (await send<{ ID: string }>(leader, "session/create", { TTL: "10s", NodeChecks: [] })).ID;
    const session = await newSession();
    await put(client, `lock?acquire=${session}`, "x");
    await withoutElection(all, async () => {
      await scene.links.between([follower], [leader], CUT);
      // Nobody renews this later session. Once it has expired, only a renewal after the cut can have kept the lock.
      const unrenewed = await newSession();
      const hasExpired = async (): Promise<boolean> =>
        (await get<unknown[]>(leader, `session/info/${unrenewed}`)).length === 0;
      const failures = new Set<string>();
      // A renewal may fail or hang until the client agent has moved on, so the next does not wait for it.
      const renew = async (): Promise<void> =>
        void send(client, `session/renew/${session}`, {}).catch((error: Error) => failures.add(error.message));
      await beside([renew], () => eventually("the session without renewals expires", hasExpired));
      const [lock] = await get<{ Session?: string }[]>(leader, "kv/lock");
      assert.ok(lock?.Session === session, `the lock is lost. The renewals said:\n${[...failures].join("\n")}`);
      await put(client, "after", "x");
    });
  },
};

/** In 0.5.0, a ping waits behind the pages, and the writes fail with "leadership lost". */
const listAtClientAgent: Row = {
  title: "a client agent on a thin link lists megabytes, and its writes succeed meanwhile",
  async play(scene) {
    const bytes = 3_000_000;
    const servers = await scene.threeServers();
    const { all, leader } = servers;
    const client = await scene.clientAgent(servers);
    const count = await fill(leader, bytes);
    await scene.links.between([client], all, { kbits: 2000, queueMs: 1000, roundTripMs: 20 });
    const meter = await scene.links.meter(all, client);
    await withoutElection(all, () =>
      beside([() => put(client, "small", "x"), () => get(client, "kv/ready")], () =>
        transfer("the list arrives", bytes, [meter], () => listFilled(client, count)),
      ),
    );
  },
};

/** 0.5.0 waits 500 ms for the leader's read index, which takes two round trips. */
const farConsistentRead: Row = {
  title: "consistent reads work at a follower 270 ms away",
  usual: "deno",
  async play(scene) {
    const { all, leader, followers } = await scene.threeServers({ roundTripMs: 270 });
    await withoutElection(all, async () => {
      for (const value of times(5, String)) {
        await put(leader, "key", value);
        assert.equal(await (await ask(followers[0], "GET", "kv/key?consistent&raw")).text(), value);
      }
    });
  },
};

/** test/sim/bounds counts the round trips, and bench/links measures them with real packets. */
const farAgents: Row = {
  title: "agents 100 ms apart serve a watch and consistent reads beside many writers",
  usual: "bun",
  async play(scene) {
    const servers = await scene.threeServers();
    const { all, leader, followers } = servers;
    const client = await scene.clientAgent(servers);
    await scene.links.among([...all, client], { roundTripMs: 100 });
    const write = async (writer: number): Promise<void> => {
      for (let left = 10; left > 0; left -= 1) await put(leader, `bulk/${writer}`, randomBytes(36_000));
    };
    const watch = async (): Promise<void> => {
      const index = (await ask(followers[0], "GET", "kv/ready?consistent")).headers.get("x-consul-index");
      const value = `after ${index}`;
      const [reply] = await Promise.all([
        ask(followers[0], "GET", `kv/ready?raw&index=${index}`),
        put(client, "ready", value),
      ]);
      assert.equal(await reply.text(), value);
    };
    await withoutElection(all, () => beside([watch], () => Promise.all(times(32, write))));
  },
};

export const DATACENTER_ROWS: readonly Row[] = [
  burstOfWrites,
  catchUp("on a thin link", 4_000_000, { kbits: 4000, queueMs: 100, roundTripMs: 20 }, "deno"),
  catchUp("300 ms away", 10_000_000, { roundTripMs: 300 }, "bun"),
  followerWithoutLeader,
  listAtClientAgent,
  farConsistentRead,
  farAgents,
];
