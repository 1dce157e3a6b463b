// State that all clients of a process share. In `globalThis`, it outlasts a hot reload and covers all copies of this
// module. The copies may be different versions, so the symbol's number must change with the shape of that state.
import { isEdgeRuntime } from "./clock.ts";
import { SHARED_MAX } from "./retries-and-timeouts.ts";

/** The options of a client, as far as they decide with whom it shares. */
export interface Sharer {
  readonly address?: string;
  readonly fetch?: object;
  readonly clock?: object;
}

type Scopes = WeakMap<object, Map<string, unknown>>;

/** Returns what `owner` has under this name, and makes it if needed. A full owner forgets its oldest entry. */
function entryOf<T>(owner: object, name: string, make: () => T): T {
  const scopes = ((globalThis as Record<symbol, Scopes>)[Symbol.for("proconsul.shared.1")] ??= new WeakMap());
  const entries = scopes.get(owner) ?? new Map<string, unknown>();
  scopes.set(owner, entries);
  if (!entries.has(name)) entries.set(name, make());
  if (entries.size > SHARED_MAX) entries.delete(entries.keys().next().value!);
  return entries.get(name) as T;
}

/**
 * Returns the value that a client shares under this name. A program's own clock may stand still, so it is shared only
 * on that clock. A `fetch` without an address may lead to any agent. At the edge, clients share nothing.
 */
export function processWide<T>(client: Sharer, name: string, make: () => T): T {
  const { address, fetch, clock } = client;
  return entryOf(isEdgeRuntime() ? client : (clock ?? (address ? null : fetch) ?? globalThis), name, make);
}

/** Returns a number that stands for this object in the whole process. */
export function identityOf(value: object): number {
  return entryOf(value, "identity", () => ++entryOf(Symbol, "identities", () => ({ count: 0 })).count);
}
