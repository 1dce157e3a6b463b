// The client's second-level cache in IndexedDB, using idb-keyval, for pages, workers and service workers. It persists
// across page loads, so a page opened while all servers are down still has the last known answers.
import { createStore, get, set, type UseStore } from "idb-keyval";
import type { ClientStorage } from "../../src/client/index.ts";
import { isBytes } from "../../src/client/json.ts";

/**
 * Creates a second-level cache in IndexedDB. The database is opened on first use.
 * @param database must be dedicated, because idb-keyval creates only one store per database
 */
export function fromIdb(database = "proconsul"): ClientStorage {
  let store: UseStore | undefined;
  const open = (): UseStore => (store ??= createStore(database, "answers"));
  return {
    async get(name) {
      const value = await get<unknown>(name, open());
      // Ignore values that we did not write.
      return isBytes(value) ? value : null;
    },
    set: (name, value) => set(name, value, open()),
  };
}
