// Code that is loaded on first use.
import { OperationalError } from "../types/error.ts";

const declared: (() => Promise<unknown>)[] = [];

/** Only the first call waits for the module loader. @param load imports a module */
export function lazy<T>(load: () => Promise<T>): () => Promise<T> {
  let loaded: Promise<T> | undefined;
  const once = (): Promise<T> =>
    (loaded ??= load().catch((cause: unknown) => {
      // A browser may have been offline, so the next call tries again.
      loaded = undefined;
      throw new OperationalError("unreachable", `A part of the program could not be loaded: ${String(cause)}`, {
        cause,
      });
    }));
  declared.push(once);
  return once;
}

/** Loads all such code now. A host with a virtual clock needs this, because the module loader takes real time. */
export async function loadAllLazy(): Promise<void> {
  // A module may declare more while it loads, and the loop then reaches those too.
  for (const load of declared) await load();
}
