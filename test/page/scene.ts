// A made-up datacenter in trouble, on real agents: a server, a client agent, and another one that has been killed.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { buildPage } from "../../scripts/page.ts";
import { eventually } from "../support/eventually.ts";
import { type AgentProcess, type AgentProcessOptions, startAgentProcess, toolCommand } from "../support/process.ts";

export const ROOT_TOKEN = "5b1e7f0a-1c2d-4e3f-8a9b-0c1d2e3f4a5b";
export const database = (max: number, host = "postgres.service.consul"): string =>
  JSON.stringify({ host, port: 5432, name: "shop", pool: { min: 4, max }, timeout: "5s" }, null, 2);

/** Sends a request with the management token, and returns the body. */
export async function send(
  { base }: { base: string },
  method: string,
  path: string,
  body?: string | object,
): Promise<string> {
  const response = await fetch(`${base}/v1/${path}`, {
    method,
    headers: { "X-Consul-Token": ROOT_TOKEN },
    body: typeof body === "object" ? JSON.stringify(body) : body,
  });
  const text = await response.text();
  assert.ok(response.ok || response.status === 404, `${method} ${path}: ${response.status} ${text}`);
  return text;
}

/** A development agent's fast gossip would declare live members dead on a busy machine. */
export const CALM: Record<string, unknown> = {
  gossip_lan: { probe_interval: "1s", probe_timeout: "500ms", suspicion_mult: 4 },
  log_level: "info",
};

export async function startPageAgent(options: AgentProcessOptions = {}): Promise<AgentProcess> {
  await buildPage();
  return startAgentProcess(toolCommand("node"), {
    node: "server-1",
    ...options,
    config: { ...CALM, ...options.config },
  });
}

/** The leader comes first. They stop with the test. */
export async function startThreeServers(t: TestContext): Promise<AgentProcess[]> {
  const start = async (node: string, ...args: string[]) => {
    const config = { autopilot: { server_stabilization_time: "100ms", cleanup_dead_servers: false } };
    // The role "client" gives it a data directory instead of -dev.
    const agent = await startPageAgent({ node, role: "client", config, args: ["-server", "-ui", ...args] });
    t.after(() => agent.stop());
    return { ...agent, node };
  };
  const first = await start("s1", "-bootstrap-expect=1");
  const others = await Promise.all(
    ["s2", "s3"].map((node) => start(node, `-retry-join=127.0.0.1:${first.ports["serf-lan"]}`)),
  );
  const leading = await eventually("three voters", async () => {
    const { Servers = [] } = JSON.parse(await send(first, "GET", "operator/raft/configuration").catch(() => "{}")) as {
      Servers?: { Node: string; Voter: boolean; Leader: boolean }[];
    };
    return Servers.filter(({ Voter }) => Voter).length === 3 && Servers.find(({ Leader }) => Leader)?.Node;
  });
  return [first, ...others].sort((a, b) => +(b.node === leading) - +(a.node === leading));
}

/** Writes the keys `folder` + 0, 1 and so on, with the values "value 0" and so on. */
export async function fillKeys(place: { base: string }, folder: string, amount: number): Promise<void> {
  const set = (at: number) => ({ KV: { Verb: "set", Key: folder + at, Value: btoa(`value ${at}`) } });
  const operations = Array.from({ length: amount }, (_, at) => set(at));
  for (let at = 0; at < amount; at += 64) await send(place, "PUT", "txn", operations.slice(at, at + 64));
}

/** Registers instances of each service on nodes without agents. */
export async function fillCatalog(
  agent: { base: string },
  services: Record<string, number>,
  nodes: number,
): Promise<void> {
  const nameOf = (at: number): string => `app-${20 + (at % nodes)}`;
  const operations: object[] = Array.from({ length: nodes }, (_, at) => ({
    Node: {
      Verb: "set",
      Node: {
        Node: nameOf(at),
        Address: `10.4.${2 + (at >> 7)}.${20 + (at & 127)}`,
        Meta: { zone: `eu-${(at % 3) + 1}` },
      },
    },
  }));
  let placed = 0;
  for (const [Service, amount] of Object.entries(services))
    for (let at = 0; at < amount; at++) {
      const Node = nameOf(placed++);
      const ID = `${Service}-${at + 10}`;
      const version = Service === "checkout" && at < 3 ? "v3.0.2" : `v2.${Service.length}.0`;
      operations.push(
        {
          Service: {
            Verb: "set",
            Node,
            Service: { ID, Service, Port: 8080, Tags: [version, ...(amount % 5 ? [] : ["public"])], Meta: { version } },
          },
        },
        {
          Check: {
            Verb: "set",
            Check: { Node, CheckID: ID, Name: "HTTP", ServiceID: ID, Status: "passing", Output: "200 OK" },
          },
        },
      );
    }
  for (let at = 0; at < operations.length; at += 64) await send(agent, "PUT", "txn", operations.slice(at, at + 64));
}

export interface Scene {
  readonly server: AgentProcess;
  /** The agent of app-04. */
  readonly client: AgentProcess;
  /** A token that may read everything except ACLs and sessions, and write below config/web/. */
  readonly team: { AccessorID: string; SecretID: string };
  /** The address of each view below /ui/dc1/, and a text that shows that it has loaded. */
  readonly views: Record<string, readonly [path: string, text: string]>;
  stop(): Promise<unknown>;
}

const SERVICES = {
  accounts: 6,
  auth: 8,
  billing: 4,
  cart: 13,
  checkout: 15,
  ledger: 7,
  media: 21,
  orders: 18,
  payments: 9,
  postgres: 2,
  search: 3,
  users: 25,
  web: 10,
};
const KEYS = {
  "config/web/database.json": database(128),
  "config/web/db-password": "hunter2",
  "config/web/log_level": "info",
  "config/web/features.json": '{"new_checkout": true}',
  "config/mail/retry/max_attempts": "5",
  "config/staging/web/color": "blue",
  "config/staging/web/limits/rate": "100",
  "config/staging/web2/color": "red",
};
const TEAM_RULES =
  ["node", "service", "key"].map((kind) => `${kind}_prefix "" { policy = "read" }\n`).join("") +
  'key_prefix "config/web/" { policy = "write" }\n';

/** `pause` runs between the steps of the story, for pictures in which time has passed. */
export async function startScene(pause: () => unknown = () => {}): Promise<Scene> {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN } };
  const server = await startPageAgent({ config: { acl }, token: ROOT_TOKEN });
  await eventually("the management token", () => send(server, "GET", "acl/token/self").catch(() => null));
  const join = (node: string): Promise<AgentProcess> =>
    startPageAgent({
      node,
      role: "client",
      token: ROOT_TOKEN,
      config: { acl },
      args: ["-ui", `-retry-join=127.0.0.1:${server.ports["serf-lan"]}`],
    });
  const [client, doomed] = await Promise.all([join("app-04"), join("app-17")]);
  const put = (path: string, body?: string | object): Promise<string> => send(server, "PUT", path, body);
  const shows = (path: string, text: string): Promise<unknown> =>
    eventually(`${text} in ${path}`, async () => (await send(server, "GET", path)).includes(text));
  const placed = [
    [doomed, ["cart-1", "ledger-1", "orders-1", "payments-1"]],
    [client, ["web-3", "web-7", "postgres-1", "search-1"]],
  ] as const;
  for (const [agent, ids] of placed)
    for (const [at, ID] of ids.entries()) {
      const Check = { CheckID: ID, Name: "Health", TTL: "24h", Status: "passing" };
      await send(agent, "PUT", "agent/service/register", {
        ID,
        Name: ID.slice(0, -2),
        Address: `10.4.1.${agent === client ? 4 : 17}`,
        Port: 8080 + at,
        Check,
      });
      await shows(`health/checks/${ID.slice(0, -2)}`, `"${ID}"`);
    }
  await fillCatalog(server, SERVICES, 12);
  for (const [key, value] of Object.entries(KEYS)) await put(`kv/${key}`, value);
  await put("config", { Kind: "service-defaults", Name: "web", Protocol: "http" });
  const session = JSON.parse(await put("session/create", { Name: "worker-1", TTL: "1h" })).ID;
  await put(`kv/jobs/nightly/leader?acquire=${session}`, "worker-1");
  await put("session/create", { Name: "worker-2", TTL: "1h" });
  await put("acl/policy", { Name: "web-team", Description: "Owns config/web/", Rules: TEAM_RULES });
  await put("acl/role", { Name: "developers", Policies: [{ Name: "web-team" }] });
  const team = JSON.parse(await put("acl/token", { Description: "deploy", Roles: [{ Name: "developers" }] }));
  const own = JSON.parse(await send(server, "GET", "acl/token/self"));
  await put(`acl/token/${own.AccessorID}`, { Description: "on-call", Policies: own.Policies });

  await send(client, "PUT", "agent/service/maintenance/search-1?enable=true&reason=reindex+(deploy)");
  await pause();
  const report = async (id: string, Status: string, Output: string): Promise<void> => {
    await send(client, "PUT", `agent/check/update/${id}`, { Status, Output });
    await shows(`health/state/${Status}`, `"${id}"`);
  };
  await report("postgres-1", "warning", "DISK WARNING - /var/lib/postgresql 91% used");
  await put("kv/config/web/database.json", database(32));
  for (const at of [3, 7])
    await report(`web-${at}`, "critical", `503 Service Unavailable {"reason":"db pool exhausted","waiting":${at * 9}}`);
  await pause();
  process.kill(doomed.pid as number, "SIGKILL");
  await shows("health/state/critical", "app-17");
  const views = {
    now: ["now", "server-1 is the only server"],
    services: ["services", "accounts"],
    service: ["services/web", "config/web/log_level"],
    nodes: ["nodes", "app-20"],
    node: ["nodes/app-17", "Remove node"],
    folder: ["kv/config/web/", "new_checkout"],
    key: ["kv/config/web/database.json", "Move"],
    editor: ["kv/config/web/database.json?edit", "Nothing has changed yet"],
    locks: ["locks", "worker-1 on"],
    config: ["config", "service-defaults"],
    entry: ["config/service-defaults/web", "Protocol"],
    cluster: ["cluster", "app-04"],
    tokens: ["acls/tokens", "developers"],
    token: [`acls/tokens/${team.AccessorID}?of=config/mail`, "Rules of web-team"],
  } as const;
  return {
    server,
    client,
    team,
    views,
    stop: () => Promise.all([doomed, client, server].map((agent) => agent.stop())),
  };
}
