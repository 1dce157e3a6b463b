// Writes records of every kind that a format version has, and lists the requests that read them back.
// scripts/record-data.ts does both with each release. When a release adds a kind of record, add it here.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { eventually } from "../../support/eventually.ts";
import { instanceWith } from "../../support/webhook-receiver.ts";
import { type Answer, answers, type Asked, CONFIG_ENTRIES } from "./worker-data.ts";

/** The sample is written twice, under two names. A data directory has the first in a snapshot, the second in its log. */
export const ROUNDS = ["early", "late"] as const;
type Round = (typeof ROUNDS)[number];

/** The token that the sample's second round makes. It may read only `late/`. */
export const READER = "7e57a11d-0000-4000-8000-000000000002";

/** Sends every request with this token, unless it has its own. */
export const withToken = (agent: Asked, token: string): Asked => ({
  fetch: (path, init) => agent.fetch(path, { ...init, headers: { "X-Consul-Token": token, ...init?.headers } }),
});

/** Returns the body of the reply, which must report success. */
export async function write(agent: Asked, path: string, body: unknown = "", method = "PUT"): Promise<string> {
  const reply = await agent.fetch(path, { method, body: typeof body === "string" ? body : JSON.stringify(body) });
  const text = (await reply.text()).trim();
  assert.ok(reply.ok && text !== "false", `${method} ${path}: ${reply.status} ${text}`);
  return text;
}

export const read = async (agent: Asked, path: string): Promise<string> => (await agent.fetch(path)).text();

export const formatOf = async (agent: Asked): Promise<number> =>
  Number(JSON.parse(await read(agent, "/v1/agent/self")).Stats.consul.level ?? 1);

/** Adds 1 to `once/ROUND`, with an idempotency key. */
export function incrementOnce(agent: Asked, round: Round): Promise<Response> {
  const body = JSON.stringify([{ KV: { Verb: "increment", Key: `once/${round}`, By: 1 } }]);
  return agent.fetch("/v1/txn", { method: "PUT", body, headers: { "Idempotency-Key": round } });
}

/** Writes one round of the sample, which raises the datacenter to `format`. */
export async function writeSample(agent: Asked, format: number, round: Round): Promise<void> {
  const parts = [writeFormat1, writeFormat2, writeFormat3, writeFormat4, writeFormat5, writeFormat6];
  for (const part of parts.slice(0, format)) await part(agent, round);
}

async function writeFormat1(agent: Asked, round: Round): Promise<void> {
  const put = (path: string, body?: unknown, method?: string) => write(agent, `/v1/${path}`, body, method);
  const session = async (body: object): Promise<string> =>
    JSON.parse(await put("session/create", { Node: round, NodeChecks: [], ...body })).ID;

  const Service = {
    ID: "db1",
    Service: "db",
    Tags: [round],
    Meta: { version: "1" },
    Address: "db.example",
    Port: 5432,
  };
  await put("catalog/register", {
    Node: round,
    Address: "192.0.2.10",
    TaggedAddresses: { wan: "198.51.100.10" },
    NodeMeta: { rack: "é1" },
    Service: { ...Service, Weights: { Passing: 10, Warning: 1 }, EnableTagOverride: true },
    Checks: [
      { Name: "node", Status: "passing", Notes: "of the node" },
      { Name: "db", ServiceID: "db1", Status: "warning", Output: "slow" },
    ],
  });
  await put("catalog/register", { Node: "gone", Address: "192.0.2.11" });
  await put("catalog/deregister", { Node: "gone" });
  await put("coordinate/update", { Node: round, Coord: { Vec: Array(8).fill(0.01), Error: 1.5, Height: 1e-5 } });
  for (const entry of CONFIG_ENTRIES) await put("config", { ...entry, Meta: { round } });
  await put("agent/service/register", { Name: "web", ID: round, Port: 80, Check: { TTL: "87600h" } });
  await put(`agent/check/warn/service:${round}?note=careful`);

  await put(`kv/${round}/flags?flags=18446744073709551615`, "value");
  await put(`kv/${round}/empty`);
  await put(`kv/${round}/%C3%A9%20%2B%F0%9F%98%80`, "of any letters");
  await put(`kv/${round}/large`, "0123456789abcdef".repeat(2000));
  for (const value of ["first", "second"]) await put("kv/changing", `${round} ${value}`);
  for (const key of ["stamped", "deleted"]) await put(`kv/both/${round}/${key}`, "x");
  await put(`kv/both/${round}/deleted`, "", "DELETE");
  await put("txn", [
    { KV: { Verb: "set", Key: `${round}/txn`, Value: "YQ==" } },
    { Service: { Verb: "set", Node: round, Service: { Service: "cache", ID: "cache1" } } },
  ]);
  const holder = await session({ Name: "holder", Behavior: "delete", LockDelay: "1s" });
  await put(`kv/${round}/held?acquire=${holder}&flags=7`, "mine");
  const ended = await session({ Name: "ended", LockDelay: "0s" });
  await put(`kv/${round}/released?acquire=${ended}`, "was mine");
  await put(`session/destroy/${ended}`);
  await session({ Name: "with a TTL", TTL: "24h" });
  await put("query", { Name: `db-${round}`, Service: { Service: "db", Tags: [round] }, DNS: { TTL: "10s" } }, "POST");
  const Template = { Type: "name_prefix_match", Regexp: `^${round}-(.*)$` };
  await put("query", { Name: `${round}-`, Template, Service: { Service: "${match(1)}" } }, "POST");
  await put("operator/autopilot/configuration", { CleanupDeadServers: false, MaxTrailingLogs: 300 + round.length });
  // The leader writes coordinates in batches.
  await eventually("the coordinate", async () => (await read(agent, `/v1/coordinate/node/${round}`)).includes("Vec"));
}

async function writeFormat2(agent: Asked, round: Round): Promise<void> {
  const put = (path: string, body?: unknown) => write(agent, `/v1/${path}`, body);
  const Policies = [{ Name: round }];
  await put("acl/policy", { Name: round, Rules: `key_prefix "${round}/" { policy = "read" }` });
  await put("acl/role", { Name: round, Policies, ServiceIdentities: [{ ServiceName: "web" }] });
  await put("acl/token", { Roles: Policies, ExpirationTTL: "24h", ...(round === "late" && { SecretID: READER }) });
  const key = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey.export({ type: "spki", format: "pem" });
  await put("acl/auth-method", { Name: round, Type: "jwt", Config: { JWTValidationPubKeys: [key] } });
  await put("acl/binding-rule", { AuthMethod: round, BindType: "role", BindName: round });
  await eventually("a certificate", async () => (await read(agent, "/v1/agent/connect/ca/leaf/web")).includes("BEGIN"));
  const Service = { Service: `native-${round}`, Port: 443, Connect: { Native: true } };
  await put("catalog/register", { Node: round, Address: "192.0.2.10", SkipNodeUpdate: true, Service });
  await put("internal/service-virtual-ip", { Service: Service.Service, ManualVIPs: [`192.0.2.${round.length}`] });
}

/** It needs a receiver of alerts. */
async function writeFormat3(agent: Asked, round: Round): Promise<void> {
  await write(agent, "/v1/operator/autopilot/configuration", { RedundancyZoneTag: `zone-${round}` });
  await write(agent, "/v1/catalog/register", instanceWith("critical", "down", `failing-${round}`));
  await eventually("an alert", async () => (await read(agent, "/v1/alerts")).includes(`failing-${round}`));
}

async function writeFormat4(agent: Asked, round: Round): Promise<void> {
  await write(agent, `/v1/kv/${round}/expiring?ttl=24h`, "for a day");
  await write(agent, "/v1/txn", [{ KV: { Verb: "increment", Key: `${round}/counter`, By: 7 } }]);
  await write(agent, "/v1/catalog/register", instanceWith("passing", "", `retired-${round}`));
  await write(agent, `/v1/alerts/retire/retired-${round}`);
}

async function writeFormat5(agent: Asked, round: Round): Promise<void> {
  await write(agent, `/v1/once/kv/${round}/strict?once-key=${round}&once-start=${Date.now()}`, "once");
  const session = { Name: "outliving", Node: round, NodeChecks: [], TTL: "24h", OutlivesNode: true };
  await write(agent, "/v1/session/create", session);
  assert.equal((await incrementOnce(agent, round)).headers.get("X-Proconsul-Idempotency"), "honoured");
}

/** scripts/record-data.ts adds what only a server has: a URL that it checks, and a deleted initial token. */
async function writeFormat6(agent: Asked, round: Round): Promise<void> {
  const put = (path: string, body?: unknown) => write(agent, `/v1/${path}`, body);
  const session = async (body: object): Promise<string> =>
    JSON.parse(await put("session/create", { Node: round, NodeChecks: [], ...body })).ID;
  for (const letter of "ab") await put(`kv/${round}/stored-once`, letter.repeat(100_000));
  if (round === "early") {
    const path = `/v1/once/kv/forgotten?once-key=forgotten&once-start=${Date.now()}`;
    await write(agent, path);
    const isForgotten = async () => !(await agent.fetch(path, { method: "PUT", body: "" })).ok;
    return void (await eventually("the store forgets an idempotency key", isForgotten));
  }
  // These last for under a minute, so the early round would lose them.
  const delayed = await session({ Name: "delayed", LockDelay: "60s" });
  await put(`kv/late/delayed?acquire=${delayed}`);
  await put(`session/destroy/${delayed}`);
  await session({ Name: "strict", TTL: "50s", StrictTTL: true });
}

const KINDS = CONFIG_ENTRIES.map((entry) => (entry as { Kind: string }).Kind);

/** By the format version that they need. A snapshot file holds the data of these. */
const OF_STORE: readonly string[][] = [
  [
    "kv/?recurse",
    "session/list",
    ...ROUNDS.flatMap((round) => [`catalog/node/${round}`, `coordinate/node/${round}`, `query/db-${round}/execute`]),
    ...ROUNDS.map((round) => `query/${round}-db/explain`),
    "health/service/db",
    "query",
    ...KINDS.map((kind) => `config/${kind}`),
    "operator/autopilot/configuration",
  ],
  [
    ...["tokens", "policies", "roles", "auth-methods", "binding-rules"].map((kind) => `acl/${kind}`),
    ...ROUNDS.flatMap((round) => [`acl/policy/name/${round}`, `acl/auth-method/${round}`]),
    ...ROUNDS.map((round) => `catalog/connect/native-${round}`),
    "connect/ca/roots",
    "connect/ca/configuration",
  ],
  ["health/node/box"],
];

/** The answers that the store's data gives. */
export const storeAnswers = (agent: Asked, format: number): Promise<Answer[]> =>
  answersTo(agent, OF_STORE.slice(0, format).flat());

/** The answers to these paths under /v1/, which must all succeed. */
export async function answersTo(agent: Asked, paths: readonly string[]): Promise<Answer[]> {
  const questions = paths.map((path) => `/v1/${path}`);
  const all = await answers(agent, questions);
  for (const [question, status, body] of all) assert.equal(status, 200, `${question}: ${String(body)}`);
  return all;
}
