// Runs a large pool of gossip machines on the virtual network, with an agent's timings, tags and admission rules.
//   node --max-old-space-size=7500 bench/gossip/virtual.ts [--members 1000] [--seed 1] [--seconds 60] [--progress]
//     [scenario …]
// The scenarios are idle, dead, loss, restart, rack, partition and start. They share one pool, except for the start.
// bench/README.md has the heap settings for 5,000 members.
//
// Times are virtual, and the network has no limit on bandwidth. Bytes are what a member sends: every message of one
// member in 50 is encoded, and ENVELOPE_BYTES are added. CPU time is this process's, so it includes the network and the
// collection of a very large heap, but neither decoding nor sockets. scripted.ts measures a whole agent.
import { parseArgs } from "node:util";
import { lanRules } from "../../src/agent/pool/join-refusals.ts";
import { encodeAnswer, encodeRequest } from "../../src/codec/gossip-message.ts";
import { LAN_TIMINGS } from "../../src/gossip/options.ts";
import { pushPullScale, suspicionTimeoutMs } from "../../src/gossip/scaling.ts";
import type { GossipEffect, MemberRecord } from "../../src/gossip/types.ts";
import { fillPool, type Host, Network } from "../../test/gossip/network.ts";
import { ENVELOPE_BYTES, fleetRecord } from "./fleet.ts";

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    members: { type: "string", default: "1000" },
    seed: { type: "string", default: "1" },
    seconds: { type: "string", default: "60" },
    progress: { type: "boolean", default: false },
  },
});
const [size, seed, seconds] = [flags.members, flags.seed, flags.seconds].map(Number) as [number, number, number];

const SAMPLE_EVERY = 50;
/** The members that the others join through, as they would through the servers. */
const SEEDS = 3;
const WAIT_MS_MAX = 900_000;
const STEP_MS = 100;
const RULES = lanRules("dc1");

const records = Array.from({ length: size }, (_, at) => fleetRecord(at, "5f0c2b7e9d314a68"));
const sampled = new Set(records.filter((_, at) => at % SAMPLE_EVERY === SAMPLE_EVERY - 1).map(({ name }) => name));

/** A pool, and what its members did since the last report. */
class Pool {
  readonly loss = { loss: 0 };
  readonly network: Network = new Network(Object.assign(this.loss, { seed, isLean: true }));
  /** Whether a member's view that the named one has failed is right. */
  isLost: (host: Host, name: string) => boolean = () => false;
  #wronged = new Set<string>();
  #bytes = 0;
  #startMs = 0;
  #cpu = process.cpuUsage();

  constructor() {
    this.network.onEffect = (host, effect) => this.#note(host, effect);
    if (flags.progress) this.#showProgress();
  }

  /** Shows the cost so far and one member's view, every five virtual seconds. */
  #showProgress(): void {
    const { now, hosts } = this.network;
    const { user, system } = process.cpuUsage();
    const gossip = hosts[SEEDS - 1]?.gossip;
    console.error(
      `${now / 1000} s: ${((user + system) / 1e6).toFixed(0)} s of CPU, ${(process.memoryUsage.rss() / 1e9).toFixed(1)} GB, ` +
        `false deaths ${this.#wronged.size}, ${JSON.stringify({ ...gossip?.states, ...gossip?.queueDepths })}`,
    );
    this.network.at(now + 5000, () => this.#showProgress());
  }

  #note(host: Host, effect: GossipEffect): void {
    if (effect.type === "call" || effect.type === "respond") {
      if (!sampled.has(host.name)) return;
      const bytes = effect.type === "call" ? encodeRequest(effect.message) : encodeAnswer(effect.message);
      this.#bytes += ENVELOPE_BYTES + bytes.length;
    } else if (effect.type === "member") {
      if (effect.event === "failed" && !this.isLost(host, effect.member.name)) this.#wronged.add(effect.member.name);
    } else if (effect.type === "left") this.network.kill(host);
  }

  add({ name, address, tags }: MemberRecord): Host {
    return this.network.add(name, { address, tags, mergeRules: RULES });
  }

  join(record: MemberRecord): void {
    const addresses = records.slice(0, SEEDS).map(({ address }) => address);
    this.network.step(this.add(record), { type: "join", ref: 1, addresses, ignoreOld: true });
  }

  /** Runs until the condition holds at every running member, and returns how many seconds that took. */
  until(holds: (host: Host) => boolean): string {
    const { network } = this;
    const startMs = network.now;
    while (!network.hosts.every((host) => !host.isUp || holds(host))) {
      if (network.now - startMs > WAIT_MS_MAX) return `NOT WITHIN ${WAIT_MS_MAX / 1000} s`;
      network.run(STEP_MS);
    }
    return `${((network.now - startMs) / 1000).toFixed(1)} s`;
  }

  /** Runs until every member knows `alive` members that are alive and not suspect. */
  agree(alive: number): string {
    return this.until(({ gossip }) => gossip.states.alive === alive && gossip.states.suspect === 0);
  }

  /** Runs until no updates are queued. */
  quiet(): string {
    return this.until(({ gossip }) => gossip.queueDepths.members + gossip.queueDepths.intents === 0);
  }

  report(name: string, outcome: string): void {
    const elapsedS = (this.network.now - this.#startMs) / 1000;
    const { user, system } = process.cpuUsage(this.#cpu);
    const each = this.#bytes / sampled.size / 1000;
    console.log(
      `${name}: ${outcome}\n  false deaths ${this.#wronged.size}; a member in ${elapsedS.toFixed(0)} s: ` +
        `${each.toFixed(0)} KB (${(each / elapsedS).toFixed(2)} KB/s), ${((user + system) / 1000 / size).toFixed(1)} ms ` +
        `of CPU; the process: ${((user + system) / 1e6).toFixed(0)} s, ${(process.memoryUsage.rss() / 1e9).toFixed(1)} GB`,
    );
    this.reset();
  }

  reset(): void {
    this.#wronged = new Set();
    this.#bytes = 0;
    this.#startMs = this.network.now;
    this.#cpu = process.cpuUsage();
  }

  /** Kills members, and returns the time until all others know. */
  fail(victims: readonly MemberRecord[]): string {
    const names = new Set(victims.map(({ name }) => name));
    this.isLost = (_, name) => names.has(name);
    for (const { address } of victims) this.network.kill(this.network.byAddress.get(address)!);
    return this.agree(size - victims.length);
  }

  /** Starts killed members again, and returns the time until all know. */
  revive(victims: readonly MemberRecord[]): string {
    for (const record of victims) this.join(record);
    return this.agree(size);
  }
}

/** A pool in which all know all. The first three early push-pulls are over, and the rest count in the scenarios. */
function settledPool(): Pool {
  const pool = new Pool();
  for (const record of records) pool.add(record);
  fillPool(pool.network);
  pool.network.run(25_000);
  return pool;
}

const SCENARIOS: Record<string, (pool: Pool) => void> = {
  idle(pool) {
    pool.network.run(pushPullScale(LAN_TIMINGS.pushPullIntervalMs, size));
    pool.report("idle", "one interval of push-pull");
  },
  dead(pool) {
    const times: string[] = [];
    for (const victim of records.slice(SEEDS, SEEDS + 5)) {
      times.push(pool.fail([victim]));
      pool.revive([victim]);
      pool.quiet();
    }
    const minMs = suspicionTimeoutMs(LAN_TIMINGS.suspicionMult, size, LAN_TIMINGS.probeIntervalMs);
    pool.report("one dead member, five times", `known to all after ${times.join(", ")}; least suspicion ${minMs} ms`);
  },
  loss(pool) {
    pool.loss.loss = 0.05;
    pool.network.run(seconds * 1000);
    pool.loss.loss = 0;
    pool.report("5 % loss", `all agree ${pool.agree(size)} after it ends`);
  },
  restart(pool) {
    const { network } = pool;
    // At this pace, the whole pool would take 1,000 s.
    const gapMs = 1_000_000 / size;
    const some = records.slice(SEEDS, SEEDS + Math.floor((seconds * 1000) / gapMs));
    for (const record of some) {
      network.step(network.byAddress.get(record.address)!, { type: "leave" });
      network.at(network.now + 15_000, () => pool.join(record));
      network.run(gapMs);
    }
    network.run(15_000);
    pool.report(`a rolling restart of ${some.length}`, `all agree ${pool.agree(size)} after the last is back`);
  },
  rack(pool) {
    const rack = records.slice(-size / 10);
    pool.report(`${rack.length} fail`, `known to all after ${pool.fail(rack)}, quiet ${pool.quiet()} later`);
    pool.report("they start again", `all agree after ${pool.revive(rack)}, quiet ${pool.quiet()} later`);
  },
  partition(pool) {
    const { hosts } = pool.network;
    const sides = new Map(hosts.map((host, at) => [host.name, (host.side = at % 2)]));
    pool.isLost = (host, name) => sides.get(name) !== sides.get(host.name);
    pool.report(
      "a partition into halves",
      `each knows its half after ${pool.agree(size / 2)}, quiet ${pool.quiet()} later`,
    );
    for (const host of hosts) host.side = 0;
    pool.isLost = () => false;
    pool.report("it heals", `all agree after ${pool.agree(size)}, quiet ${pool.quiet()} later`);
  },
};

function start(): void {
  const pool = new Pool();
  for (const [at, record] of records.entries()) pool.network.at((at * 1000) / size, () => pool.join(record));
  pool.network.run(1000);
  pool.report("all start in a second", `all agree ${pool.agree(size)} after the last`);
  pool.report("the queues drain", `quiet after ${pool.quiet()}`);
}

function shared(names: readonly string[]): void {
  const pool = settledPool();
  for (const name of names) {
    pool.quiet();
    pool.isLost = () => false;
    pool.reset();
    SCENARIOS[name]!(pool);
  }
}

const known = [...Object.keys(SCENARIOS), "start"];
const chosen = positionals.length === 0 ? known : positionals;
if (!chosen.every((name) => known.includes(name)) || !(size >= 50 && size % 10 === 0) || !(seconds > 0))
  throw new Error(
    `the scenarios are ${known.join(", ")}; --members is a multiple of 10 from 50; --seconds is positive`,
  );
console.log(`${size} members, seed ${seed}`);
if (chosen.some((name) => name !== "start")) shared(chosen.filter((name) => name !== "start"));
if (chosen.includes("start")) start();
