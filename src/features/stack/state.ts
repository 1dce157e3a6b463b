// Reads the records of a datacenter.
import type { Transport } from "../../client/transport.ts";
import { aclKinds } from "./kinds/acl.ts";
import { nodes, services } from "./kinds/catalog.ts";
import { configEntries } from "./kinds/config-entries.ts";
import { keys } from "./kinds/keys.ts";
import type { KindApi, Present } from "./kinds/kind.ts";
import { queries } from "./kinds/queries.ts";
import { urls } from "./kinds/urls.ts";
import { idOf, type RecordKindName, KINDS, type Named } from "./types.ts";

/** Each kind's routes. */
export const KIND_APIS: Readonly<Record<RecordKindName, KindApi>> = {
  ...aclKinds,
  key: keys,
  node: nodes,
  service: services,
  url: urls,
  config: configEntries,
  query: queries,
};

/** A change of the first can change or break the second, or the other way round. */
const READ_TOGETHER: readonly (readonly RecordKindName[])[] = [
  ["policy", "role"],
  ["auth-method", "binding-rule"],
];

/** Records by `idOf`. */
export type State = ReadonlyMap<string, Present>;

/** Called between two pieces of long work. It may throw, to end that work. */
export type Tick = (what: string, done: number, total: number) => Promise<void>;

/** Reads these records, and those that a server checks them against. Null reads all. */
export async function readState(api: Transport, named: readonly Named[] | null, tick: Tick): Promise<State> {
  const names = new Map<RecordKindName, Set<string>>();
  const add = (kind: RecordKindName, name: string): unknown =>
    names.getOrInsertComputed(kind, () => new Set()).add(name);
  for (const { kind, name } of named ?? []) add(kind, name);
  // A service's node may be another stack's.
  for (const name of names.get("service") ?? []) add("node", name.split("/")[0]!);
  for (const kinds of READ_TOGETHER.filter((each) => each.some((kind) => names.has(kind))))
    for (const kind of kinds) names.getOrInsert(kind, new Set());
  const state = new Map<string, Present>();
  for (const [at, kind] of KINDS.entries()) {
    if (named !== null && !names.has(kind)) continue;
    await tick("Reading", at, KINDS.length);
    for (const present of await KIND_APIS[kind].read(api, names.get(kind) ?? null)) state.set(idOf(present), present);
  }
  return state;
}
