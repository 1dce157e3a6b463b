// Reads and writes configuration entries.
import { api, get, inTime } from "./agent.ts";
import { datacenter } from "./place.ts";
import { useRead, writes } from "./reads.ts";
import { journal } from "./store.ts";

export interface ConfigEntry {
  Kind: string;
  Name?: string;
  ModifyIndex: number;
}

const pathOf = (name: string): string => `config/${name.split("/").map(encodeURIComponent).join("/")}`;
/** `name` is "kind/name". */
export const readEntry = <T = ConfigEntry>(name: string): Promise<T | null> => get<T | null>(pathOf(name), {}, null);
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

/** Writes by compare-and-set, or deletes if `text` is null. */
export async function writeEntry(name: string, text: string | null, cas: number): Promise<void> {
  const changed = new Error(`${name} was changed by someone else. Nothing was written.`);
  // An older Consul ignores `cas` when deleting.
  if (text === null && (await readEntry(name))?.ModifyIndex !== cas) throw changed;
  const request =
    text === null
      ? ({ method: "DELETE", path: pathOf(name) } as const)
      : ({ method: "PUT", path: "config", body: text } as const);
  const response = await api.send({ ...request, query: { cas }, options: inTime() });
  if ((await response.text()).trim() !== "false") return;
  writes.value++;
  throw changed;
}
