import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { prometheusText } from "../../../src/agent/telemetry/metrics-format.ts";
import type { AgentTls } from "../../../src/platform.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { startTestAgent, type TestAgentOptions, testConfig } from "../../support/agent.ts";
import { pagedBody } from "../../support/paged-body.ts";
import { fakeHost } from "../../support/host.ts";

async function start(t: TestContext, telemetry: object, platform: TestAgentOptions["platform"] = {}) {
  const lines: string[] = [];
  const server = await startTestAgent({
    settings: { telemetry },
    platform: { host: fakeHost(), sendStatsd: async (_, sent) => void lines.push(...sent), ...platform },
  });
  t.after(() => server.stop());
  const sent = (part: string) => lines.filter((line) => line.includes(part));
  return { server, metrics: server.agent.metrics, sent };
}

const HOSTILE = `/v1/health/service/web?tag=${encodeURIComponent("a:1|c\nb,#c")}`;

test("the statsd sink sends each count exactly once, with host and label values in the name", async (t) => {
  const { server, metrics, sent } = await start(t, { statsd_address: ":8125", prefix_filter: ["-consul.raft"] });
  metrics.gauges((gauge) => [-5, Number.NaN].forEach((value) => gauge("signed", value, "")));
  for (let i = 0; i < 2; i++) await server.fetch("GET", HOSTILE);
  await server.advance(10_000);
  assert.deepEqual(sent("signed"), ["consul.web1.signed:0|g", "consul.web1.signed:-5|g"]);
  assert.deepEqual(sent("query-tags"), ["consul.health.service.query-tags.web.a_1_c_b__c:2|c"]);
  assert.deepEqual(sent(".raft."), []);
  await server.fetch("GET", HOSTILE);
  await server.stop();
  assert.deepEqual(sent("query.web"), ["consul.health.service.query.web:2|c", "consul.health.service.query.web:1|c"]);
});

test("the DogStatsD sink sends tags, and samples a busy timer down to 100 lines", async (t) => {
  const { server, metrics, sent } = await start(t, { dogstatsd_addr: "[::1]:8125", dogstatsd_tags: ["env:prod"] });
  const sample = metrics.sample("busy", "");
  for (let value = 1; value <= 12_345; value++) sample.add(value);
  await server.fetch("GET", HOSTILE);
  await server.advance(10_000);
  assert.deepEqual(sent("isLeader"), ["consul.server.isLeader:1|g|#env:prod"]);
  assert.deepEqual(sent("query-tags"), ["consul.health.service.query-tags:1|c|#env:prod,service:web,tag:a:1_c_b__c"]);
  assert.deepEqual(sent("pre_release"), []);
  const points = sent("busy").map((line) => /:([\d.]+)\|ms(?:\|@([\d.]+))?\|#/.exec(line)!);
  const total = (of: (value: number) => number) =>
    points.reduce((sum, [, value, rate = 1]) => sum + of(Number(value)) / Number(rate), 0);
  assert.deepEqual(
    [points.length, points[0]![1], points[1]![1], Math.round(total(() => 1))],
    [100, "1", "12345", 12_345],
  );
  assert.equal(
    points.reduce((sum, [, , rate = 1]) => sum + Math.trunc(1 / Number(rate)), 0),
    12_345,
  );
  assert.ok(Math.abs(total((value) => value) / sample.totalSum - 1) < 0.01);
});

test("a hanging telemetry sink is logged once, and delays shutdown by at most half a second", async (t) => {
  const signals: AbortSignal[] = [];
  const { server, metrics } = await start(
    t,
    { statsite_address: "a:1" },
    {
      sendStatsd: (_address, _lines, signal) =>
        signals.push(signal) === 3 ? Promise.resolve() : new Promise(() => {}),
    },
  );
  await server.advance(30_000);
  await Promise.all([server.stop(), server.advance(500)]);
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [true, true, false, true],
  );
  const logs = server.platform.logs.filter(({ fields }) => fields?.sink === "statsite");
  assert.deepEqual(
    logs.map(({ level }) => level),
    ["warn", "info"],
  );
  assert.equal(metrics.counter("telemetry.sink.failed", "", [["sink", "statsite"]]).totalSum, 3);
});

test("the OTLP sink reads a long reply to its end, and still finds the rejection at its start", async (t) => {
  const page = pagedBody('{"partialSuccess":{"rejectedDataPoints":"7","errorMessage":"');
  const { server } = await start(
    t,
    { otlp_endpoint: "http://otel:4318" },
    { fetch: async () => new Response(page.body) },
  );
  await server.advance(10_000);
  assert.equal(await page.ending, "read");
  assert.match(JSON.stringify(server.platform.logs), /rejected 7 data points/);
});

test("the OTLP sink reads the reply to its last push before the agent stops", async (t) => {
  const page = pagedBody();
  const fetch = async () => new Response(page.body);
  const { server } = await start(t, { otlp_endpoint: "http://otel:4318" }, { fetch });
  await server.stop();
  assert.equal(await page.ending, "read");
});

test("the OTLP sink leaves no stalled reply open when the agent stops", async (t) => {
  let open = 0;
  const fetch = async () => {
    open += 1;
    const start = (controller) => controller.enqueue(new Uint8Array(2000));
    return new Response(new ReadableStream({ start, cancel: () => void (open -= 1) }));
  };
  const { server } = await start(t, { otlp_endpoint: "http://otel:4318" }, { fetch });
  await server.advance(10_000);
  assert.equal(open, 1);
  await Promise.all([server.stop(), server.advance(500)]);
  await server.settle();
  assert.equal(open, 0);
});

test("the OTLP sink sends cumulative totals, and logs a rejection without the credentials", async (t) => {
  const requests: Request[] = [];
  const replies = [
    new Response("bad key s3cret", { status: 401 }),
    Response.json({}),
    Response.json({ partialSuccess: { rejectedDataPoints: "7" } }),
  ];
  const fetch = async (request: Request) => replies[requests.push(request) - 1] ?? Response.json({});
  const { server } = await start(t, { otlp_endpoint: "http://otel:4318", otlp_headers: { Key: "s3cret" } }, { fetch });
  for (let i = 0; i < 3; i++) {
    await server.fetch("GET", "/v1/health/service/web");
    await server.advance(10_000);
  }
  const last = requests[2]!;
  assert.deepEqual([last.headers.get("key"), last.redirect], ["s3cret", "manual"]);
  const body = await last.text();
  assert.doesNotMatch(body, /:null/);
  const { metrics } = JSON.parse(body).resourceMetrics[0].scopeMetrics[0];
  const named = (name: string) => metrics.find((metric: { name: string }) => metric.name === `consul.${name}`);
  assert.deepEqual(named("health.service.query").sum, {
    aggregationTemporality: 2,
    isMonotonic: true,
    dataPoints: [
      {
        attributes: [{ key: "service", value: { stringValue: "web" } }],
        startTimeUnixNano: "1893456000000000000",
        timeUnixNano: "1893456030000000000",
        asDouble: 3,
      },
    ],
  });
  assert.equal(named("api.http").summary.dataPoints[0].count, "3");
  assert.equal(named("server.isLeader").gauge.dataPoints[0].asDouble, 1);
  assert.deepEqual(
    server.platform.logs.flatMap(({ fields }) => fields?.error ?? []),
    [
      "http://otel:4318/v1/metrics replied with status 401",
      "http://otel:4318/v1/metrics rejected 7 data points: see its log",
    ],
  );
});

test("the OTLP sink honours Retry-After for up to ten minutes", async (t) => {
  const waits = ["25", "Tue, 01 Jan 2030 00:01:15 GMT", "soon", "86400"];
  const times: number[] = [];
  const fetch = async (request: Request) => {
    const wait = waits[times.length];
    times.push(Number(/"timeUnixNano":"(\d{10})/.exec(await request.text())?.[1]) % 86_400);
    return wait === undefined ? Response.json({}) : new Response("", { status: 429, headers: { "Retry-After": wait } });
  };
  const { server } = await start(t, { otlp_endpoint: "http://otel:4318" }, { fetch });
  for (let i = 0; i < 70; i++) await server.advance(10_000);
  assert.deepEqual(times, [10, 40, 80, 90, 690, 700]);
});

test("the OTLP sink sends units only if otlp_units is set", async (t) => {
  for (const otlp_units of [false, true]) {
    let body = "";
    const fetch = async (request: Request) => ((body = await request.text()), Response.json({}));
    const { server } = await start(t, { otlp_endpoint: "http://otel:4318", otlp_units }, { fetch });
    await server.fetch("GET", "/v1/health/service/web");
    await server.advance(10_000);
    const metrics: { name: string; unit?: string }[] = JSON.parse(body).resourceMetrics[0].scopeMetrics[0].metrics;
    const units = ["api.http", "state.nodes"].map((name) => metrics.find((each) => each.name.endsWith(name))!.unit);
    assert.deepEqual(units, [otlp_units ? "ms" : undefined, undefined]);
  }
});

test("invalid telemetry sink settings are refused or ignored", async (t) => {
  const config = (telemetry: object) => testConfig({ settings: { telemetry } }).telemetry;
  for (const address of ["host", "host:0", "unix:///a"])
    assert.deepEqual(config({ statsd_address: address }).statsdSinks, []);
  for (const url of ["otel:4318", "https://user:pass@otel"])
    assert.throws(() => config({ otlp_endpoint: url }), /must be http/);
  assert.throws(() => config({ otlp_endpoint: "http://a", otlp_headers: { a: "b\nc" } }), /printable ASCII/);
  const platform = { resolve: () => Promise.reject(new Error("no such host")) };
  await start(t, { dogstatsd_addr: "a:1" }, platform);
  await assert.rejects(start(t, { dogstatsd_addr: "a:1", retry_failed_connection: false }, platform), /no such host/);
});

test("host and runtime metrics have Consul's units, and percentages cover only the last interval", async (t) => {
  const { server, metrics, sent } = await start(t, { enable_host_metrics: true, dogstatsd_addr: "unix:///a" });
  await server.advance(20_000);
  for (const line of [
    "host.cpu.total:60|g|#cpu:cpu0",
    "host.cpu.iowait:10|g",
    "host.memory.used_percent:40|g",
    "host.disk.used_percent:25|g",
    "runtime.total_gc_pause_ns:20000000|g",
    "raft.thread.main.saturation:0.25|ms",
  ])
    assert.notEqual(sent(line).length, 0, line);
  const pauses = metrics.sample("runtime.gc_pause_ns", "");
  pauses.add(2e9);
  assert.ok(pauses.quantile(1) > 1.8e9);
});

test("telemetry.certificate selects which certificate expiries are reported, and at which log level", async (t) => {
  const expiry = (file: string, days: number) => ({ kind: "cert", file, expiresAtMs: Date.UTC(2030, 0, 1 + days) });
  const tls = { expiries: () => [expiry("a.pem", 10), expiry("", 2)], setRoots() {} } as unknown as AgentTls;
  for (const [certificate, expected] of [
    [{}, [172_800, 1, "warn"]],
    [{ exclude_auto_renewable: true, critical_threshold_days: 14 }, [864_000, 0, "error"]],
    [{ warning_threshold_days: 8, info_threshold_days: 9 }, [172_800, 1]],
    [{ enabled: false }, []],
  ]) {
    const { server, metrics } = await start(t, { certificate }, { tls });
    const gauges = metrics.readGauges().filter(({ name }) => name.startsWith("agent.tls"));
    const logs = server.platform.logs.filter(({ fields }) => fields?.file === "a.pem");
    assert.deepEqual([...gauges.map(({ value }) => value), ...logs.map(({ level }) => level)], expected);
  }
});

function total(node: Node, name: string): number {
  const series = node.running!.agent.metrics.series.filter((each) => each.name === name);
  return series.reduce((sum, { instrument }) => sum + instrument.totalCount, 0);
}

test("metrics count a forwarded query once per agent, and a member's failure and return as a flap", async (t) => {
  const cluster = await Cluster.start(1, { config: { disableCoordinates: true } });
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const client = await cluster.join("client");
  await cluster.advance(5000);
  const counts = () =>
    ["client.rpc", "health.service.query"].flatMap((name) => [total(client, name), total(server, name)]);
  const before = counts();
  await cluster.run(client.fetch("GET", "/v1/health/service/web?consistent"));
  assert.deepEqual(
    counts().map((count, at) => count - before[at]!),
    [1, 0, 0, 1],
  );
  assert.equal(total(server, "rpc.consistentRead"), 1);
  await client.crash();
  await cluster.until(() => total(server, "memberlist.msg.dead") === 1, "the failure is counted");
  assert.deepEqual([total(server, "memberlist.msg.suspect"), total(server, "serf.member.flap")], [1, 0]);
  await client.restart();
  await cluster.until(() => total(server, "serf.member.flap") === 1, "the flap is counted");
});

test("every server reports autopilot's gauges, which are 0 without a quorum", async (t) => {
  const cluster = await Cluster.start(3);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const [follower, third] = cluster.servers.filter((node) => node !== leader) as [Node, Node];
  const untilBoth = (healthy: number, tolerance: number) => {
    const lines = [`\nconsul_autopilot_healthy ${healthy}\n`, `\nconsul_autopilot_failure_tolerance ${tolerance}\n`];
    const reports = (node: Node) => lines.every((line) => prometheusText(node.running!.agent.metrics).includes(line));
    return cluster.until(() => reports(leader) && reports(follower), lines.join(""));
  };
  await untilBoth(1, 1);
  await third.crash();
  await untilBoth(0, 0);
  await third.restart();
  await untilBoth(1, 1);
  const candidacies = total(follower, "raft.state.candidate");
  cluster.cut([leader]);
  await third.crash();
  await cluster.until(() => !leader.server.leading, "the leader steps down");
  await untilBoth(0, 0);
  await cluster.until(() => total(follower, "raft.state.candidate") > candidacies, "a candidacy is counted");
});
