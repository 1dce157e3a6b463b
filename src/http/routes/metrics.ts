// /v1/agent/metrics: https://developer.hashicorp.com/consul/api-docs/agent#view-metrics.
import { agentMetrics } from "../../agent/actions/self.ts";
import { metricsSummary, PROMETHEUS_TYPE, prometheusText } from "../../agent/telemetry/metrics-format.ts";
import { stringifyJson } from "../../util/json.ts";
import type { Context } from "../handler-context.ts";
import { lineStream } from "../line-stream.ts";
import { JSON_TYPE, reply, type Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

/** The metrics routes. */
export const metricsRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/agent/metrics",
    params: ["format"],
    summary: "Reads the last ten seconds of metrics, or all metrics in Prometheus format",
    handle: metrics,
  },
  {
    method: "GET",
    path: "/v1/agent/metrics/stream",
    params: [],
    summary: "Streams the metrics, one object at the end of each interval",
    handle: stream,
  },
];

/** Consul needs `prometheus_retention_time` for Prometheus output. Here the setting only makes idle series expire. */
async function metrics(c: Context): Promise<Reply> {
  const metrics = await c.act(agentMetrics, null);
  if (wantsPrometheus(c)) return reply(200, ["Content-Type", PROMETHEUS_TYPE], prometheusText(metrics));
  return c.reply(metricsSummary(metrics, metrics.interval));
}

function wantsPrometheus(c: Context): boolean {
  if (c.query.get("format") === "prometheus") return true;
  // Accepting generic text is not enough, because browsers and curl do that too.
  return /application\/openmetrics-text|text\/plain; *version=0\.(4\.0|0\.4)/i.test(c.request.header("accept") ?? "");
}

/** How many intervals are buffered for a slow reader before new ones are dropped. */
const INTERVALS_MAX = 6;

async function stream(c: Context): Promise<Reply> {
  const metrics = await c.act(agentMetrics, null);
  return lineStream(c, agentMetrics, { type: JSON_TYPE, linesMax: INTERVALS_MAX }, (send) =>
    metrics.follow((interval) => send(() => stringifyJson(metricsSummary(metrics, interval)))),
  );
}
