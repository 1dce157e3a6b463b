// The metrics reference, from what running servers register.
import { openStream } from "../../src/features/mesh/xds/server.ts";
import { CATALOG_NAMES } from "../../src/http/route-metrics.ts";
import type { Platform } from "../../src/platform.ts";
import { loadAllLazy } from "../../src/util/lazy.ts";
import type { Labels } from "../../src/util/metric-instruments.ts";
import { MemoryObjects } from "../../test/features/backup/support.ts";
import { startTestAgent, type TestAgent } from "../../test/support/agent.ts";
import { fakeHost } from "../../test/support/host.ts";
import { code, codeList, joinAlike, page, plain, table } from "./markdown.ts";
import { populate, SETTINGS } from "./sample-requests.ts";

const INTRODUCTION = `\`GET /v1/agent/metrics\` returns the last ten seconds as JSON. Add \`?format=prometheus\` for Prometheus.
See [monitoring](../operating/monitoring.md) for what to alert on.

Names start with \`consul.\` (\`telemetry.metrics_prefix\`). For Prometheus, dots and hyphens become underscores, and samples
become summaries. Times are in milliseconds. Some metrics appear only on servers, on the leader, or after their first use.`;

/** A secondary datacenter, so that the replication and audit metrics exist. A test agent has no network. */
const SECONDARY = {
  primary_datacenter: "dc2",
  remote_datacenters: [{ name: "dc2", address: "https://dc2.invalid", token: "0123456789abcdef" }],
  kv_replication: [{ from: "dc2", prefix: "shared/" }],
  backup: { to: "s3://bucket" },
  alerts: { receivers: [{ name: "ops", url: "https://alerts.invalid" }] },
  audit: { enabled: true, sink: { main: { path: "audit.json" } } },
  telemetry: { enable_host_metrics: true, otlp_endpoint: "https://metrics.invalid" },
  acl: { enabled: true, enable_token_replication: true },
};

interface Metric {
  name: string;
  kind: string;
  help: string;
  labels: Labels;
}

/** Renders the page. */
export async function metricsPage(): Promise<string> {
  const all = [...(await metricsOf(SETTINGS, populateWithCa)), ...(await metricsOf(SECONDARY, measureLink))].map(
    (metric) => ({ ...metric, name: metric.name.replace(/(?<=^fsm\.config_entry\.).*/, "<kind>") }),
  );
  const rows = [...new Map(all.map((metric) => [metric.name, metric])).values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, kind, labels, help }) => [
      code(name),
      kind,
      codeList(labels.map(([label]) => label)),
      meaningOf(help),
    ]);
  return page("Metrics", INTRODUCTION, table(["name", "type", "labels", "meaning"], joinAlike(rows)));
}

/** Leaves out what only repeats the metric's name, so that a family of metrics shares one row. */
const meaningOf = (help: string): string =>
  plain(help)
    .replace(/apply one \S+ command$/, "apply one command of this type")
    .replace(
      /(?<=(?:successful|failed) requests to )\/v1\/catalog\/\S+$/,
      "the route of the matching `client.api.catalog_*`",
    );

/** A link has metrics once it has been measured. */
async function measureLink(server: TestAgent): Promise<void> {
  const link = server.agent.network.client.linkTo(SECONDARY.remote_datacenters[0]!);
  link.distance.roundTripMs = 1;
  link.heard();
  await server.advance(10_000);
}

async function populateWithCa(server: TestAgent): Promise<void> {
  await populate(server);
  await server.fetch("GET", "/v1/connect/ca/roots");
  // A route's metrics exist from its first request on.
  for (const path of CATALOG_NAMES.keys()) await server.fetch("OPTIONS", path.replace("*", "any"));
  // A test agent has no listeners.
  server.agent.instruments.connectionRefused("http");
  server.agent.instruments.connectionEvicted("http");
  // The metrics of xDS exist from the first stream on.
  await loadAllLazy();
  openStream(server.agent, { token: null, address: "", send: () => true, end() {} });
  await server.settle();
}

async function metricsOf(
  settings: Record<string, unknown>,
  use: (server: TestAgent) => Promise<unknown>,
): Promise<Metric[]> {
  const platform: Partial<Platform> = {
    host: fakeHost(),
    openArchive: async () => new MemoryObjects().place(() => 0),
    rotatedFile: () => ({ write() {}, close() {} }),
  };
  const server = await startTestAgent({ settings, platform });
  try {
    await use(server);
    // Some gauges exist only on a platform that reports its certificates.
    Object.assign(server.platform, {
      tls: { expiries: () => ["cert", "ca"].map((kind) => ({ kind, expiresAtMs: 0 })) },
    });
    const { metrics } = server.agent;
    return [...metrics.series, ...metrics.readGauges().map((gauge) => ({ ...gauge, kind: "gauge" }))];
  } finally {
    await server.stop();
  }
}
