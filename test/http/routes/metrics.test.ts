import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { queryPacket } from "../../dns/ask.ts";

const host = { hostname: "web1", facts: () => ({}), memory: () => ({ rss: 3000, heapUsed: 1000, heapTotal: 2000 }) };

const GAUGES: readonly string[] = [
  "autopilot.failure_tolerance",
  "autopilot.healthy",
  "kvs.expiring",
  "memberlist.health.score",
  "memberlist.node.instances",
  "members.clients",
  "members.servers",
  "raft.applied_index",
  "raft.commitNumLogs",
  "raft.commit_index",
  "raft.disk_full",
  "raft.fsm.lastRestoreDuration",
  "raft.last_index",
  "raft.leader.dispatchNumLogs",
  "raft.leader.oldestLogAge",
  "raft.peers",
  "raft.state_diverged",
  "rpc.queries_blocking",
  "runtime.alloc_bytes",
  "runtime.heap_total_bytes",
  "runtime.sys_bytes",
  "server.isLeader",
  "session_ttl.active",
  "state.billable_service_instances",
  "state.config_entries",
  "state.connect_instances",
  "state.kv_entries",
  "state.nodes",
  "state.service_instances",
  "state.services",
  "version",
];

let agent: TestAgent;
before(async () => {
  agent = await startTestAgent({ platform: { host } });
});
after(() => agent.stop());

/** The value of one line of the Prometheus text; NaN when there is none. */
async function prometheus(line: string): Promise<number> {
  const { text } = await agent.fetch("GET", "/v1/agent/metrics?format=prometheus");
  const found = text.split("\n").find((one) => one.startsWith(`${line} `));
  return found === undefined ? Number.NaN : Number(found.slice(line.length + 1));
}

test("/v1/agent/metrics has Consul's shape", async () => {
  await agent.fetch("PUT", "/v1/kv/shape", "1");
  await agent.advance(10_000);
  const reply = await agent.fetch("GET", "/v1/agent/metrics");
  assert.equal(reply.status, 200);
  assert.equal(reply.header("content-type"), "application/json");
  const body = reply.json();
  assert.deepEqual(Object.keys(body), ["Timestamp", "Gauges", "Points", "Counters", "Samples"]);
  assert.match(body.Timestamp, /^\d{4}-\d\d-\d\d \d\d:\d\d:\d0 \+0000 UTC$/);
  const gauges = new Map(body.Gauges.map((gauge: { Name: string; Value: number }) => [gauge.Name, gauge.Value]));
  assert.equal(gauges.get("consul.web1.runtime.alloc_bytes"), 1000);
  assert.equal(gauges.get("consul.web1.server.isLeader"), 1);
  assert.equal(gauges.get("consul.web1.state.kv_entries"), 1);
  assert.equal(gauges.get("consul.web1.members.servers"), 1);
  const applied = body.Samples.find(({ Name }: { Name: string }) => Name === "consul.kvs.apply");
  assert.deepEqual(Object.keys(applied), ["Name", "Count", "Rate", "Sum", "Min", "Max", "Mean", "Stddev", "Labels"]);
  assert.equal(applied.Count, 1);
});

test("a server's metrics include every expected gauge", async () => {
  const { Gauges } = (await agent.fetch("GET", "/v1/agent/metrics")).json() as { Gauges: { Name: string }[] };
  const names = new Set(Gauges.map(({ Name }) => Name.replace(/^consul\.web1\./, "")));
  assert.deepEqual([...names].sort(), GAUGES);
});

test("api.http counts every request by method and route, including cached replies", async () => {
  const line = 'consul_api_http_count{method="GET",path="v1.kv._"}';
  await agent.fetch("PUT", "/v1/kv/counted", "1");
  await agent.fetch("GET", "/v1/kv/counted");
  const first = await prometheus(line);
  for (let i = 0; i < 5; i++) await agent.fetch("GET", "/v1/kv/counted");
  await agent.fetch("GET", "/v1/kv/counted?index=x");
  assert.equal((await prometheus(line)) - first, 6);
});

test("a blocking query's timing includes its wait", async () => {
  await agent.fetch("PUT", "/v1/kv/held", "1");
  const { text } = await agent.fetch("GET", "/v1/kv/held?raw");
  assert.equal(text, "1");
  const index = (await agent.fetch("GET", "/v1/kv/held")).header("x-consul-index");
  const line = 'consul_api_http_sum{method="GET",path="v1.kv._"}';
  const before = await prometheus(line);
  const { reply } = agent.send("GET", `/v1/kv/held?index=${index}&wait=5m`);
  await agent.settle();
  assert.equal(await prometheus("consul_rpc_queries_blocking"), 1);
  await agent.advance(3000);
  await agent.fetch("PUT", "/v1/kv/held", "2");
  await reply;
  assert.equal((await prometheus(line)) - before, 3000);
  assert.equal(await prometheus("consul_rpc_queries_blocking"), 0);
});

test("metrics count store operations by name", async () => {
  const session = (await agent.fetch("PUT", "/v1/session/create", { TTL: "10s" })).json().ID;
  await agent.fetch("PUT", `/v1/session/renew/${session}`);
  assert.equal(await prometheus("consul_session_ttl_active"), 1);
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "n2", Address: "10.0.0.2" });
  await agent.fetch("PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "t", Value: "YQ==" } }]);
  await agent.fetch("PUT", "/v1/catalog/deregister", { Node: "n2" });
  for (const name of ["session_apply", "session_renew", "catalog_deregister", "txn_apply", "fsm_deregister", "fsm_txn"])
    assert.equal(await prometheus(`consul_${name}_count`), 1, name);
  assert.equal(await prometheus('consul_fsm_session_count{op="create"}'), 1);
  assert.ok((await prometheus("consul_raft_apply")) >= 4);
  assert.ok((await prometheus("consul_raft_commitTime_count")) >= 4);
  assert.ok((await prometheus("consul_raft_leader_dispatchLog_count")) >= 4);
  assert.equal(await prometheus("consul_raft_state_leader"), 1);
  assert.equal(await prometheus("consul_raft_applied_index"), await prometheus("consul_raft_last_index"));
  assert.ok((await prometheus("consul_rpc_query")) > 0);
});

test("DNS queries are counted, and reverse lookups have their own metric", async () => {
  await agent.running.dns(queryPacket("A", "consul.service.consul"), "udp", "127.0.0.1");
  await agent.running.dns(queryPacket("A", "n1.node.consul"), "udp", "127.0.0.1");
  await agent.running.dns(queryPacket("PTR", "1.0.0.127.in-addr.arpa"), "udp", "127.0.0.1");
  assert.equal(await prometheus('consul_dns_domain_query_count{node="n1"}'), 2);
  assert.equal(await prometheus('consul_dns_ptr_query_count{node="n1"}'), 1);
  assert.equal(await prometheus('consul_dns_query_count{node="n1",type="A"}'), 2);
});

test("Prometheus text is served without a retention time, selected by ?format or by Accept", async () => {
  for (const [path, accept, isPrometheus] of [
    ["?format=prometheus", "", true],
    ["", "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5", true],
    ["", "text/plain;version=0.4.0", true],
    ["", "text/plain; version=0.0.4", true],
    ["", "Application/OpenMetrics-Text", true],
    ["?format=json", "", false],
    ["", "text/plain", false],
    ["", "text/plain, */*", false],
    ["", "*/*", false],
  ] as const) {
    const reply = await agent.fetch("GET", `/v1/agent/metrics${path}`, undefined, accept === "" ? {} : { accept });
    const type = isPrometheus ? "text/plain; version=0.0.4; charset=utf-8" : "application/json";
    assert.equal(reply.header("content-type"), type, `${path} ${accept}`);
    assert.equal(reply.text.startsWith("# HELP consul_"), isPrometheus);
  }
});

test("the Prometheus text has only comments and samples, and no duplicate metric family", async () => {
  const { text } = await agent.fetch("GET", "/v1/agent/metrics?format=prometheus");
  const families = new Set<string>();
  assert.ok(text.endsWith("\n"));
  for (const line of text.trimEnd().split("\n")) {
    const type = /^# TYPE (\S+) (gauge|counter|summary)$/.exec(line);
    if (type !== null) {
      assert.ok(!families.has(type[1] as string), line);
      families.add(type[1] as string);
    } else if (!line.startsWith("# HELP "))
      assert.match(line, /^[a-zA-Z_:][\w:]*(\{[a-z_]+="[^"]*"(,[a-z_]+="[^"]*")*\})? (NaN|-?\d+(\.\d+)?(e[+-]?\d+)?)$/);
  }
});

test("the metrics stream sends an object after each interval, and stops when its reader disconnects", async () => {
  const stream = await startTestAgent();
  try {
    const response = await stream.running.fetch(new Request("http://127.0.0.1/v1/agent/metrics/stream"));
    assert.equal(response.headers.get("content-type"), "application/json");
    const reader = (response.body as ReadableStream<Uint8Array>).getReader();
    await stream.advance(20_000);
    const times: string[] = [];
    for (let i = 0; i < 2; i++) {
      const { value } = await reader.read();
      const line = new TextDecoder().decode(value);
      assert.ok(line.endsWith("}\n") && !line.slice(0, -1).includes("\n"));
      times.push((JSON.parse(line) as { Timestamp: string }).Timestamp);
    }
    assert.deepEqual(times, ["2030-01-01 00:00:00 +0000 UTC", "2030-01-01 00:00:10 +0000 UTC"]);
    await reader.cancel();
    await stream.advance(10_000);
  } finally {
    await stream.stop();
  }
});

test("a late timer shows as event loop delay", async () => {
  const late = await startTestAgent();
  try {
    await late.advance(1000);
    const wake = late.platform.wake;
    const due = late.agent.timers.next as number;
    late.platform.now = () => due + 250;
    wake();
    const { text } = await late.fetch("GET", "/v1/agent/metrics?format=prometheus");
    assert.match(text, /^consul_runtime_event_loop_delay_sum 250$/m);
  } finally {
    await late.stop();
  }
});

test("telemetry settings from a file take effect", async () => {
  const named = await startTestAgent({
    settings: {
      telemetry: { metrics_prefix: "dc", disable_hostname: true, prefix_filter: ["-dc.raft", "+dc.raft.appl"] },
    },
    platform: { host },
  });
  try {
    const { text } = await named.fetch("GET", "/v1/agent/metrics?format=prometheus");
    assert.match(text, /^dc_raft_apply \d+$/m);
    assert.match(text, /^dc_raft_applied_index \d+$/m);
    assert.doesNotMatch(text, /^dc_raft_last_index/m);
    assert.match((await named.fetch("GET", "/v1/agent/metrics")).text, /"dc\.runtime\.alloc_bytes"/);
  } finally {
    await named.stop();
  }
});

test("metrics count each HTTP or DNS service query once, cached or not", async () => {
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "n3", Address: "10.0.0.3", Service: { Service: "web" } });
  const totals = () => Promise.all(["client_rpc", "rpc_query"].map((name) => prometheus(`consul_${name}`)));
  const first = await totals();
  for (let i = 0; i < 3; i++) {
    for (const path of ["health/service/Web", "catalog/service/web?tag=b&tag=a", "catalog/connect/web"])
      await agent.fetch("GET", `/v1/${path}`);
    await agent.running.dns(queryPacket("A", "web.service.consul"), "udp", "127.0.0.1");
  }
  assert.deepEqual(
    await totals(),
    first.map((total) => total + 12),
  );
  await agent.fetch("GET", "/v1/catalog/service/web?filter=(");
  for (const [line, count] of Object.entries({
    'health_service_query{service="web"}': 6,
    'health_service_not_found{service="web"}': Number.NaN,
    'catalog_service_query_tags{service="web",tag="a,b"}': 3,
    'catalog_service_not_found{service="web"}': 3,
    'catalog_connect_query{service="web"}': 3,
    'client_api_catalog_service_nodes{node="n1"}': 4,
    'client_api_success_catalog_service_nodes{node="n1"}': 6,
    'client_rpc_error_catalog_service_nodes{node="n1"}': 1,
  }))
    assert.equal(await prometheus(`consul_${line}`), count, line);
});

test("queries for nonexistent services share one metric series, leaving room for real services", async () => {
  for (let i = 0; i < 205; i++) await agent.fetch("GET", `/v1/health/connect/made-up-${i}`);
  const Service = { Service: "real", Port: 80, Connect: { Native: true } };
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "n3", Address: "10.0.0.3", Service });
  await agent.fetch("GET", "/v1/health/connect/real");
  assert.equal(await prometheus('consul_health_connect_query{service="_other"}'), 5);
  assert.equal(await prometheus('consul_health_connect_query{service="real"}'), 1);
});

test("metrics count config entries, prepared queries, read transactions and events", async () => {
  await agent.fetch("PUT", "/v1/config", { Kind: "service-defaults", Name: "web" });
  await agent.fetch("POST", "/v1/query", { Name: "q", Service: { Service: "web" } });
  for (const verb of ["execute", "explain"]) await agent.fetch("GET", `/v1/query/q/${verb}`);
  await agent.fetch("PUT", "/v1/txn", [{ KV: { Verb: "get-tree", Key: "t" } }]);
  await agent.fetch("PUT", "/v1/event/fire/deploy");
  for (const line of [
    "config_entry_apply_count",
    'fsm_config_entry_service_defaults_count{op="upsert"}',
    "prepared_query_execute_count",
    "prepared_query_explain_count",
    "txn_read_count",
    'serf_events{network="lan"}',
    "leader_barrier_count",
  ])
    assert.equal(await prometheus(`consul_${line}`), 1, line);
});

test("the metric for the age of the oldest log entry grows until the log is compacted", async () => {
  await agent.stop();
  const settings = { raft_snapshot_threshold: 20, raft_trailing_logs: 2, raft_snapshot_interval: "5s" };
  agent = await startTestAgent({ settings, platform: { host } });
  await agent.advance(30_000);
  assert.equal(await prometheus("consul_raft_leader_oldestLogAge"), 20_000);
  for (let i = 0; i < 30; i++) await agent.fetch("PUT", "/v1/kv/a", String(i));
  await agent.advance(13_000);
  assert.equal(await prometheus("consul_raft_leader_oldestLogAge"), 3000);
  for (const name of ["raft_compactLogs", "fsm_persist", "raft_fsm_snapshot"])
    assert.equal(await prometheus(`consul_${name}_count`), 1, name);
});

test("unused kinds count as 0, and the service CA's expiry keeps its released name", async (t) => {
  const own = await startTestAgent();
  t.after(() => own.stop());
  await own.fetch("GET", "/v1/connect/ca/roots");
  const { text } = await own.fetch("GET", "/v1/agent/metrics?format=prometheus");
  assert.match(text, /^consul_state_connect_instances\{datacenter="dc1",kind="mesh-gateway"\} 0$/m);
  assert.match(text, /^consul_state_config_entries\{datacenter="dc1",kind="mesh"\} 0$/m);
  assert.equal(text.match(/^consul_mesh_active_(root|signing)_ca_expiry \d/gm)?.length, 2);
});
