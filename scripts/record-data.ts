// Records what a release stores, and the answers that it gives, in each format version that it writes:
//
//   node scripts/record-data.ts RELEASE
//
// RELEASE is a name in scripts/releases.ts, and is built from git. It runs as a server and as a Worker, and gets the
// sample of test/system/upgrades/sample-data.ts. Record each release once.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { TestContext } from "node:test";
import { brotliCompressSync, constants } from "node:zlib";
import { checkerName, type CheckerPlace } from "../runtimes/cloudflare/checker/checker-protocol.ts";
import { stringifyJson } from "../src/util/json.ts";
import { Machine } from "../test/features/init/machines.ts";
import { LocalWorker } from "../test/runtimes/cloudflare/local-worker.ts";
import { eventually, eventuallyWorks, temporaryDir } from "../test/support/eventually.ts";
import { WebhookReceiver } from "../test/support/webhook-receiver.ts";
import { type RecordedServer, type RecordedWorker, recordingOf } from "../test/system/upgrades/recorded-data.ts";
import type { RecordedObject, RecordedValue } from "../test/system/upgrades/recorded-objects.ts";
import { releasedWorker } from "../test/system/upgrades/released-worker.ts";
import { releasedTool } from "../test/system/upgrades/released.ts";
import { answersTo, formatOf, read, ROUNDS, storeAnswers } from "../test/system/upgrades/sample-data.ts";
import { withToken, write, writeSample } from "../test/system/upgrades/sample-data.ts";
import type { Answer, Asked } from "../test/system/upgrades/worker-data.ts";
import { RELEASES, type Version } from "./releases.ts";

const TOKEN = "7e57a11d-0000-4000-8000-000000000001";
/** Releases before 0.8.0 wrote the earlier ones too. */
const LOWEST_FORMAT = 5;

const version = process.argv[2] as Version;
if (!Object.hasOwn(RELEASES, version)) throw new Error(`give one of ${Object.keys(RELEASES).join(", ")}`);
if (existsSync(recordingOf(version))) throw new Error(`${version} is recorded, and a recording must never change`);

/** The tests' helpers register their clean-ups here. */
const cleanUps: (() => unknown)[] = [];
const t = { after: (cleanUp: () => unknown) => void cleanUps.push(cleanUp) } as unknown as TestContext;
const command = [process.execPath, releasedTool(version)];
const highest = await highestFormat();
const formats = [];
for (let format = LOWEST_FORMAT; format <= highest; format++) {
  try {
    formats.push({ format, server: await recordServer(format), worker: await recordWorker(format) });
  } finally {
    for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
  }
}
const params = { [constants.BROTLI_PARAM_LGWIN]: 24 };
writeFileSync(recordingOf(version), brotliCompressSync(stringifyJson(formats), { params }));
console.log(`${version}: formats ${LOWEST_FORMAT} to ${highest}, ${statSync(recordingOf(version)).size} bytes`);

async function highestFormat(): Promise<number> {
  const { out } = await (await machineOf("s1")).run(["version"]);
  return Number(/Level \d+-(\d+)/.exec(out)?.[1] ?? 1);
}

async function machineOf(name: string): Promise<Machine> {
  return Object.assign(await Machine.create(t, name), { command });
}

/** The settings that servers and Workers share. */
function settingsFor(format: number, receiver: WebhookReceiver): object {
  const receivers = [receiver.settings({ services: ["failing-early", "failing-late"] })];
  return {
    // dc9 does not exist. The setting only makes the keys carry replication stamps.
    kv_replication: [{ from: "dc9", prefix: "both/", mode: "two-way" }],
    connect: { enabled: true },
    alerts: { after: "0s", clear_after: "0s", receivers },
    ...(format < highest && { max_format_version: format }),
  };
}

/** The answers that a snapshot file does not cover. */
async function ownAnswersOf(agent: Asked, format: number, more: readonly string[]): Promise<Answer[]> {
  const paths = ["agent/services", "agent/checks", ...more];
  const { ModifyIndex } = JSON.parse(await read(agent, "/v1/kv/early/txn"))[0];
  paths.push("history/kv/changing", "history/config/service-defaults/web", `kv/changing?at=${ModifyIndex}`);
  for (const round of format >= 6 ? ROUNDS : []) {
    const { CreateIndex } = JSON.parse(await read(agent, `/v1/kv/${round}/stored-once`))[0];
    paths.push(`kv/${round}/stored-once?at=${CreateIndex}`);
  }
  return answersTo(agent, paths);
}

/** Leaves the message of its alert undelivered. */
async function writeLateRound(agent: Asked, format: number, receiver: WebhookReceiver): Promise<void> {
  await receiver.messages(1);
  receiver.answers = false;
  await writeSample(agent, format, "late");
}

async function recordServer(format: number): Promise<RecordedServer> {
  const receiver = await WebhookReceiver.start(t);
  const archive = temporaryDir();
  t.after(archive.remove);
  const server = await machineOf("s1");
  await succeeds(server.init());
  const start = (more: object): void => {
    const settings = { ...settingsFor(format, receiver), ports: { grpc_tls: -1 }, ...more };
    mkdirSync(server.configDir, { recursive: true });
    writeFileSync(join(server.configDir, "more.json"), JSON.stringify(settings));
    server.start([`-config-dir=${server.configDir}`, ...server.flags.filter((flag) => !flag.startsWith("-https"))]);
  };
  const key_file = join(archive.path, "key");
  writeFileSync(key_file, btoa("a backup key of thirty-two bytes"));
  const backup = { to: `file://${archive.path}/archive`, every: "100ms", key_file };
  start({ raft_snapshot_threshold: 1, raft_snapshot_interval: "1s", backup });
  const { token } = server;
  const agent = withToken(
    { fetch: (path, init) => fetch(`http://127.0.0.1:${server.ports.http}${path}`, init) },
    token,
  );
  await server.untilNodes(token, ["s1"]);
  await writeSample(agent, format, "early");
  await useInvitations(server);
  const raft = async () => (await server.api("GET", "agent/self", token)).json.Stats.raft;
  const written = Number((await raft()).last_log_index);
  await server.until("a snapshot", async () => Number((await raft()).last_snapshot_index) >= written);
  await server.stop();

  start(format >= 6 ? { acl: { tokens: { initial_management: TOKEN } } } : {});
  await server.untilNodes(token, ["s1"]);
  if (format >= 6) await writeServersFormat6(agent);
  await server.invite(token, "-server");
  await writeLateRound(agent, format, receiver);
  assert.equal(await formatOf(agent), format);
  const answers = await storeAnswers(agent, format);
  if (format >= 6) answers.push(...(await answersTo(agent, ["catalog/node/proconsul-urls"])));
  const ownAnswers = await ownAnswersOf(agent, format, ["operator/invitations"]);
  const snapshot = Buffer.from(await (await agent.fetch("/v1/snapshot")).arrayBuffer()).toString("base64");
  const { last_log_index: last, last_snapshot_index: saved } = await raft();
  assert.ok(last - saved > 30, `the log has a tail, from ${saved} to ${last}`);
  const atMs = Date.now();
  await server.kill();

  const files: Record<string, string> = {};
  for (const name of readdirSync(server.dir, { recursive: true, encoding: "utf8" }))
    if (!name.includes("agent.lock") && statSync(join(server.dir, name)).isFile())
      files[name] = readFileSync(join(server.dir, name), "base64");
  const clusterId = atob(files["data/cluster-id"]!);
  return { atMs, token, clusterId, receiver: receiver.url, answers, ownAnswers, root: server.dir, files, snapshot };
}

/** Leaves a URL that the leader checks, and deletes the token of `initial_management`. Nothing listens at the URL. */
async function writeServersFormat6(agent: Asked): Promise<void> {
  const Check = { HTTP: "http://127.0.0.1:1/", Interval: "1s" };
  await write(agent, "/v1/agent/service/register?prefer-servers", { Name: "url", Address: "127.0.0.1", Check });
  const self = () => read(withToken(agent, TOKEN), "/v1/acl/token/self");
  const { AccessorID } = await eventuallyWorks("the initial token", async () => JSON.parse(await self()));
  await write(agent, `/v1/acl/token/${AccessorID}`, "", "DELETE");
}

async function succeeds(ran: ReturnType<Machine["run"]>): Promise<void> {
  const { code, err } = await ran;
  assert.equal(code, 0, err);
}

/** Leaves a used and an unused invitation, a machine's tokens, and the note that the recovery file was saved. */
async function useInvitations(server: Machine): Promise<void> {
  const { token } = server;
  const client = await machineOf("c1");
  await client.setUp(await server.invite(token));
  await server.untilNodes(token, ["c1", "s1"]);
  await client.stop();
  await server.untilNodes(token, ["s1"]);
  await server.invite(token);
  await succeeds(
    server.run(["recovery-file", "save", join(client.dir, "file")], { env: { CONSUL_HTTP_TOKEN: token } }),
  );
}

async function recordWorker(format: number): Promise<RecordedWorker> {
  const receiver = await WebhookReceiver.start(t);
  const web = createServer((_request, response) => response.end("well"));
  await once(web.listen(0, "127.0.0.1"), "listening");
  t.after(() => web.close().closeAllConnections());
  const { path: dir, remove } = temporaryDir();
  t.after(remove);
  const token = TOKEN;
  const acl = { enabled: true, default_policy: "deny" };
  const variables = {
    DATACENTERS: "dc1,dc2",
    CHECKER_REGIONS: "weur",
    CONFIG: JSON.stringify({ primary_datacenter: "dc1", ...settingsFor(format, receiver), acl }),
    PROCONSUL_TOKEN: token,
  };
  const worker = await LocalWorker.start({ code: releasedWorker(version), bindings: variables, dir });
  t.after(() => worker.stop());
  const agent = withToken(worker, token);
  await eventually("the Worker", async () => (await read(agent, "/v1/catalog/services")).includes("consul"));
  await writeSample(agent, format, "early");
  const HTTP = `http://127.0.0.1:${(web.address() as AddressInfo).port}/`;
  await write(agent, "/v1/agent/service/register", { Name: "checked", Check: { HTTP, Interval: "24h" } });
  await eventually("the check, and the second datacenter", async () => {
    // A sleeping federated datacenter contacts the others only when its status is requested.
    await read(agent, "/v1/operator/replication?dc=dc2");
    const hasEntries = (await read(agent, "/v1/config/jwt-provider?dc=dc2")).includes("early");
    return hasEntries && (await read(agent, "/v1/health/checks/checked")).includes("passing");
  });
  await write(agent, "/v1/kv/other?dc=dc2", "of the other datacenter");
  await writeLateRound(agent, format, receiver);
  assert.equal(await formatOf(agent), format);
  const answers = await storeAnswers(agent, format);
  const ownAnswers = await ownAnswersOf(agent, format, ["kv/other?dc=dc2"]);
  const atMs = Date.now();
  await worker.stop();
  return { atMs, token, receiver: receiver.url, answers, ownAnswers, variables, ...objectsIn(dir) };
}

/** Reads the Durable Objects from workerd's files. */
function objectsIn(folder: string): Pick<RecordedWorker, "objects" | "statements" | "clusterId"> {
  const objects: Record<string, RecordedObject> = {};
  const statements: Record<string, string[]> = {};
  let clusterId = "";
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".sqlite"));
  for (const file of files) {
    using database = new DatabaseSync(join(folder, file));
    const schema = database
      .prepare("SELECT type, name, sql FROM sqlite_master WHERE sql NOT NULL AND name NOT LIKE '\\_%' ESCAPE '\\'")
      .all() as { type: string; name: string; sql: string }[];
    if (!schema.some(({ name }) => name === "meta")) continue;
    const meta = (key: string) => database.prepare("SELECT v FROM meta WHERE k = ?").get(key)?.v as string | undefined;
    const place = meta("place");
    const name = place === undefined ? meta("datacenter") : checkerName(JSON.parse(place) as CheckerPlace);
    if (name === undefined) continue;
    const tables = schema.filter(({ type }) => type === "table");
    objects[name] = Object.fromEntries(tables.map((table) => [table.name, rowsOf(database, table)]));
    statements[name] = schema.filter(({ type }) => type !== "table").map(({ sql }) => sql);
    if (name !== "dc1") continue;
    const { data } = database.prepare("SELECT data FROM blob WHERE name = 'cluster-id'").get()!;
    clusterId = Buffer.from(data as Uint8Array).toString();
  }
  return { objects, statements, clusterId };
}

function rowsOf(database: DatabaseSync, { name, sql }: { name: string; sql: string }): RecordedObject[string] {
  const rows = database.prepare(`SELECT * FROM ${name}`).all();
  const shown = (value: unknown): RecordedValue =>
    value instanceof Uint8Array ? { bytes: Buffer.from(value).toString("base64") } : (value as RecordedValue);
  return { sql, rows: rows.map((row) => Object.values(row).map(shown)) };
}
