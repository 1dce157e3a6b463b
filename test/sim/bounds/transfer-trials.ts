// Entries, lists, snapshots and history cross a thin link once.
import assert from "node:assert/strict";
import type { LinkSettings } from "../links/host-links.ts";
import { link, SHORT_LOG, THINNEST, times, type Trial } from "./lab.ts";

/** Heartbeats and gossip take about a fifth of the thinnest link to a server. */
const THINNEST_OVERHEAD_MAX = 1.5;

const burst: Trial = {
  title: "a burst of large writes reaches followers on thin links once",
  cluster: { servers: 3 },
  finds: ["fixed-deadline"],
  async run(lab) {
    const { leader, followers } = lab;
    lab.connect(followers, link(2000, 20, 100));
    await lab.withoutElection(() =>
      lab.carries(followers[0], 2_000_000, async () => {
        await Promise.all(times(5, (at) => lab.ask(leader, "PUT", `kv/large/${at}`, lab.noise(400_000))));
        await lab.untilCaughtUp();
      }),
    );
  },
};

const catchUp = (by: "log" | "snapshot", bug: string): Trial => ({
  title: `a follower on a thin link gets the ${by} once`,
  cluster: { servers: 3 },
  settings: by === "log" ? {} : SHORT_LOG,
  finds: [bug],
  async run(lab) {
    const [behind] = lab.followers;
    const heal = lab.cut(behind);
    await lab.fill(2_000_000);
    if (by === "snapshot") await lab.cutLog();
    // By then the streams are closed, with the entries that waited in them.
    await lab.world.sleep(20_000);
    lab.connect([behind], link(2000, 20, 100));
    heal();
    await lab.withoutElection(() => lab.carries(behind, 2_000_000, () => lab.untilCaughtUp()));
  },
});

const forwarded = (way: string, cluster: NonNullable<Trial["cluster"]>): Trial[] => [
  {
    title: `a long list is read ${way} once`,
    cluster,
    finds: ["page-asked-twice"],
    async run(lab) {
      const { outsider } = lab;
      await lab.fill(2_500_000);
      lab.connect([outsider], link(2000, 150));
      await lab.carries(outsider, 2_500_000, () => lab.ask(outsider, "GET", "kv/fill/?recurse&dc=dc1"));
    },
  },
  {
    title: `a snapshot is saved ${way} at the size of its file`,
    cluster,
    finds: ["save-uncompressed"],
    async run(lab) {
      const { leader, outsider } = lab;
      await lab.fill(3_000_000, 0.25);
      const file = await lab.ask(leader, "GET", "snapshot");
      lab.connect([outsider], THINNEST);
      await lab.carries(outsider, file.length, () => lab.ask(outsider, "GET", "snapshot?dc=dc1"));
    },
  },
  {
    title: `a snapshot is restored ${way} at the size of its file`,
    cluster,
    finds: ["restore-uncompressed"],
    async run(lab) {
      const { leader, outsider } = lab;
      await lab.fill(3_000_000, 0.25);
      const file = await lab.ask(leader, "GET", "snapshot");
      lab.connect([outsider], THINNEST);
      await lab.carries(leader, file.length, () => lab.ask(outsider, "PUT", "snapshot?dc=dc1", file));
    },
  },
];

const restoreAtFollowers = (settings: LinkSettings, bytes: number, slow: 1 | 2): Trial => ({
  title: `a restore reaches ${slow === 1 ? "a follower" : "both followers"} once, on ${settings.kbits} kbit/s`,
  cluster: { servers: 3 },
  finds: ["entries-sent-twice"],
  async run(lab) {
    const { leader, followers } = lab;
    await lab.fill(bytes);
    const file = await lab.ask(leader, "GET", "snapshot");
    await lab.untilCaughtUp();
    lab.connect(followers.slice(0, slow), settings);
    await lab.withoutElection(() =>
      lab.carries(
        followers[0],
        file.length,
        async () => {
          await lab.ask(leader, "PUT", "snapshot", file);
          await lab.untilCaughtUp();
        },
        settings === THINNEST ? THINNEST_OVERHEAD_MAX : undefined,
      ),
    );
  },
});

const history: Trial = {
  title: "a new server fetches the history once",
  settings: SHORT_LOG,
  finds: ["history-deadline"],
  async run(lab) {
    const { leader, world } = lab;
    await lab.ask(leader, "PUT", "kv/old", "1");
    const [old] = await lab.get<[{ ModifyIndex: number }]>(leader, "kv/old");
    await lab.ask(leader, "PUT", "kv/old", "2");
    await lab.fill(750_000);
    await lab.ask(leader, "DELETE", "kv/fill/?recurse");
    await lab.cutLog();
    const replica = world.addServer(true);
    lab.connect([replica], THINNEST);
    world.start(replica);
    // The history has each large value once: as deleted.
    await lab.carries(
      replica,
      750_000,
      async () => {
        await lab.untilCaughtUp();
        await lab.untilWorks(async () =>
          assert.equal(await lab.get(replica, `kv/old?raw&stale&at=${old.ModifyIndex}`), 1),
        );
      },
      THINNEST_OVERHEAD_MAX,
    );
  },
};

export const TRANSFER_TRIALS: readonly Trial[] = [
  burst,
  catchUp("log", "fixed-deadline"),
  catchUp("snapshot", "snapshot-part-sent-twice"),
  ...forwarded("through a client agent", { clients: 1 }),
  ...forwarded("from another datacenter", { datacenters: 2 }),
  restoreAtFollowers(link(25_000, 30), 5_000_000, 2),
  restoreAtFollowers(THINNEST, 1_500_000, 1),
  restoreAtFollowers(THINNEST, 1_500_000, 2),
  history,
];
