import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeIo, run as runLine } from "../../cli/fake-io.ts";
import type { Answer } from "../../client/fake-agent.ts";
import { runCli } from "../../support/commands.ts";

const CA = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
const Proxy = { DestinationServiceName: "web", DestinationServiceID: "web-1" };
const PROXY = { ID: "p", Kind: "connect-proxy", Datacenter: "dc1", Proxy };
const selfWith = (GRPCAddrs: string[], GRPCTLSAddrs: string[] = []) => ({
  "GET /v1/agent/self": { body: { Config: { NodeName: "n1" }, DebugConfig: { GRPCAddrs, GRPCTLSAddrs } } },
});
const configured = (Config: object) => ({
  "GET /v1/agent/service/p": { body: { ...PROXY, Proxy: { ...Proxy, Config } } },
});
/** The agent trusts this raw JSON. */
const withRaw = (Config: object) => ({
  ...configured(Config),
  "GET /v1/agent/xds/raw-json/p": { body: { Config, Ignored: [] } },
});

async function run(line: string, answers: Record<string, Answer> = {}, env: Record<string, string> = {}) {
  const io = new FakeIo(["connect", "envoy", "-bootstrap", ...line.split(" ").filter(Boolean)], {
    ...selfWith(["tcp://0.0.0.0:9502"]),
    "GET /v1/agent/services": { body: { p: PROXY, "web-1": { ID: "web-1" } } },
    "GET /v1/agent/service/p": { body: PROXY },
    "GET /v1/agent/service/web-1": { body: { ID: "web-1" } },
    "POST /v1/acl/explain": { body: [{ Allow: false }] },
    ...answers,
  });
  io.env = env;
  io.files.set("ca.pem", Buffer.from(`${CA}-----BEGIN PRIVATE KEY-----\nhush\n-----END PRIVATE KEY-----`));
  io.files.set("cas/a.pem", Buffer.from(CA)).set("empty.pem", Buffer.from("a"));
  const code = await runCli(io);
  return { code, out: io.out, err: io.err, json: code === 0 ? JSON.parse(io.out) : null };
}

test("the bootstrap names the proxy, marks it as a sidecar and carries the token", async () => {
  const { json, err } = await run("", {}, { CONNECT_SIDECAR_FOR: "WEB-1", CONSUL_HTTP_TOKEN: "secret" });
  assert.equal(err, "");
  assert.deepEqual(json.node, { id: "p", cluster: "web", metadata: { "proconsul.sidecar": true } });
  const { api_type, grpc_services } = json.dynamic_resources.ads_config;
  assert.deepEqual(
    [api_type, grpc_services[0].initial_metadata],
    ["GRPC", [{ key: "x-consul-token", value: "secret" }]],
  );
  assert.deepEqual(json.admin.address.socket_address, { address: "127.0.0.1", port_value: 19_000 });
});

test("the agent's gRPC address and its TLS follow the flags, or else the agent", async () => {
  const both = selfWith(["tcp://127.0.0.1:1"], ["tcp://10.0.0.1:2", "tcp://127.0.0.1:2"]);
  const denied = { "GET /v1/agent/self": { status: 403, body: "Permission denied" } };
  const cases: [string, Record<string, Answer>, string][] = [
    ["", {}, "127.0.0.1:9502"],
    ["", both, "127.0.0.1:1"],
    ["-grpc-ca-file=ca.pem", both, "127.0.0.1:2 TLS 127.0.0.1,localhost"],
    ["-ca-path=cas", selfWith([], ["unix:///a.sock"]), "/a.sock TLS "],
    ["", denied, "127.0.0.1:8502"],
    ["-grpc-addr=localhost:3 -grpc-ca-file=ca.pem", {}, "127.0.0.1:3"],
    ["-grpc-addr=https://agent.test:3 -ca-file=ca.pem", {}, "agent.test:3 TLS agent.test"],
    ["-grpc-addr=https://[::1]:3 -grpc-ca-path=cas -tls-server-name=a", {}, "::1:3 TLS a"],
    // As Nomad calls it.
    ["-grpc-addr unix://alloc/tmp/a.sock -address 127.0.0.1:19100 -namespace default", {}, "alloc/tmp/a.sock"],
    ["-grpc-addr unix://a.sock -grpc-ca-file ca.pem -client-cert hush -client-key hush", {}, "a.sock TLS "],
  ];
  for (const [line, answers, expected] of cases) {
    const { json, out, err } = await run(`-proxy-id=p ${line}`, answers);
    assert.match(err, answers === denied ? /lacks agent:read/ : /^$/, line);
    assert.doesNotMatch(out, /hush/);
    const { load_assignment, transport_socket } = json.static_resources.clusters[0];
    const { pipe, socket_address: at } = load_assignment.endpoints[0].lb_endpoints[0].endpoint.address;
    const trust = transport_socket?.typed_config.common_tls_context.validation_context;
    const names = trust?.match_typed_subject_alt_names.map(
      (name: { matcher: { exact: string } }) => name.matcher.exact,
    );
    assert.equal(`${pipe?.path ?? `${at.address}:${at.port_value}`}${trust ? ` TLS ${names}` : ""}`, expected);
    if (trust) assert.equal(trust.trusted_ca.inline_string, CA);
  }
});

test("raw JSON goes into the bootstrap, if the agent vouches for it", async () => {
  const Config = {
    envoy_tracing_json: '{"http": {"name": "t"}}',
    envoy_stats_config_json: '{"use_all_default_tags": false}',
    envoy_extra_static_clusters_json: '{"name": "a"}, {"name": "b"}',
    envoy_extra_static_listeners_json: '[{"name": "l"}]',
    envoy_extra_stats_sinks_json: '{"name": "s"}',
  };
  const { json, err } = await run("-proxy-id=p", withRaw(Config));
  const { clusters, listeners } = json.static_resources;
  assert.deepEqual(
    [err, json.tracing, json.stats_config, clusters.slice(1), listeners, json.stats_sinks],
    [
      "",
      { http: { name: "t" } },
      { use_all_default_tags: false },
      [{ name: "a" }, { name: "b" }],
      [{ name: "l" }],
      [{ name: "s" }],
    ],
  );
  const plain = await run("-proxy-id=p");
  const old = await run("-proxy-id=p", configured(Config));
  assert.equal(old.out, plain.out);
  assert.match(old.err, /^Warning: the agent does not report envoy_tracing_json/);
  assert.equal((await run("-proxy-id=p -no-central-config", withRaw(Config))).out, plain.out);
});

test("a template draws a warning, and -no-central-config leaves all settings out", async () => {
  const settings = configured({ envoy_bootstrap_json_tpl: "{}", Envoy_Stats_Bind_Addr: "127.0.0.1:1" });
  const usual = await run("-proxy-id=p", settings);
  const bare = await run("-proxy-id=p -no-central-config", settings);
  assert.match(usual.err, /^Warning: envoy_bootstrap_json_tpl is not supported/);
  assert.deepEqual(
    [usual, bare].map(({ json }) => json.static_resources.listeners.length),
    [1, 0],
  );
  assert.equal(bare.err, "");
});

test("wrong input prints no bootstrap, and says what to do", async () => {
  const twice = { "GET /v1/agent/services": { body: { p: PROXY, q: { ...PROXY, ID: "q" } } } };
  const cases: [string, Record<string, Answer>, RegExp][] = [
    ["", {}, /Give -sidecar-for or -proxy-id/],
    ["-gateway=mesh", {}, /-gateway is unsupported.*way-in.md/],
    ["-sidecar-for=db", {}, /No sidecar is registered for the service ID "db"/],
    ["-sidecar-for=web-1", twice, /several sidecars.*p, q/],
    ["-proxy-id=q", {}, /No proxy with the ID "q"/],
    ["-proxy-id=web-1", {}, /is not a proxy/],
    ["-proxy-id=p", { "GET /v1/agent/service/p": { body: { Kind: "mesh-gateway" } } }, /no gateways.*way-in.md/],
    ["-proxy-id=p -node-name=n2", {}, /only its own proxies/],
    ["-proxy-id=p", selfWith([]), /does not listen for gRPC/],
    ["-proxy-id=p -grpc-addr=agent", {}, /-grpc-addr must be a host and a port/],
    ["-proxy-id=p -grpc-addr=https://a:1", {}, /needs a CA/],
    ["-proxy-id=p -grpc-ca-file=empty.pem", {}, /no certificate in PEM/],
    ["-proxy-id=p -admin-bind=host:1", {}, /-admin-bind must have an IP address/],
    ["-proxy-id=p -prometheus-cert-file=a -prometheus-key-file=b", {}, /and a CA/],
    ["-proxy-id=p -prometheus-backend-port=x", {}, /must be a port/],
    ["-proxy-id=p", configured({ envoy_prometheus_bind_addr: 9102 }), /envoy_prometheus_bind_addr must be a string/],
    ["-proxy-id=p", configured({ envoy_statsd_url: "$UNSET" }), /envoy_statsd_url must give udp/],
    ["-proxy-id=p", configured({ envoy_stats_flush_interval: "5" }), /must be a duration/],
    [
      "-proxy-id=p",
      withRaw({ envoy_tracing_json: "{," }),
      /envoy_tracing_json must be a string with one JSON object: ./,
    ],
    ["-proxy-id=p", withRaw({ envoy_tracing_json: { http: {} } }), /envoy_tracing_json must be a string/],
    ["-proxy-id=p", withRaw({ envoy_extra_stats_sinks_json: "{}, 1" }), /JSON objects between commas/],
    [
      "-proxy-id=p",
      withRaw({ envoy_extra_static_clusters_json: '{"name":"local_agent"}' }),
      /"local_agent", which is taken/,
    ],
    ["-proxy-id=p", configured({ envoy_stats_tags: [1] }), /envoy_stats_tags must be a list/],
  ];
  for (const [line, answers, expected] of cases) {
    const { code, out, err } = await run(line, answers);
    assert.deepEqual([code, out], [1, ""], line);
    assert.match(err, expected);
  }
});

test("a token that could not be checked draws one line, unless ACLs are off or there is no token", async () => {
  const err = async (flags: string, answer: Answer) =>
    (await run(`-proxy-id=p ${flags}`, { "POST /v1/acl/explain": answer })).err;
  const unchecked = /^Warning: could not check whether the token may write ACLs \(.*\n$/;
  const blocked = { status: 403, body: "Endpoint is blocked\nby agent configuration" };
  assert.match(await err("-token=t", blocked), unchecked);
  assert.equal(await err("", blocked), "");
  assert.equal(await err("-token=t", { status: 401, body: "ACL support disabled" }), "");
  assert.match(await err("", { body: [{ Allow: true }] }), /default token applies, and that is a management token/);
  for (const flags of ["-grpc-addr=127.0.0.1:1", "-envoy -poll"]) {
    const line = `xds bootstrap ${flags}`;
    const unreachable = () => Promise.reject(new Error("connection refused"));
    const { code, err: said } = await runLine(`${line} -token=t`, unreachable);
    assert.equal(code, 0);
    assert.match(said, unchecked);
    assert.equal((await runLine(line, unreachable)).err, "");
  }
});

test("a key in place of its path is refused unseen, and a path need not exist", async () => {
  const tls = "-grpc-addr=https://127.0.0.1:1 -grpc-ca-file=ca.pem";
  const metrics = "-prometheus-ca-file=ca.pem -prometheus-cert-file=c -prometheus-key-file";
  const ways = [
    (value: string) => run(`-proxy-id=p ${tls} -grpc-client-cert=c -grpc-client-key=${value}`),
    (value: string) => run(`-proxy-id=p ${metrics}=${value}`),
    (value: string) => runLine(`xds bootstrap ${tls} -client-cert=c -client-key=${value}`),
  ];
  const uuid = "5b1e7f0a-1c2d-4e3f-8a9b-0c1d2e3f4a5b";
  for (const way of ways) {
    for (const key of ["-----BEGIN-hush", "hush\nhush", uuid, "/UqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="]) {
      const { code, out, err } = await way(key);
      assert.deepEqual([code, out, err.includes(key)], [1, "", false]);
      assert.match(err, /give the path of a file/);
    }
    for (const path of ["k3y", `./${uuid}`, `/run/${uuid}`, "/etc/consul/tls/MyCompanyRootCA2024"])
      assert.equal((await way(path)).code, 0, path);
  }
});
