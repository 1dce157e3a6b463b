// State that all clients of a process share. In `globalThis`, it outlasts a hot reload and covers all copies of this
// module. That state is objects of the client's own classes, so only copies of the same build share it.
import { BUILD } from "../version.ts";
import { isEdgeRuntime } from "./clock.ts";
import { SHARED_MAX } from "./retries-and-timeouts.ts";

/** The options of a client, as far as they decide with whom it shares. */
export interface Sharer {
  readonly address?: string;
  readonly fetch?: object;
  readonly clock?: object;
}

interface Shared {
  /** What each owner has, by name. */
  readonly owners: WeakMap<object, Map<string, unknown>>;
  /** How many objects have been given a number. */
  identities: number;
}

function shared(): Shared {
  const key = Symbol.for(`proconsul.shared.${BUILD}`);
  return ((globalThis as Record<symbol, Shared>)[key] ??= { owners: new WeakMap(), identities: 0 });
}

/** Returns what `owner` has under this name, and makes it if needed. A full owner forgets its oldest entry. */
function entryOf<T>(owner: object, name: string, make: () => T): T {
  const { owners } = shared();
  const entries = owners.get(owner) ?? new Map<string, unknown>();
  owners.set(owner, entries);
  if (!entries.has(name)) entries.set(name, make());
  if (entries.size > SHARED_MAX) entries.delete(entries.keys().next().value!);
  return entries.get(name) as T;
}

/** The object under which a client's shared values are kept. Clients with the same owner share them. */
function ownerOf(client: Sharer): object {
  // At the edge, clients share nothing.
  if (isEdgeRuntime()) return client;
  // A program's own clock may stand still, which must not hold up clients on another clock.
  if (client.clock) return client.clock;
  // A `fetch` without an address may lead to any agent.
  if (client.fetch && !client.address) return client.fetch;
  return globalThis;
}

/** Returns the value that a client shares under this name. */
export function processWide<T>(client: Sharer, name: string, make: () => T): T {
  return entryOf(ownerOf(client), name, make);
}

/** Returns a number that stands for this object in the whole process. */
export function identityOf(value: object): number {
  return entryOf(value, "identity", () => ++shared().identities);
}
