// The files in monitoring, evaluated by promtool. Its input is scraped from whole agents that go through
// faults on a virtual clock. Each scenario is one `dc`, so the rules must also keep datacenters apart.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import type { AgentTls, Platform } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { queryPacket } from "../../dns/ask.ts";
import { BACKUP, MemoryObjects } from "../../features/backup/support.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { fakeHost } from "../../support/host.ts";

const FOLDER = fileURLToPath(new URL("../../../monitoring/", import.meta.url));
const RULES = join(FOLDER, "alerts.yml");
const STEP_MS = 30_000;
const STEPS = 9;
const DAY_MS = 86_400_000;

interface Running {
  cluster: Cluster;
  leader: Node;
  followers: Node[];
  platform: Platform;
  archive: MemoryObjects;
}

interface Scenario {
  servers: number;
  hasClient?: boolean;
  backupEveryMs?: number;
  settings?: Record<string, unknown>;
  /** Happens once, after the first scrape. */
  fault?(running: Running): unknown;
  eachStep?(running: Running): unknown;
  /** Exactly these fire. */
  alerts: string[];
}

function expireIn(platform: Platform, file: string, days: { cert: number; ca: number }) {
  const all = Object.entries(days).map(([kind, left]) => ({
    kind,
    file,
    expiresAtMs: platform.wall() + left * DAY_MS,
  }));
  Object.assign(platform, { tls: { expiries: () => all } as unknown as AgentTls });
}

const SCENARIOS: Record<string, Scenario> = {
  healthy: {
    servers: 3,
    hasClient: true,
    fault: ({ platform }) => expireIn(platform, "", { cert: 3, ca: 365 }),
    alerts: [],
  },
  unhurried: { servers: 3, backupEveryMs: 300_000, alerts: [] },
  diverged: {
    servers: 3,
    fault({ followers }) {
      followers[0]!.mayStop = true;
      followers[0]!.server.state.hash = () => "corrupt";
    },
    alerts: ["StateDiverged", "AgentDown", "MembersFailed", "ServerUnhealthy", "NoFailureTolerance"],
  },
  leaderless: {
    servers: 2,
    fault: ({ cluster, leader }) => cluster.cut([leader]),
    alerts: ["NoLeader", "MembersFailed"],
  },
  unstable: {
    servers: 2,
    eachStep: ({ cluster, leader }) => cluster.run(leader.fetch("POST", "/v1/operator/raft/transfer-leader")),
    alerts: ["FrequentElections"],
  },
  overloaded: {
    servers: 1,
    fault({ cluster, platform }) {
      const wakeAt = platform.wakeAt.bind(platform);
      platform.wakeAt = (at) => wakeAt(at === null ? null : at + 400);
      platform.log.append = () => new Promise((resolve) => cluster.at(cluster.nowMs + 300, resolve));
    },
    alerts: ["EventLoopSlow", "SlowCommits"],
  },
  full: {
    servers: 1,
    fault({ platform }) {
      platform.log.append = () => Promise.reject(new OperationalError("disk-full", "no space left"));
    },
    alerts: ["DiskFull", "DiskAlmostFull", "ServerUnhealthy", "NoFailureTolerance"],
  },
  flooded: {
    servers: 1,
    hasClient: true,
    settings: { limits: { rpc_rate: 1, rpc_max_burst: 30, request_limits: { mode: "enforcing", read_rate: 1 } } },
    eachStep({ cluster }) {
      for (let i = 0; i < 50; i++) void cluster.nodes[1]!.fetch("GET", "/v1/kv/a");
    },
    alerts: ["RateLimited"],
  },
  isolated: {
    servers: 1,
    settings: {
      telemetry: { otlp_endpoint: "https://metrics.invalid" },
      remote_datacenters: [{ name: "dc2", address: "https://dc2.invalid", token: "0123456789abcdef" }],
      kv_replication: [{ from: "dc2", prefix: "shared/" }],
    },
    fault({ archive, platform }) {
      archive.before = () => Promise.reject(new OperationalError("unreachable", "connection refused"));
      const wall = platform.wall.bind(platform);
      platform.wall = () => wall() + 3 * DAY_MS;
    },
    alerts: ["DatacenterUnreachable", "ReplicationFailing", "MetricsSinkFailing", "BackupBehind", "BackupUnproven"],
  },
  expiring: {
    servers: 1,
    fault: ({ platform }) => expireIn(platform, "a.pem", { cert: 3, ca: 20 }),
    alerts: ["CertificateExpiresSoon", "AuthorityExpiresSoon"],
  },
  expired: {
    servers: 1,
    fault: ({ platform }) => expireIn(platform, "", { cert: 0, ca: 365 }),
    alerts: ["CertificateNotRenewed"],
  },
};

/** The values of each series, one for each step. */
const recorded = new Map<string, string[]>();
const dir = temporaryDir();
after(dir.remove);
before(async () => {
  for (const [dc, scenario] of Object.entries(SCENARIOS)) await record(dc, scenario);
});

async function start(dc: string, { servers, hasClient, settings, backupEveryMs = 10_000 }: Scenario): Promise<Running> {
  const archive = new MemoryObjects();
  const { telemetry, limits, remoteDatacenters, kvReplication } = testConfig({
    settings: { telemetry: { enable_host_metrics: true }, ...settings },
  });
  const cluster = await Cluster.start(servers, {
    config: { telemetry, limits, remoteDatacenters, kvReplication },
    configOf: ({ kind }) => (kind === "server" ? { backup: { ...BACKUP, everyMs: backupEveryMs } } : {}),
    platformOf: (node) => ({
      host: fakeHost(dc === "full" ? 0 : undefined),
      openArchive: async () => archive.place(() => node.running!.agent.platform.wall()),
    }),
  });
  const leader = await cluster.untilLeader();
  if (hasClient) await cluster.join("client");
  const followers = cluster.servers.filter((node) => node !== leader);
  return { cluster, leader, followers, archive, platform: leader.running!.agent.platform };
}

async function record(dc: string, scenario: Scenario) {
  const running = await start(dc, scenario);
  const { cluster, leader } = running;
  for (let step = 0; step < STEPS; step++) {
    if (step === 1) await scenario.fault?.(running);
    await cluster.advance(STEP_MS - 5000);
    await scenario.eachStep?.(running);
    void leader.fetch("PUT", "/v1/kv/a", String(step));
    void leader.running!.dns(queryPacket("A", "missing.service.consul"), "udp", "127.0.0.1");
    await cluster.advance(5000);
    for (const node of cluster.nodes) await scrape(dc, node, step);
  }
  await cluster.stop();
}

async function scrape(dc: string, node: Node, step: number) {
  const text =
    node.running === null ? "up 0" : `up 1\n${(await node.fetch("GET", "/v1/agent/metrics?format=prometheus")).text}`;
  for (const [, name, labels = "", value] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
    const series = `${name}{job="proconsul",dc="${dc}",instance="${dc}-${node.name}",${labels}}`;
    if (!recorded.has(series)) recorded.set(series, Array(STEPS).fill("stale"));
    recorded.get(series)![step] = value!;
  }
}

/** Checks that each expression returns 1 for exactly these label sets after the last step. */
function evaluate(expectations: [expr: string, labels: string[]][]) {
  const interval = `${STEP_MS}ms`;
  const unit = {
    interval,
    input_series: [...recorded].map(([series, values]) => ({ series, values: values.join(" ") })),
    promql_expr_test: expectations.map(([expr, all]) => ({
      expr,
      eval_time: `${(STEPS - 1) * STEP_MS}ms`,
      exp_samples: all.map((labels) => ({ labels, value: 1 })),
    })),
  };
  const file = join(dir.path, "test.json");
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], evaluation_interval: interval, tests: [unit] }));
  const { status, error, stdout, stderr } = spawnSync("promtool", ["test", "rules", file], { encoding: "utf8" });
  assert.equal(error, undefined, "this test needs promtool, from Debian's package prometheus");
  assert.equal(status, 0, stdout + stderr);
}

test("each monitoring alert fires only for its own fault", () => {
  const defined = readFileSync(RULES, "utf8").match(/(?<=alert: Proconsul)\w+/g);
  assert.deepEqual(new Set(Object.values(SCENARIOS).flatMap(({ alerts }) => alerts)), new Set(defined));
  evaluate(
    Object.entries(SCENARIOS).map(([dc, { alerts }]) => [
      `group by (alertname) (max_over_time(ALERTS{alertstate="firing",dc="${dc}"}[1h]))`,
      alerts.map((name) => `{alertname="Proconsul${name}"}`),
    ]),
  );
});

test("each query of each dashboard panel returns a number, with the labels that its legend uses", () => {
  const targets: { expr: string; legendFormat: string }[] = readdirSync(join(FOLDER, "grafana"))
    .flatMap((name) => JSON.parse(readFileSync(join(FOLDER, "grafana", name), "utf8")).panels)
    .flatMap((panel) => panel.targets);
  assert.ok(targets.length > 30);
  evaluate(
    targets.map(({ expr, legendFormat }) => {
      let query = expr.replaceAll("$__rate_interval", "2m").replaceAll(/\$(job|dc|instance)\b/g, ".*");
      // `vector` has no labels, so this removes the results that lack one.
      for (const [, label] of legendFormat.matchAll(/\{\{(\w+)\}\}/g)) query += ` unless on (${label}) vector(0)`;
      return [`group((${query}) >= 0)`, ["{}"]];
    }),
  );
});
