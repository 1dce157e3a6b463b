// Reads and writes configuration entries.
import type { RouteHealth } from "../../src/types/route-health.ts";
import { entryBody, isSameEntry } from "../model/config.ts";
import { isJson } from "../model/json.ts";
import { agent, api, get, inTime } from "./agent.ts";
import { EditConflict } from "./conflict.ts";
import { notify } from "./notices.ts";
import { datacenter } from "./place.ts";
import { useRead, writes } from "./reads.ts";
import { journal } from "./store.ts";

export interface ShownConfigEntry {
  Kind: string;
  Name?: string;
  ModifyIndex: number;
}

export const nameOf = ({ Kind, Name = Kind }: ShownConfigEntry): string => `${Kind}/${Name}`;

export const pathOf = (name: string): string => `config/${name.split("/").map(encodeURIComponent).join("/")}`;
/** `name` is "kind/name". */
export const readEntry = <T = ShownConfigEntry>(name: string): Promise<T | null> =>
  get<T | null>(pathOf(name), {}, null);
export const lastConfigChange = (): unknown => journal.value.history.changes.findLast(({ kind }) => kind === "config");

/** The primary datacenter checks the index, and a secondary's copy has another one. */
export function useIsPrimary(): boolean | undefined {
  const read = () =>
    get<{ PrimaryDatacenter: string }>("operator/replication").then(
      (status) => status.PrimaryDatacenter === datacenter.value,
      () => true,
    );
  return useRead("primary", read, null, 60_000).value;
}

const changed = (name: string): EditConflict =>
  new EditConflict(`${name} was changed by someone else. Nothing was written.`);

/** Writes by compare-and-set, or deletes if `text` is null. */
export async function writeEntry(name: string, text: string | null, cas: number): Promise<void> {
  // An older Consul ignores `cas` when deleting.
  if (text === null && (await readEntry(name))?.ModifyIndex !== cas) throw changed(name);
  const request =
    text === null
      ? ({ method: "DELETE", path: pathOf(name) } as const)
      : ({ method: "PUT", path: "config", body: entryBody(text) } as const);
  const reply = await api.ask({ ...request, query: { cas }, options: inTime() });
  if (reply.text.trim() !== "false") return;
  writes.value++;
  throw changed(name);
}

/** The first thing that is wrong with the requests that an entry steers, or "". The first view has the rest. */
async function routeWarning(name: string): Promise<string> {
  const service = /^service-(?:router|splitter|resolver)\/(.+)/s.exec(name)?.[1];
  if (service === undefined || !agent.value?.ChecksRoutes) return "";
  return get<RouteHealth>("routes/health", { service }).then(
    ({ Problems: [first] }) =>
      first && first.State !== "unchecked" ? `${first.Service} ${first.Cause}. ${first.Effect} ${first.Remedy}` : "",
    () => "Its routes could not be checked.",
  );
}

/** Writes or deletes an entry, and offers to undo that. `base` is the version that was edited. */
export async function saveEntry(
  name: string,
  text: string | null,
  base: { text: string; index: number },
): Promise<void> {
  if (text !== null && (!isJson(text) || nameOf(JSON.parse(text) ?? {}) !== name))
    throw new Error(`The entry must be valid JSON, with the Kind and Name of ${name}.`);
  await writeEntry(name, text, base.index);
  const warning = await routeWarning(name);
  // The reply has no index. The one read afterwards is ours only if the content is ours too.
  const stored = text === null ? null : await readEntry(name);
  if (text !== null && !(stored && isSameEntry(stored, JSON.parse(text))))
    return notify(
      `Saved ${name}. You cannot undo this, because the server added defaults or someone else changed the entry.`,
      undefined,
      warning,
    );
  const done = `${text === null ? "Deleted" : "Saved"} ${name}`;
  notify(
    done,
    () => putBack(name, stored, base.index === 0 ? null : base.text).then(() => notify(`Undone: ${done}`)),
    warning,
  );
}

/** Compares contents, because a later write that was undone leaves the same entry at another index. */
async function putBack(name: string, written: ShownConfigEntry | null, old: string | null): Promise<void> {
  const current = await readEntry(name);
  const holds = (entry: object | null): boolean => (current && entry ? isSameEntry(current, entry) : current === entry);
  // An earlier try may have lost its reply.
  if (holds(old && JSON.parse(old))) return;
  if (!holds(written)) throw changed(name);
  await writeEntry(name, old, current?.ModifyIndex ?? 0);
}
