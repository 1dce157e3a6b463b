// The cases of ACLs, the HTTP API, the listeners' addresses, scripts, gossip and gateways.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { createServer, get } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import {
  accepts,
  ACLS,
  answers,
  type Case,
  type Flat,
  keyCase,
  newDir,
  ROOT,
  type Running,
  tokenWith,
} from "./trial.ts";

const OTHER = "bbbbbbbb-0000-4000-8000-000000000000";
const [KEY, OTHER_KEY] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString("base64"));
const SCRIPT = { Name: "c", Args: ["true"], Interval: "1h" };
const LARGE = "x".repeat(8000);
const ENFORCING = { "limits.request_limits.mode": "enforcing" };
const CLIENT_ACLS = { "acl.enabled": true, "acl.default_policy": "deny", "acl.tokens.agent": ROOT };

/** Whether a client agent still honours a token that has lost its rights. */
const outlivesItsRights: Case["passes"] = async (trial, settings) => {
  const server = await trial.start(ACLS);
  const long = { "acl.token_ttl": "1h", "acl.policy_ttl": "1h", "acl.role_ttl": "1h" };
  const client = await trial.client(server, { ...CLIENT_ACLS, ...long, ...settings });
  const Policies = [{ Name: "builtin/global-read-only" }];
  await server.ask("PUT acl/role", { Name: "r", Policies }, ROOT);
  const { SecretID, AccessorID } = (
    await server.ask("PUT acl/token", { Policies, Roles: [{ Name: "r" }] }, ROOT)
  ).json();
  assert.ok((await client.ask("GET agent/self", undefined, SecretID)).ok);
  await server.ask(`PUT acl/token/${AccessorID}`, {}, ROOT);
  return (await client.ask("GET agent/self", undefined, SecretID)).ok;
};

/** Whether the agent may do something with the token that a key gives it. */
const withOwnToken = (name: string, more: Flat, did: (agent: Running) => Promise<boolean>): Case =>
  keyCase(`acl.tokens.${name}`, ROOT, undefined, async (trial, settings) =>
    did(await trial.start({ ...ACLS, ...more, ...settings })),
  );

/** Whether a second agent can join. */
const joins =
  (pool: "lan" | "wan", own: Flat, theirs: Flat): Case["passes"] =>
  async (trial, settings) => {
    const first = await trial.start({ ...own, ...settings });
    const second = await trial.start({ ...theirs, ...(pool === "wan" ? { datacenter: "dc2" } : { server: false }) });
    await second.ask(`PUT agent/join/127.0.0.1:${first.ports[`serf_${pool}`]}${pool === "wan" ? "?wan=1" : ""}`);
    return (await first.ask(`GET agent/members${pool === "wan" ? "?wan=1" : ""}`))
      .json()
      .some(({ Name }: { Name: string }) => /^c$|dc2/.test(Name));
  };

/** Whether a port accepts a connection at another address of loopback. */
const listensElsewhere = (key: string, port: keyof Running["ports"], more: Flat = {}): Case =>
  keyCase(key, "127.0.0.2", "127.0.0.1", async (trial, settings) => {
    const { ports } = await trial.start({ [`ports.${port}`]: true, ...more, ...settings });
    return accepts(ports[port], "127.0.0.2");
  });

/** Whether a deleted value can still be read. */
const remembers =
  (base: Flat = {}): Case["passes"] =>
  async (trial, settings) => {
    const server = await trial.start({ ...ACLS, ...base, ...settings });
    const { SecretID } = await tokenWith(server, 'key_prefix "" { policy = "read" }');
    await server.ask("PUT kv/secret", "x", ROOT);
    const index = (await server.ask("GET kv/secret", undefined, ROOT)).headers.get("x-consul-index");
    await server.ask("DELETE kv/secret", undefined, ROOT);
    return (await server.ask(`GET kv/secret?raw&at=${index}`, undefined, SecretID)).text === '"x"';
  };

/** Whether a burst of requests all succeed. */
const floods =
  (line: string, base: Flat): Case["passes"] =>
  async (trial, settings) => {
    const all = { ...base, ...settings };
    const agent = await (base["server"] === false ? trial.client(await trial.start(), all) : trial.start(all));
    return (await Promise.all(Array.from({ length: 40 }, () => agent.ask(line)))).every(({ ok }) => ok);
  };

const intention = (Action: string) => ({ Kind: "service-intentions", Name: "db", Sources: [{ Name: "web", Action }] });

/** `certificate` has the settings that the ports with TLS need. */
export const apiCases = (certificate: Flat): Case[] => [
  keyCase("acl.enabled", undefined, true, answers("PUT kv/a", { base: ACLS })),
  keyCase("acl.default_policy", "allow", "deny", answers("PUT kv/a", { base: ACLS })),
  keyCase("acl.tokens.initial_management", ROOT, OTHER, answers("PUT kv/a", { base: ACLS, token: ROOT })),
  keyCase("acl.tokens.default", ROOT, undefined, answers("PUT kv/a", { base: ACLS })),
  keyCase("acl.tokens.agent_recovery", OTHER, undefined, answers("GET agent/self", { base: ACLS, token: OTHER })),
  keyCase("acl.enable_key_list_policy", undefined, true, async (trial, settings) => {
    const server = await trial.start({ ...ACLS, ...settings });
    const { SecretID } = await tokenWith(server, 'key_prefix "" { policy = "read" }');
    return (await server.ask("GET kv/?keys", undefined, SecretID)).status !== 403;
  }),
  keyCase("acl.enable_token_persistence", true, undefined, async (trial, settings) => {
    const first = await trial.start({ ...ACLS, ...settings });
    assert.ok((await first.ask("PUT agent/token/default", { Token: ROOT }, ROOT)).ok);
    await first.close();
    return (await (await trial.start({ ...ACLS, ...settings }, first.dir)).ask("PUT kv/a")).ok;
  }),
  keyCase("acl.down_policy", "allow", "deny", async (trial, settings) => {
    const client = await trial.start({ server: false, ...CLIENT_ACLS, ...settings });
    return (await client.ask("GET agent/self", undefined, OTHER)).ok;
  }),
  ...["token", "policy", "role"].map((name) => keyCase(`acl.${name}_ttl`, "1h", "1ns", outlivesItsRights)),
  withOwnToken(
    "agent",
    {},
    async (agent) => (await agent.ask("GET agent/doctor", undefined, ROOT)).json().Tokens.Agent === "good",
  ),
  withOwnToken("dns", { "ports.dns": true }, ({ ports }) => {
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${ports.dns}`]);
    return resolver.resolve4("consul.service.consul").then(Boolean, () => false);
  }),
  withOwnToken(
    "config_file_service_registration",
    { services: [{ name: "web" }], "acl.tokens.agent": ROOT },
    async (agent) => {
      // Services are synced in the order of their registration.
      await agent.ask("PUT agent/service/register", { Name: "later" }, ROOT);
      const listed = async () => (await agent.ask("GET catalog/services", undefined, ROOT)).json();
      await eventually("the sync", async () => "later" in (await listed()));
      return "web" in (await listed());
    },
  ),
  keyCase("journal.keep", undefined, "0", remembers({ "journal.old_values": "read" })),
  keyCase("journal.exclude", undefined, ["secret"], remembers({ "journal.old_values": "read" })),
  keyCase("journal.old_values", "read", undefined, remembers()),
  {
    open: {},
    closed: { "audit.enabled": true, "audit.sink": { main: { path: join(newDir(), "audit.json") } } },
    async passes(trial, settings) {
      const server = await trial.start({ ...ACLS, ...settings });
      await server.ask("PUT kv/unseen", "x", ROOT);
      await server.close();
      const dir = join((this.closed["audit.sink"] as { main: { path: string } }).main.path, "..");
      return !readdirSync(dir).some((name) => readFileSync(join(dir, name), "utf8").includes("unseen"));
    },
  },

  keyCase("http_config.block_endpoints", undefined, ["/v1/kv"], answers("PUT kv/a")),
  keyCase(
    "http_config.allow_write_http_from",
    ["127.0.0.0/8"],
    ["192.0.2.0/24"],
    async (trial, settings) => (await (await trial.start(settings)).ask("PUT kv/a")).ok,
  ),
  keyCase("http_config.allowed_hosts", ["consul.example.com"], undefined, async (trial, settings) => {
    const { ports } = await trial.start(settings);
    const headers = { host: "consul.example.com", "sec-fetch-site": "same-origin" };
    const asked = get(`http://127.0.0.1:${ports.http}/v1/status/leader`, { headers, agent: false });
    const [reply] = await once(asked, "response");
    return reply.resume().statusCode === 200;
  }),
  keyCase("http_config.response_headers", { "Access-Control-Allow-Origin": "*" }, undefined, async (trial, settings) =>
    (await (await trial.start(settings)).ask("GET kv/a")).headers.has("access-control-allow-origin"),
  ),
  keyCase("disable_kv_key_validation", true, undefined, answers("PUT kv/%20a")),
  keyCase("disable_http_unprintable_char_filter", true, undefined, answers("PUT kv/a%E2%80%8Bb")),
  keyCase("enable_debug", true, undefined, answers("GET /debug/pprof/")),
  keyCase("ui_config.enabled", true, undefined, answers("GET /ui/")),
  keyCase("ui_config.metrics_proxy.path_allowlist", undefined, ["/other"], async (trial, settings) => {
    const metrics = createServer((_, reply) => reply.setHeader("connection", "close").end());
    await new Promise<void>((done) => metrics.listen(0, "127.0.0.1", done));
    const base = {
      "ui_config.enabled": true,
      "ui_config.metrics_proxy.base_url": `http://127.0.0.1:${(metrics.address() as AddressInfo).port}`,
    };
    return answers("GET internal/ui/metrics-proxy/a", { base })(trial, settings).finally(() => metrics.close());
  }),
  keyCase("enable_script_checks", true, undefined, answers("PUT agent/check/register", { body: SCRIPT })),
  keyCase("enable_local_script_checks", true, undefined, (trial, settings) =>
    trial
      .start({ checks: [SCRIPT], ...settings })
      .then(Boolean, (error: Error) => !/script/i.test(error.message) && assert.fail(error)),
  ),
  keyCase("connect.enabled", true, undefined, answers("GET agent/connect/ca/leaf/web")),
  keyCase(
    "connect.ca_provider",
    undefined,
    "vault",
    answers("GET agent/connect/ca/leaf/web", { base: { "connect.enabled": true } }),
  ),
  keyCase("default_intention_policy", undefined, "deny", async (trial, settings) => {
    const client = await trial.client(await trial.start({ "connect.enabled": true }), settings);
    const ClientCertURI = "spiffe://a.consul/ns/default/dc/dc1/svc/web";
    return (await client.ask("POST agent/connect/authorize", { Target: "db", ClientCertURI })).json().Authorized;
  }),

  keyCase("config_entries.bootstrap", [intention("allow")], [intention("deny")], async (trial, settings) => {
    const server = await trial.start({ "connect.enabled": true, ...settings });
    await eventually("the entry", async () => (await server.ask("GET config/service-intentions/db")).ok);
    return (await server.ask("GET connect/intentions/check?source=web&destination=db")).json().Allowed;
  }),
  keyCase("discard_check_output", undefined, true, async (trial, settings) => {
    const server = await trial.start({ checks: [{ id: "c", name: "c", ttl: "1h" }], ...settings });
    await server.ask("PUT agent/check/pass/c?note=secret");
    const stored = async () => (await server.ask("GET health/state/passing")).text;
    await eventually("the sync", async () => (await stored()).includes('"CheckID":"c"'));
    return (await stored()).includes("secret");
  }),

  keyCase("http_config.max_header_bytes", undefined, 1000, answers("PUT kv/a", { token: LARGE })),
  keyCase("limits.kv_max_value_size", undefined, 1000, answers("PUT kv/a", { body: LARGE })),
  keyCase(
    "limits.txn_max_req_len",
    100_000,
    1000,
    answers("PUT txn", {
      base: { "limits.kv_max_value_size": 1000 },
      body: Array.from({ length: 60 }, () => ({ KV: { Verb: "set", Key: "k".repeat(100) } })),
    }),
  ),
  keyCase(
    "limits.http_max_request_body_size",
    undefined,
    1000,
    answers("PUT agent/service/register", { body: { Name: "a", Tags: [LARGE] } }),
  ),
  keyCase("limits.http_max_conns_per_client", undefined, 1, async (trial, settings) => {
    const server = await trial.start(settings);
    const held = connect(server.ports.http, "127.0.0.1");
    // The begun request keeps the connection from being closed as idle.
    held.write("GET /v1/status/leader HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\nGET /");
    await once(held, "data");
    return server
      .ask("PUT kv/a")
      .then(
        ({ ok }) => ok,
        () => false,
      )
      .finally(() => held.destroy());
  }),
  keyCase(
    "limits.request_limits.mode",
    "permissive",
    "enforcing",
    floods("PUT kv/a", { "limits.request_limits.write_rate": 1 }),
  ),
  keyCase("limits.request_limits.write_rate", undefined, 1, floods("PUT kv/a", ENFORCING)),
  keyCase("limits.request_limits.read_rate", undefined, 1, floods("GET catalog/nodes", ENFORCING)),
  keyCase("limits.rpc_rate", undefined, 0.1, floods("PUT kv/a", { server: false, "limits.rpc_max_burst": 10 })),
  keyCase("limits.rpc_max_burst", undefined, 10, floods("PUT kv/a", { server: false, "limits.rpc_rate": 0.1 })),

  listensElsewhere("client_addr", "http"),
  listensElsewhere("serf_lan", "serf_lan"),
  listensElsewhere("serf_wan", "serf_wan"),
  listensElsewhere("bind_addr", "server", { advertise_addr: "127.0.0.1" }),
  ...(["http", "https", "dns", "dns_tls", "grpc", "grpc_tls"] as const).map((name) =>
    listensElsewhere(`addresses.${name}`, name, certificate),
  ),
  ...(["http", "https", "dns", "dns_tls", "grpc", "grpc_tls", "gateway"] as const).map((name) =>
    keyCase(`ports.${name}`, true, false, async (trial, settings) =>
      accepts((await trial.start({ ...certificate, gateway_token: ROOT, ...settings })).ports[name]),
    ),
  ),
  // Only root could give the socket away. So this shows that an owner is never dropped in silence.
  ...Object.entries({ user: process.getuid?.(), group: process.getgid?.() }).map(([name, own]) =>
    keyCase(`unix_sockets.${name}`, String(own), "no-such-name", (trial, settings) =>
      trial
        .start({ "addresses.http": `unix://${join(newDir(), "s")}`, ...settings })
        .then(Boolean, (error: Error) => !error.message.includes("no-such-name")),
    ),
  ),
  keyCase("unix_sockets.mode", "0666", "0600", async (trial, settings) => {
    const path = join(newDir(), "s");
    await trial.start({ "addresses.http": `unix://${path}`, ...settings });
    return (statSync(path).mode & 0o066) !== 0;
  }),

  keyCase("encrypt", KEY, OTHER_KEY, joins("lan", {}, { encrypt: KEY })),
  keyCase(
    "encrypt_verify_incoming",
    false,
    undefined,
    joins("lan", { encrypt: KEY, encrypt_verify_outgoing: false }, {}),
  ),
  keyCase("encrypt_verify_outgoing", false, undefined, async (trial, settings) => {
    const keyless = await trial.start();
    const client = await trial.start({ server: false, encrypt: KEY, encrypt_verify_incoming: false, ...settings });
    return (await client.ask(`PUT agent/join/127.0.0.1:${keyless.ports.serf_lan}`)).ok;
  }),
  keyCase("disable_keyring_file", true, undefined, async (trial, settings) => {
    const first = await trial.start({ encrypt: KEY, ...settings });
    await first.close();
    const { ports } = await trial.start({}, first.dir);
    return (await (await trial.start({ server: false })).ask(`PUT agent/join/127.0.0.1:${ports.serf_lan}`)).ok;
  }),
  ...(["lan", "wan"] as const).map((pool) =>
    keyCase(
      `serf_${pool}_allowed_cidrs`,
      ["127.0.0.0/8"],
      ["127.0.0.1/32"],
      joins(pool, {}, { bind_addr: "127.0.0.2" }),
    ),
  ),
  keyCase("gateway_token", ROOT, OTHER, async (trial, settings) => {
    const { ports } = await trial.start({ datacenter: "dc2", "ports.gateway": true, ...settings });
    const remote_datacenters = [{ name: "dc2", address: `http://127.0.0.1:${ports.gateway}`, token: ROOT }];
    return (await (await trial.start({ remote_datacenters })).ask("PUT kv/a?dc=dc2")).ok;
  }),
];
