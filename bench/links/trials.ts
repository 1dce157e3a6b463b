// The trials. Each returns one figure, of which less is better.
import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Link } from "../../test/system/slow-links/links.ts";
import { type Agent, type Site, until } from "./site.ts";

const THINNEST: Link = { kbits: 256, roundTripMs: 600 };
const THIN: Link = { kbits: 2000, roundTripMs: 150 };
const FAR: Link = { roundTripMs: 100 };
const VALUE_BYTES = 50_000;
const ENTRIES = 2000;
/** In this time, the agents measure a link that has changed. */
const SETTLE_MS = 10_000;

async function inBatches(count: number, work: (at: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += 10)
    await Promise.all(Array.from({ length: Math.min(10, count - from) }, (_, at) => work(from + at)));
}

const fill = (agent: Agent, megabytes: number): Promise<void> =>
  inBatches((megabytes * 1e6) / VALUE_BYTES, (at) => agent.ask("PUT", `kv/fill/${at}`, randomBytes(VALUE_BYTES)));

const ready = (agent: Agent, query = ""): Promise<unknown> =>
  until("a write", () => agent.ask("PUT", `kv/ready${query}`, "x"));

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return (performance.now() - startedMs) / 1000;
}

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!;

async function oneServer(site: Site): Promise<Agent> {
  const server = site.start({ server: true, bootstrap_expect: 1 });
  await ready(server);
  return server;
}

async function secondDatacenter(site: Site, dc1: Agent): Promise<Agent> {
  const dc2 = site.start({ server: true, bootstrap_expect: 1, retry_join_wan: [dc1.host] }, "dc2");
  await ready(dc2);
  await ready(dc2, "?dc=dc1");
  return dc2;
}

/** The leader comes first. */
async function servers(site: Site, link: Link, count = 3): Promise<[Agent, Agent, Agent, ...Agent[]]> {
  const hosts = site.hosts.slice(0, count);
  await site.links.among(
    hosts.map((host) => ({ host })),
    link,
  );
  const all = hosts.map(() => site.start({ server: true, bootstrap_expect: count, retry_join: hosts }));
  for (const server of all) await ready(server);
  const address = await all[0]!.ask<string>("GET", "status/leader");
  const leads = ({ host }: Agent): number => Number(address.startsWith(`${host}:`));
  return all.sort((a, b) => leads(b) - leads(a)) as [Agent, Agent, Agent, ...Agent[]];
}

const hasMark = (server: Agent): Promise<unknown> => until("the mark", () => server.ask("GET", "kv/mark?stale"));

/** The seconds until a follower behind this link has new values. The other two servers are near each other. */
async function catchUp(site: Site, link: Link, megabytes: number): Promise<number> {
  const [leader, near, far] = await servers(site, {});
  await site.links.between([leader, near], [far], link);
  return seconds(async () => {
    await fill(leader, megabytes);
    await leader.ask("PUT", "kv/mark", "x");
    await hasMark(far);
  });
}

/**
 * The seconds of the slowest consistent read at a follower, with its retries, while a value of 400 KB reaches all
 * servers. The followers share the leader's link of 256 kbit/s.
 */
async function thinLeader(site: Site, count: number, queueMs: number): Promise<number> {
  const [leader, ...followers] = await servers(site, {}, count);
  await until("all servers vote", async () => (await leader.ask<string[]>("GET", "status/peers")).length === count);
  await site.links.between([leader], followers, { kbits: 256, queueMs, roundTripMs: 50 });
  await sleep(SETTLE_MS);
  const written = new AbortController();
  let slowest = 0;
  const write = async (): Promise<void> => {
    await followers[0].ask("PUT", "kv/large", randomBytes(400_000));
    await leader.ask("PUT", "kv/mark", "x");
    for (const each of followers) await hasMark(each);
  };
  const read = async (follower: Agent): Promise<void> => {
    for (; !written.signal.aborted; await sleep(1000)) {
      const took = await seconds(() => until("a read", () => follower.ask("GET", "kv/ready?consistent")));
      slowest = Math.max(slowest, took);
    }
  };
  await Promise.all([write().finally(() => written.abort()), ...followers.map(read)]);
  return slowest;
}

/** These need much of the processor. */
export const BUSY_TRIALS: readonly string[] = ["far-writers", "thin-servers", "restore"];

export const TRIALS: Readonly<Record<string, (site: Site) => Promise<number>>> = {
  /** The median of 21 writes at the leader, in seconds. */
  async "far-write"(site) {
    const all = await servers(site, { roundTripMs: 150, losesOneIn: 100 });
    const times: number[] = [];
    while (times.length < 21) times.push(await seconds(() => all[0].ask("PUT", "kv/small", randomBytes(200))));
    return median(times);
  },
  /** From a write at one follower until a blocking query at the other returns it. The median of 15. */
  async "far-watch"(site) {
    const [, writer, watcher] = await servers(site, FAR);
    const times: number[] = [];
    while (times.length < 15) {
      const [{ ModifyIndex }] = await watcher.ask<[{ ModifyIndex: number }]>("GET", "kv/ready");
      const watch = watcher.ask("GET", `kv/ready?index=${ModifyIndex}`);
      // This read takes the same way, so the query is waiting by its end.
      await watcher.ask("GET", "kv/ready");
      const [time] = await Promise.all([seconds(() => watch), writer.ask("PUT", "kv/ready", String(times.length))]);
      times.push(time);
    }
    return median(times);
  },
  /** The median of 31 consistent reads at a follower, which overlap. */
  async "far-read"(site) {
    const [, follower] = await servers(site, FAR);
    const read = (): Promise<number> => seconds(() => follower.ask("GET", "kv/ready?consistent"));
    return median(await Promise.all(Array.from({ length: 31 }, (_, at) => sleep(70 * at).then(read))));
  },
  /** 400 writes of 36 KB by 32 writers, after 200 that open TCP's windows. */
  async "far-writers"(site) {
    const [leader] = await servers(site, FAR);
    const write = (left: number): Promise<unknown> =>
      Promise.all(
        Array.from({ length: 32 }, async (_, writer) => {
          while (left-- > 0) await leader.ask("PUT", `kv/bulk/${writer}`, randomBytes(36_000));
        }),
      );
    await write(200);
    return seconds(() => write(400));
  },
  /** Until both followers have 10 MB of new values. */
  async "thin-servers"(site) {
    const [leader, ...followers] = await servers(site, { kbits: 8000, roundTripMs: 50 });
    return seconds(async () => {
      await fill(leader, 10);
      await leader.ask("PUT", "kv/mark", "x");
      for (const each of followers) await hasMark(each);
    });
  },
  "lossy-follower": (site) => catchUp(site, { kbits: 8000, roundTripMs: 200, losesOneIn: 20 }, 1),
  "lossy-thin-follower": (site) => catchUp(site, { kbits: 256, queueMs: 1000, roundTripMs: 200, losesOneIn: 50 }, 0.5),
  "thin-leader-of-three": (site) => thinLeader(site, 3, 1000),
  "thin-leader-of-five": (site) => thinLeader(site, 5, 1000),
  "short-queue-of-three": (site) => thinLeader(site, 3, 100),
  "short-queue-of-five": (site) => thinLeader(site, 5, 100),
  /** Until both followers have a restored snapshot of 20 MB. */
  async restore(site) {
    const all = await servers(site, { roundTripMs: 30 });
    const [leader, ...followers] = all;
    await fill(leader, 20);
    await leader.ask("PUT", "kv/mark", "x");
    await site.run(leader, "snapshot save file");
    await leader.ask("DELETE", "kv/mark");
    for (const each of followers)
      await until("the deletion", () =>
        each.ask("GET", "kv/mark?stale").then(
          () => false,
          () => true,
        ),
      );
    await site.links.among(all, { kbits: 25_000, roundTripMs: 30 });
    return seconds(async () => {
      await site.run(leader, "snapshot restore file");
      for (const each of followers) await hasMark(each);
    });
  },
  /** `snapshot save` of 3 MB through a client agent. */
  async "client-save"(site) {
    const server = await oneServer(site);
    await fill(server, 3);
    await site.links.between([server], [{ host: site.hosts[1]! }], THINNEST);
    const client = site.start({ retry_join: [server.host] });
    await ready(client);
    return seconds(() => site.run(client, "snapshot save file"));
  },
  /** The bytes that reach the server for each byte of a snapshot of 750 KB, which a client agent restores. */
  async "restore-bytes"(site) {
    const server = await oneServer(site);
    await fill(server, 0.75);
    await site.run(server, "snapshot save file");
    const client = site.start({ retry_join: [server.host] });
    await ready(client);
    await site.links.between([server], [client], THINNEST);
    const carried = await site.links.meter([client], server);
    await site.run(client, "snapshot restore file");
    return (await carried()) / statSync(join(site.dir, "file")).size;
  },
  /** `kv export` of 5 MB from another datacenter. */
  async "wan-export"(site) {
    const dc1 = await oneServer(site);
    await fill(dc1, 5);
    await site.links.between([dc1], [{ host: site.hosts[1]! }], THIN);
    const dc2 = await secondDatacenter(site, dc1);
    return seconds(() => site.run(dc2, "kv export -datacenter=dc1 fill/"));
  },
  /** The kilobytes that two datacenters with 2,000 config entries exchange in a minute without changes. */
  async "wan-idle"(site) {
    const dc1 = await oneServer(site);
    const entry = (at: number): string =>
      JSON.stringify({ Kind: "service-defaults", Name: `s${at}`, Meta: { about: randomBytes(250).toString("hex") } });
    await inBatches(ENTRIES, (at) => dc1.ask("PUT", "config", entry(at)));
    const dc2 = await secondDatacenter(site, dc1);
    await until(
      "the entries",
      async () => (await dc2.ask<unknown[]>("GET", "config/service-defaults")).length === ENTRIES,
    );
    await site.links.between([dc1], [dc2], THIN);
    const meters = [await site.links.meter([dc1], dc2), await site.links.meter([dc2], dc1)] as const;
    await sleep(60_000);
    return ((await meters[0]()) + (await meters[1]())) / 1000;
  },
};
