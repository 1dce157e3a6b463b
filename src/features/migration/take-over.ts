// `agent -take-over`: converts the files of a Consul agent to our own, before the agent starts and loads them.
// Each file is converted once, and again only if it changes. So the flag can stay in a unit file. If the Consul agent
// has run again since, the machine went back, and Consul's registrations replace all of ours.
import { sha256 } from "@noble/hashes/sha2.js";
import { encodeCheck, encodeService, encodeState } from "../../agent/local/persisted-record.ts";
import { blobName } from "../../agent/local/persistence.ts";
import { checkSpec } from "../../check/spec-from-definition.ts";
import type { Blobs } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { isUuid, text, utf8 } from "../../util/bytes.ts";
import { decode, DecodeError, map, string } from "../../util/decode-json.ts";
import { isJson, parseJson } from "../../util/json.ts";
import { checkFile, serviceFile, stateFile } from "./consul/agent-files.ts";

/** The folders of a Consul's data directory that hold registrations. */
export const CONSUL_FOLDERS: readonly string[] = ["services/", "checks/", "checks/state/"];
const NODE_ID = "node-id";
const TOKENS = "acl-tokens.json";
/** The other files that are taken over. They have the same names and formats here. */
export const CONSUL_FILES: readonly string[] = [NODE_ID, TOKENS];
/** Consul's log of its pool. It is not taken over, but shows whether the agent has run. */
export const CONSUL_POOL_LOG = "serf/local.snapshot";
/** Has a line for the pool's log and for each blob that was taken over: a name, and the digest of Consul's file. */
const RECORD = "taken-over";

interface Converted {
  name: string;
  bytes: Uint8Array;
}

/**
 * Takes over the files, which are keyed by their paths in Consul's data directory. Returns a summary for the log, or
 * null if nothing has changed since the last time.
 * @throws OperationalError if a file cannot be converted. Nothing is written then.
 */
export async function takeOver(given: ReadonlyMap<string, Uint8Array>, blobs: Blobs): Promise<string | null> {
  const files = [...given].filter(([path]) => path !== CONSUL_POOL_LOG);
  const record = await blobs.read(RECORD);
  if (files.length === 0) {
    if (record !== null) return null;
    throw new OperationalError("refused", "it has no files of a Consul agent: give that agent's data_dir");
  }
  const before = new Map(
    text(record ?? utf8(""))
      .split("\n")
      .filter(Boolean)
      .map((line) => line.split(" ") as [string, string]),
  );
  const all = new Map(
    files.map(([path, bytes]) => {
      const blob = convert(path, bytes);
      return [blob.name, { ...blob, digest: sha256(bytes).toHex() }];
    }),
  );
  // An agent that has already run keeps its ID, because other agents know it by that.
  if ((await blobs.read(NODE_ID)) !== null) all.delete(NODE_ID);
  const lastRun = before.get(CONSUL_POOL_LOG);
  const run = runOf(given.get(CONSUL_POOL_LOG)) ?? lastRun;
  before.delete(CONSUL_POOL_LOG);
  const hasReturned = lastRun !== undefined && run !== lastRun;
  const changed = [...all.values()].filter(({ name, digest }) => hasReturned || before.get(name) !== digest);
  const old = hasReturned
    ? (await Promise.all(CONSUL_FOLDERS.map((folder) => blobs.list(folder)))).flat()
    : before.keys();
  const removed = [...new Set(old)].filter((name) => !all.has(name) && !CONSUL_FILES.includes(name));
  if (record !== null && run === lastRun && changed.length + removed.length === 0) return null;
  for (const { name, bytes } of changed) await blobs.write(name, bytes);
  for (const name of removed) await blobs.delete(name);
  const lines = [...all.values(), ...(run === undefined ? [] : [{ name: CONSUL_POOL_LOG, digest: run }])];
  await blobs.write(RECORD, utf8(lines.map(({ name, digest }) => `${name} ${digest}\n`).join("")));
  const [services, checks, states] = CONSUL_FOLDERS.map(
    (folder) => changed.filter(({ name }) => folderOf(name) === folder).length,
  );
  const others = CONSUL_FILES.filter((file) => changed.some(({ name }) => name === file));
  return [`services=${services} checks=${checks} check_states=${states} removed=${removed.length}`, ...others].join(
    " ",
  );
}

/** Changes when Consul starts, because it then logs its members. What it logs while it shuts down does not count. */
function runOf(log: Uint8Array | undefined): string | undefined {
  const joins = text(log ?? utf8("")).match(/^alive: .*\n/gm);
  return joins === null ? undefined : sha256(utf8(joins.join(""))).toHex();
}

const folderOf = (path: string): string => path.slice(0, path.lastIndexOf("/") + 1);

function convert(path: string, bytes: Uint8Array): Converted {
  const content = text(bytes).trim();
  try {
    if (path === NODE_ID) {
      if (!isUuid(content)) throw new DecodeError("it is not a UUID");
      return { name: path, bytes: utf8(content.toLowerCase()) };
    }
    // The parser's own message could quote a token.
    if (!isJson(content)) throw new DecodeError("it is not valid JSON");
    if (path !== TOKENS) return convertRegistration(folderOf(path), parseJson(content));
    decode(map(string), parseJson(content));
    return { name: path, bytes };
  } catch (error) {
    if (!(error instanceof DecodeError || error instanceof OperationalError)) throw error;
    throw new OperationalError("refused", `cannot use ${path}: ${error.message}; repair the file or move it away`);
  }
}

function convertRegistration(folder: string, json: unknown): Converted {
  const named = (id: string, bytes: Uint8Array): Converted => {
    if (id === "") throw new DecodeError("it has no ID");
    return { name: blobName(folder, id), bytes };
  };
  if (folder === "services/") {
    const { Service: service, Token: token, LocallyRegisteredAsSidecar: isSidecar } = decode(serviceFile, json);
    return named(service.ID, encodeService({ service, token, isSidecar }));
  }
  if (folder === "checks/") {
    const { Check, ChkType, Token: token } = decode(checkFile, json);
    const check = {
      ...Check,
      Interval: ChkType?.interval || Check.Interval,
      Timeout: ChkType?.timeout || Check.Timeout,
    };
    return named(check.CheckID, encodeCheck({ check, token, declared: ChkType === null ? null : checkSpec(ChkType) }));
  }
  const state = decode(stateFile, json);
  return named(state.CheckID, encodeState({ ...state, Kind: "ttl" }));
}
