// A scenario describes a run as data. Together with the code, it fully determines the run. It is generated from a seed,
// or loaded from a file such as a shrunk failure.
import type { BackupConfig } from "../../src/config/backup.ts";
import { Random } from "../../src/util/random.ts";
import { FORMAT_VERSIONS } from "../../src/version.ts";
import { type AlertTimes, makeAlertTimes } from "./alerts/receivers.ts";
import { makeBackupConfig } from "./backup/bucket.ts";
import { FORMING_SERVERS, isFormingFault, makeExpects, makeOldServers } from "./forming/mixes.ts";
import { makeSlowLinks, type SlowLinks, slowSettings } from "./slow-links/plan.ts";
import { HELD_FORMAT } from "./releases.ts";
import { between, chance, exponential, pick, Streams } from "./streams.ts";
import { type AclSettings, makeAclSettings } from "./acl-settings.ts";

/** A scheduled fault. */
export interface FaultInstance {
  kind: string;
  atMs: number;
  /** Its duration, unless it is instantaneous. */
  forMs: number;
  /** Each fault has its own random stream, so removing one does not change the others. */
  seed: number;
  /** The datacenter's number, from 0, if there are several. */
  site?: number;
}

/** The cluster settings that the seed chooses. */
export interface Settings {
  /** The ranges of message latency and sync time. */
  latencyMs: readonly [number, number];
  syncMs: readonly [number, number];
  /** Entries of this size leave the memory, and are read back from the disk. Absent: none do, as on a Worker. */
  largeBytesMin?: number;
  /** Raft settings. */
  snapshotThreshold: number;
  snapshotIntervalMs: number;
  trailingLogs: number;
  electionTimeoutMs: number;
  /** For how many election timeouts servers wait for a stalled one. Absent: no longer than for a dead one. */
  patience?: number;
  /** How many times slower gossip runs than in a `-dev` agent, which probes ten times a second. The default is 1. */
  gossipStretch?: number;
  /** The same factor for the WAN pool. */
  wanStretch?: number;
  /** Servers find each other by `retry_join` and `bootstrap_expect`; else they are given their group. */
  joining: boolean;
  /** Calls go over streams. Otherwise each is a message with a deadline, which may be lost or overtaken on its own. */
  hasStreams?: boolean;
  /** Extra one-way latency between datacenters, for the pairs 1-2, 1-3 and 2-3. */
  linkMs?: readonly number[];
  /** Configuration entries and some keys are replicated. */
  isReplicating?: boolean;
  /** If false, only configuration entries are replicated until a script changes this. */
  isCopying?: boolean;
}

/** A whole run. */
export interface Scenario {
  seed: number;
  /** The default is one. */
  datacenters?: number;
  /** Servers per datacenter. */
  servers: number;
  /** Adds a witness to a group of two servers. */
  witness?: true;
  /** Further servers per datacenter, which start as read replicas. */
  readReplicas?: number;
  /** Agents start on 0.8.0 in this format version, and are upgraded. */
  upgradeFrom?: number;
  /** Absent: ACLs are off. */
  acl?: AclSettings;
  /** `init` and invitations set the machines up, and agents renew their certificates. */
  setup?: true;
  /** With `setup`: the owner deletes tokens and restores snapshots. */
  restores?: true;
  /** Absent: no alerts. */
  alerts?: AlertTimes;
  /** Copies of an application use the real client. */
  apps?: true;
  /** Clients use expiring keys and counters. */
  expiring?: true;
  /** Applications give the real client several addresses. */
  failover?: true;
  /** With `failover`: the applications also contend for locks with `takeoverMs`. */
  shortLocks?: true;
  /** With `failover`: one agent of this kind runs 0.8.0. */
  oldAgent?: "client" | "server";
  /** Each server's `bootstrap_expect`. The servers then start at different times, under faults. */
  expects?: readonly number[];
  /** With `expects`: the numbers, from 0, of the servers that run 0.8.0. */
  oldServers?: readonly number[];
  /** Absent: the links have no rate. */
  slowLinks?: SlowLinks;
  /** Absent: no backups. */
  backup?: BackupConfig;
  /** How many rows the agents handle in one turn. Absent: the usual number, which no answer of a run reaches. */
  turnRows?: number;
  /** The number of client agents. */
  clients: number;
  /** How long faults happen. */
  chaosMs: number;
  opsPerSecond: number;
  /** The workload names. By default the seed picks them. */
  workloads?: readonly string[];
  settings: Settings;
  faults: FaultInstance[];
}

/** Options for generating a scenario. */
export interface ScenarioWishes {
  datacenters?: number;
  /** Two servers and a witness. */
  witness?: true;
  /** There are read replicas. */
  readReplicas?: true;
  /** Agents are upgraded from 0.8.0. */
  upgrade?: true;
  /** ACLs are on. */
  acl?: true;
  /** The servers back up to a faulty storage. */
  backup?: true;
  /** The servers send alerts to faulty receivers. */
  alerts?: true;
  /** Copies of an application use the real client. */
  apps?: true;
  /** Clients use expiring keys and counters. */
  expiring?: true;
  /** Applications give the real client several addresses. */
  failover?: true;
  /** With `failover`: the applications also contend for locks with `takeoverMs`. */
  shortLocks?: true;
  /** With `failover`: one agent runs 0.8.0. With `forming`: some servers do. */
  oldAgent?: true;
  /** Servers with mixed values of `bootstrap_expect` form the cluster under faults. */
  forming?: true;
  /** Large data crosses thin and far links. */
  slowLinks?: true;
  /** Turns are tiny, and clients read long lists. */
  wide?: true;
  /** `init` and invitations set the machines up. */
  setup?: true;
  /** With `setup`: the owner deletes tokens and restores snapshots. */
  restores?: true;
  servers?: number;
  clients?: number;
  chaosMs?: number;
  opsPerSecond?: number;
  workloads?: readonly string[];
  /** The allowed kinds of fault. The default is all. */
  kinds?: readonly string[];
  /** Names of kinds that stay off. */
  without?: readonly string[];
}

/** How a kind of fault is scheduled. */
export interface Rhythm {
  readonly name: string;
  /** The mean interval between occurrences, at the normal pace. */
  readonly everyMs: number;
  readonly lastsMs: readonly [number, number];
  /** It affects the links between datacenters. */
  readonly isFar?: boolean;
  /** It needs read replicas. */
  readonly isReadReplica?: boolean;
  /** It affects a witness. */
  readonly isWitness?: boolean;
  /** It affects the backup storage. */
  readonly isBackup?: boolean;
  /** It affects a receiver of alerts. */
  readonly isAlerts?: boolean;
  /** It affects the copies of an application. */
  readonly isApps?: boolean;
  /** It affects applications with several addresses. */
  readonly isFailover?: boolean;
  /** It needs machines that `init` set up. */
  readonly isSetup?: boolean;
}

/** In upgrade runs, this fault is always on and frequent. */
const UPGRADE = { name: "upgrade", everyMs: 40_000 };

const CHAOS_MS = 300_000;
/** Total requests per second. A busy cluster is slower to simulate, and a quiet one gets stuck in different ways. */
const RATES = [10, 10, 10, 10, 20, 20, 50, 100];
/** The same for several datacenters together. */
const FAR_RATES = [20, 20, 20, 20, 20, 40, 40, 80];
/** Runs with `--setup` spend their time on joins and renewals, so they are short and quiet, and gossip is slow. */
const SETUP = { chaosMs: 120_000, rates: [10], gossipStretch: 10, electionTimeouts: [1000, 2000, 3000] };
/** Runs with `--forming` are about their first moments. */
const FORMING = { chaosMs: 45_000, opsPerSecond: 10, clients: 0 };
/** Most runs with `--slow-links` have no faults, because only then must every request succeed. */
const SLOW_LINKS = { faultyShare: 0.25, chaosMs: 120_000, opsPerSecond: 10, clients: 1, datacenters: [1, 1, 2] };
const SERVERS = [3, 3, 3, 5];
/** The possible numbers of client agents. */
const CLIENTS = [0, 0, 1, 2];
/** For runs that are about forwarded requests too. */
const SOME_CLIENTS = [1, 2];
const READ_REPLICAS = [1, 1, 2, 3];
const TURN_ROWS = [2, 4, 16];
/** Client agents per datacenter in a federation. There are fewer, because it already has many servers. */
const FAR_CLIENTS = [0, 0, 0, 0, 0, 1, 1, 2];
/** The first is the agent's default. Longer timeouts spend less CPU time on heartbeats. */
const ELECTION_TIMEOUTS = [500, 1000, 2000, 3000];
/** An agent's is 10. With the shorter ones, frozen leaders are replaced more often. */
const GRACE_FACTORS = [2, 4, 10];
/** These range from a `-dev` agent's rate to Consul's default. Most are slow, or probes would dominate the run time. */
const GOSSIP_STRETCHES = [1, 4, 10, 10, 10, 10, 10, 10];
const WAN_STRETCHES = [2, 5, 10, 10, 10, 10, 10, 10];
/** The possible limits for the extra one-way latency between datacenters. */
const LINKS_MS = [5, 40, 150];
/** The other runs stand for transports that report no progress. */
const STREAMS_SHARE = 0.75;
/** No faults are injected before this time. */
const QUIET_MS = 3000;
/** The minimum and maximum share of fault kinds that are enabled. */
const ON_SHARE: readonly [number, number] = [0.1, 0.6];
/** Multipliers for the fault rate. */
const PACES = [0.5, 1, 1, 2];

/** Generates the scenario for a seed. */
export function makeScenario(seed: number, rhythms: readonly Rhythm[], wishes: ScenarioWishes = {}): Scenario {
  const { slowLinks, ...usual } = wishes;
  if (slowLinks === true) return makeSlowLinksScenario(seed, rhythms, usual);
  const { forming, ...others } = wishes;
  if (forming === true) return makeFormingScenario(seed, rhythms, others);
  const streams = new Streams(seed);
  const random = streams.of("scenario");
  const servers = pick(random, SERVERS);
  const chaosMs = wishes.chaosMs ?? (wishes.setup === true ? SETUP.chaosMs : CHAOS_MS);
  const settings = makeSettings(streams.of("settings"));
  if (wishes.setup === true) {
    settings.gossipStretch = SETUP.gossipStretch;
    settings.electionTimeoutMs = pick(streams.of("setup"), SETUP.electionTimeouts);
  }
  if (wishes.failover === true) settings.gossipStretch = Math.max(...GOSSIP_STRETCHES);
  const near = { share: between(random, ...ON_SHARE), pace: pick(random, PACES) };
  const { datacenters = 1 } = wishes;
  if (wishes.acl === true && (datacenters > 1 || wishes.upgrade === true))
    throw new Error("--acl cannot be combined with --datacenters or --upgrade");
  if (wishes.backup === true && (datacenters > 1 || wishes.upgrade === true || wishes.acl === true))
    throw new Error("--backup cannot be combined with --datacenters, --upgrade or --acl");
  if (wishes.wide === true && (datacenters > 1 || wishes.upgrade === true || wishes.backup === true))
    throw new Error("--wide cannot be combined with --datacenters, --upgrade or --backup");
  const { witness, upgrade, acl, backup, wide, setup, readReplicas } = wishes;
  if (setup === true && (datacenters > 1 || (witness ?? upgrade ?? acl ?? backup ?? wide ?? readReplicas) === true))
    throw new Error(
      "--setup cannot be combined with --datacenters, --witness, --upgrade, --acl, --backup, --wide or --read-replicas",
    );
  if (wishes.alerts === true && (datacenters > 1 || (upgrade ?? acl ?? backup ?? wide ?? setup) === true))
    throw new Error("--alerts cannot be combined with --datacenters, --upgrade, --acl, --backup, --wide or --setup");
  if (wishes.apps === true && (datacenters > 1 || (wishes.alerts ?? acl ?? backup ?? wide ?? setup) === true))
    throw new Error("--apps cannot be combined with --datacenters, --alerts, --acl, --backup, --wide or --setup");
  if (
    wishes.expiring &&
    (datacenters > 1 || (wishes.alerts ?? wishes.apps ?? upgrade ?? acl ?? backup ?? wide ?? setup))
  )
    throw new Error("--expiring can be combined only with --witness and --read-replicas");
  if (
    wishes.failover &&
    (datacenters > 1 || (wishes.alerts ?? wishes.apps ?? wishes.expiring ?? upgrade ?? acl ?? backup ?? wide ?? setup))
  )
    throw new Error("--failover can be combined only with --witness and --read-replicas");
  if (wishes.shortLocks && wishes.oldAgent) throw new Error("--short-locks cannot be combined with --old-agent");
  const clients = (acl ?? wide ?? setup ?? readReplicas) === true ? SOME_CLIENTS : CLIENTS;
  const federation = datacenters === 1 ? null : makeFederation(streams.of("federation"), datacenters);
  const faults = rhythms.flatMap((rhythm): FaultInstance[] => {
    const own = streams.of(`schedule ${rhythm.name}`);
    const { share, pace } = federation === null ? near : rhythm.isFar === true ? federation.far : federation.near;
    if (rhythm.isFar === true && federation === null) return [];
    if (rhythm.isWitness === true && wishes.witness !== true) return [];
    if (rhythm.isBackup === true && wishes.backup !== true) return [];
    if (rhythm.isAlerts === true && wishes.alerts !== true) return [];
    if (rhythm.isApps === true && wishes.apps !== true) return [];
    if (rhythm.isFailover === true && wishes.failover !== true) return [];
    if (rhythm.isSetup === true && setup !== true) return [];
    if (rhythm.isReadReplica === true && readReplicas !== true) return [];
    const isUpgrade = wishes.upgrade === true && rhythm.name === UPGRADE.name;
    const isOn =
      chance(
        own,
        (rhythm.isBackup ?? rhythm.isReadReplica) === true
          ? 0.5
          : (rhythm.isSetup ?? rhythm.isAlerts ?? rhythm.isApps ?? rhythm.isFailover) === true
            ? 0.7
            : share,
      ) || isUpgrade;
    if (wishes.kinds === undefined ? !isOn : !wishes.kinds.includes(rhythm.name)) return [];
    if (wishes.without?.includes(rhythm.name) === true) return [];
    const scheduled = schedule(isUpgrade ? { ...rhythm, ...UPGRADE } : rhythm, own, pace, chaosMs);
    if (federation !== null && rhythm.isFar !== true)
      for (const fault of scheduled) fault.site = own.below(datacenters);
    return scheduled;
  });
  faults.sort((a, b) => a.atMs - b.atMs);
  return {
    seed,
    ...(federation === null ? {} : { datacenters }),
    ...(wishes.witness === true ? { witness: true } : {}),
    ...(wishes.upgrade === true
      ? { upgradeFrom: pick(streams.of("upgrade"), [FORMAT_VERSIONS.max, HELD_FORMAT]) }
      : {}),
    ...(wishes.acl === true ? { acl: makeAclSettings(streams.of("acl")) } : {}),
    ...(wishes.backup === true ? { backup: makeBackupConfig(streams.of("backup")) } : {}),
    ...(wishes.alerts === true ? { alerts: makeAlertTimes(streams.of("alerts")) } : {}),
    ...(wishes.apps === true ? { apps: true } : {}),
    ...(wishes.expiring === true ? { expiring: true } : {}),
    ...(wishes.failover === true ? { failover: true } : {}),
    ...(wishes.shortLocks === true ? { shortLocks: true } : {}),
    ...(wishes.oldAgent === true ? { oldAgent: pick(streams.of("old agent"), ["client", "server"] as const) } : {}),
    ...(setup === true ? { setup } : {}),
    ...(setup === true && wishes.restores === true ? { restores: true } : {}),
    ...(readReplicas === true ? { readReplicas: pick(streams.of("read replicas"), READ_REPLICAS) } : {}),
    ...(wishes.wide === true ? { turnRows: pick(streams.of("turns"), TURN_ROWS) } : {}),
    servers: wishes.witness === true ? 2 : (wishes.servers ?? (federation === null ? servers : SERVERS[0]!)),
    clients: wishes.clients ?? pick(streams.of("clients"), federation === null ? clients : FAR_CLIENTS),
    chaosMs,
    opsPerSecond:
      wishes.opsPerSecond ??
      pick(streams.of("rate"), setup === true ? SETUP.rates : federation === null ? RATES : FAR_RATES),
    ...(wishes.workloads === undefined ? {} : { workloads: wishes.workloads }),
    settings: federation === null ? settings : { ...settings, ...federation.settings },
    faults,
  };
}

function makeFormingScenario(seed: number, rhythms: readonly Rhythm[], wishes: ScenarioWishes): Scenario {
  const { oldAgent, ...others } = wishes;
  const hasOtherSetUp = Object.entries(others).some(([name, wish]) => wish === true && name !== "readReplicas");
  if (hasOtherSetUp || (wishes.datacenters ?? 1) > 1)
    throw new Error("--forming can be combined only with --read-replicas and --old-agent");
  const random = new Streams(seed).of("expects");
  const servers = wishes.servers ?? pick(random, FORMING_SERVERS);
  if (servers < 2) throw new Error("--forming needs at least two servers");
  const usual = makeScenario(
    seed,
    rhythms.filter(({ name }) => isFormingFault(name)),
    { ...FORMING, ...others, servers },
  );
  for (const fault of usual.faults) fault.atMs -= QUIET_MS;
  return {
    ...usual,
    expects: makeExpects(random, servers),
    ...(oldAgent === true && { oldServers: makeOldServers(random, servers) }),
    settings: { ...usual.settings, joining: true },
  };
}

function makeSlowLinksScenario(seed: number, rhythms: readonly Rhythm[], wishes: ScenarioWishes): Scenario {
  if (Object.values(wishes).includes(true))
    throw new Error("--slow-links can be combined only with --datacenters and --servers");
  const random = new Streams(seed).of("slow links");
  const { chaosMs, opsPerSecond, clients } = SLOW_LINKS;
  const isFaulty = chance(random, SLOW_LINKS.faultyShare) || wishes.kinds !== undefined;
  const datacenters = pick(random, SLOW_LINKS.datacenters);
  const usual = makeScenario(seed, isFaulty ? rhythms : [], { chaosMs, opsPerSecond, clients, datacenters, ...wishes });
  return {
    ...usual,
    chaosMs: usual.faults.length === 0 ? 0 : usual.chaosMs,
    settings: { ...usual.settings, ...slowSettings(random) },
    slowLinks: makeSlowLinks(random, (usual.datacenters ?? 1) * (usual.servers + usual.clients)),
  };
}

/** The probability that a kind of fault is enabled, and the multiplier for its rate. */
interface Climate {
  share: number;
  pace: number;
}

/**
 * Links between datacenters get their own faults. Local faults are rarer than in a single-datacenter run, so that
 * sometimes only a link is broken.
 */
function makeFederation(
  random: Random,
  datacenters: number,
): { near: Climate; far: Climate; settings: Partial<Settings> } {
  const near = { share: pick(random, [0, 0.05, 0.1, 0.2, 0.3]), pace: pick(random, [0.25, 0.5, 1]) };
  const far = { share: between(random, 0.2, 0.8), pace: pick(random, [0.5, 1, 2]) };
  const links = (datacenters * (datacenters - 1)) / 2;
  const linkMs = Array.from({ length: links }, () => Math.round(between(random, 0, pick(random, LINKS_MS))));
  const isReplicating = chance(random, 0.6);
  return { near, far, settings: { linkMs, isReplicating, wanStretch: pick(random, WAN_STRETCHES) } };
}

function schedule({ name, everyMs, lastsMs }: Rhythm, random: Random, pace: number, chaosMs: number): FaultInstance[] {
  const faults: FaultInstance[] = [];
  const mean = everyMs / pace;
  for (let atMs = QUIET_MS + exponential(random, mean); atMs < chaosMs; atMs += exponential(random, mean)) {
    const forMs = Math.round(between(random, ...lastsMs));
    faults.push({ kind: name, atMs: Math.round(atMs), forMs, seed: random.next() });
  }
  return faults;
}

function makeSettings(random: Random): Settings {
  const joining = chance(random, 0.25);
  const latencyMs = pick<readonly [number, number]>(random, [
    [0.2, 1],
    [1, 3],
    [3, 15],
  ]);
  const syncMs = pick<readonly [number, number]>(random, [
    [0.1, 0.5],
    [1, 4],
    [4, 12],
  ]);
  const snapshotThreshold = pick(random, [50, 200, 1000]);
  const trailingLogs = pick(random, [5, 50, 200]);
  return {
    latencyMs,
    syncMs,
    snapshotThreshold,
    snapshotIntervalMs: pick(random, [2000, 10_000]),
    trailingLogs,
    electionTimeoutMs: pick(random, ELECTION_TIMEOUTS),
    gossipStretch: pick(random, GOSSIP_STRETCHES),
    joining,
    patience: pick(random, GRACE_FACTORS),
    hasStreams: chance(random, STREAMS_SHARE),
    // Few entries of a run are really large. These sizes release all of them, about half, and as many as on a machine.
    largeBytesMin: pick(random, [1, 1, 100, 2048]),
  };
}
