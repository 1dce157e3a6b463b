// What the tests of the journal share.
import { createTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../src/host/memory-store.ts";
import type { History } from "../../../src/types/journal.ts";
import { type Api, manage } from "../../agent/acl/fixture.ts";
import { FakeStorage } from "../../runtimes/cloudflare/fake-storage.ts";
import { type TestAgentOptions, testConfig } from "../../support/agent.ts";

const raft = { ...testConfig({}).raft, snapshotThreshold: 4, trailingLogs: 2 };
export const disk = () => ({ log: new MemoryLogStore(), blobs: new MemoryBlobs(), config: { raft } });
export const history = async (api: Api, rest = ""): Promise<History> =>
  (await manage(api, "GET", `history${rest}`)).json();

export function onTables(): TestAgentOptions {
  const storage = new FakeStorage();
  createTables(storage.sql);
  return { ...disk(), platform: { tables: new SqlTables(storage) } };
}

export async function put(api: Api, key: string, value: string): Promise<number> {
  await manage(api, "PUT", `kv/${key}`, value);
  return Number((await manage(api, "GET", `kv/${key}?raw`)).header("x-consul-index"));
}

export async function valueAt(api: Api, key: string, at: number): Promise<string | number> {
  const { status, text } = await api.fetch("GET", `/v1/kv/${key}?raw&at=${at}`);
  return status === 200 ? text : status;
}

export async function stored(blobs: MemoryBlobs, prefix = "journal/"): Promise<Buffer> {
  return Buffer.concat(await Promise.all((await blobs.list(prefix)).map(async (name) => (await blobs.read(name))!)));
}
