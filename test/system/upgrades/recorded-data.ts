// What each release stored, in each format version that it reaches. scripts/record-data.ts writes the files in
// recorded/. They never change: every later version must open all of them.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { RELEASES, type Version } from "../../../scripts/releases.ts";
import { parseJson } from "../../../src/util/json.ts";
import { FORMAT_VERSIONS } from "../../../src/version.ts";
import { eventually } from "../../support/eventually.ts";
import type { RecordedObject } from "./recorded-objects.ts";
import { formatOf, incrementOnce, read, READER, withToken, write } from "./sample-data.ts";
import type { Answer, Asked } from "./worker-data.ts";

/** A datacenter that holds the sample of sample-data.ts. */
interface Sampled {
  /** When it stopped, in epoch milliseconds. Tests set the clock to this, so nothing has expired. */
  readonly atMs: number;
  /** A management token, or "" without ACLs. */
  readonly token: string;
  readonly clusterId: string;
  /** The URL of its receiver of alerts, as its settings have it. Tests put in their own. */
  readonly receiver: string;
  /** The release's answers about the store. */
  readonly answers: readonly Answer[];
  /** Its answers about what a snapshot file does not bring back, such as the history. */
  readonly ownAnswers: readonly Answer[];
}

/** A single server that was killed. It has a Raft snapshot, and a log after that. */
export interface RecordedServer extends Sampled {
  /** The folder that held `etc` and `data`, as its settings have it. */
  readonly root: string;
  /** By path in that folder, in base64. */
  readonly files: Readonly<Record<string, string>>;
  /** From `GET /v1/snapshot`, in base64. */
  readonly snapshot: string;
}

/** A Worker with two datacenters and a checker. */
export interface RecordedWorker extends Sampled {
  readonly variables: Readonly<Record<string, string>>;
  /** By the names of the objects. */
  readonly objects: Readonly<Record<string, RecordedObject>>;
  /** The CREATE statements of each object's triggers and indexes. */
  readonly statements: Readonly<Record<string, readonly string[]>>;
}

export interface RecordedFormat {
  readonly format: number;
  readonly server: RecordedServer;
  readonly worker: RecordedWorker;
}

export const recordingOf = (version: Version): URL => new URL(`recorded/${version}.json.br`, import.meta.url);

/** Every release's recordings, oldest first. */
export function recordedData(): (RecordedFormat & { version: Version; isNewest: boolean })[] {
  return (Object.keys(RELEASES) as Version[]).flatMap((version) => {
    const formats = parseJson(brotliDecompressSync(readFileSync(recordingOf(version))).toString()) as RecordedFormat[];
    return formats.map((each) => ({
      ...each,
      server: { ...each.server, answers: each.server.answers.map(withoutSavedMark) },
      version,
      isNewest: each === formats.at(-1),
    }));
  });
}

/** In 0.3.0, a token noted that the recovery file was saved. Format 4 turns it into a record of its own. */
function withoutSavedMark([question, status, body]: Answer): Answer {
  if (question !== "/v1/acl/tokens") return [question, status, body];
  const tokens = body as { Description: string }[];
  return [question, status, tokens.filter(({ Description }) => !Description.includes("recovery file was saved"))];
}

/** The ID that an agent reports to a client that asks for it. */
export async function clusterIdAt(agent: Asked): Promise<string | null> {
  const reply = await agent.fetch("/v1/status/leader?proconsul-cluster=");
  await reply.text();
  return reply.headers.get("X-Proconsul-Cluster");
}

/** Asserts that the format rises, the sample's records take effect, and writes work. No recorded answer changes. */
export async function assertInUse(agent: Asked, format: number): Promise<void> {
  await eventually("the newest format", async () => (await formatOf(agent)) === FORMAT_VERSIONS.max);
  const { ID } = JSON.parse(await write(agent, "/v1/session/create", { Node: "late", NodeChecks: [] }));
  for (const key of ["early/held", "late/held"])
    assert.equal((await (await agent.fetch(`/v1/kv/${key}?acquire=${ID}`, { method: "PUT" })).text()).trim(), "false");
  await write(agent, `/v1/session/destroy/${ID}`);
  await write(agent, "/v1/kv/next?ttl=1h", "new");
  assert.equal(await read(agent, "/v1/kv/next?raw"), "new");
  await write(agent, "/v1/kv/next", "", "DELETE");
  if (format < 2) return;
  assert.equal(await read(withToken(agent, READER), "/v1/kv/late/flags?raw"), "value");
  assert.match(await read(withToken(agent, READER), "/v1/kv/early/flags?raw"), /Permission denied/);
  // Only the CA's stored key can sign this.
  assert.match(await read(agent, "/v1/agent/connect/ca/leaf/new"), /BEGIN CERTIFICATE/);
}

/** Asserts that the sample's last write is not applied again. Its result is kept for a minute, so call this first. */
export async function assertResultKept(agent: Asked): Promise<void> {
  const reply = await incrementOnce(agent, "late");
  assert.equal(reply.headers.get("Idempotent-Replayed"), "true", await reply.text());
}

/** Asserts that the sample's last lock delay still runs, and its strict TTL is one. They last for under a minute. */
export async function assertDelayKept(agent: Asked): Promise<void> {
  const sessions = JSON.parse(await read(agent, "/v1/session/list")) as Record<string, unknown>[];
  const { ID, StrictTTL } = sessions.find(({ Name }) => Name === "strict")!;
  assert.equal(StrictTTL, true);
  const reply = await agent.fetch(`/v1/kv/late/delayed?acquire=${ID}`, { method: "PUT" });
  assert.equal((await reply.text()).trim(), "false");
}
