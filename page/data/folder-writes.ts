// Deletes and moves folders whose keys apps keep writing. A compare-and-set alone would fail at each heartbeat.
import type { KeyEdit } from "../model/key-writes.ts";
import { isFolder, type KeyEntry } from "../model/keys.ts";
import { count, numbers } from "../model/words.ts";
import { get } from "./agent.ts";
import { type Contended, writeKeys } from "./key-writes.ts";
import { pathOf, readEntry } from "./keys.ts";

const NAMED_MAX = 5;

export const deletionOf = (before: KeyEntry): KeyEdit => ({ key: before.Key, before, after: null });

/** Deletes the keys that the reader was shown, except those that were locked since. Returns true if none is left. */
export async function deleteFolder(folder: string, listed: readonly KeyEntry[]): Promise<boolean> {
  const deleted = (keys: number): string => `Deleted ${count(keys, "key")} below ${folder}`;
  const locked = new Set<string>();
  let isEmpty = false;
  await writeKeys(deleted(listed.length), listed.map(deletionOf), {
    async amend(refused, rest) {
      // Reading first takes three operations a key, so it begins only once a key has changed.
      if (!refused.readsFirst) return rest.map((edit) => ({ ...edit, readsFirst: true }));
      const now = await readEntry(refused.key);
      if (now?.Session && now.Session !== refused.before?.Session) locked.add(now.Key);
      const again = now && !locked.has(now.Key) ? [{ ...refused, before: now }] : [];
      return rest.flatMap((edit) => (edit === refused ? again : edit));
    },
    async outcome(made) {
      const warning = await warningAbout(folder, locked);
      isEmpty = warning === "";
      return [deleted(made.length), warning];
    },
  });
  return isEmpty;
}

/** Names the keys of a folder that should be empty now. */
async function warningAbout(folder: string, locked: ReadonlySet<string> = new Set()): Promise<string> {
  const left = await get<string[]>(pathOf(folder), { keys: true }, []).catch(() => null);
  if (left === null) return "Could not check whether any keys are left.";
  if (left.length === 0) return "";
  const named = left
    .toSorted((a, b) => +locked.has(b) - +locked.has(a))
    .slice(0, NAMED_MAX)
    .map((key) => `${key} (${locked.has(key) ? "locked" : "written"} meanwhile)`);
  const more = left.length > NAMED_MAX ? `, and ${numbers(left.length - NAMED_MAX)} more` : "";
  return `${count(left.length, "key stays", "keys stay")}: ${named.join(", ")}${more}.`;
}

/** Lets a move go on with the newest value of a key, and names the keys that its folder has afterwards. */
export const moving = (from: string, done: string): Contended => ({
  async amend(refused, rest) {
    // A key's copy stands just before its deletion.
    const at = rest.indexOf(refused);
    const copy = rest[at - 1];
    const now = refused.after === null && copy?.after === refused.before ? await readEntry(refused.key) : undefined;
    return now && !now.Session ? rest.toSpliced(at - 1, 2, { ...copy!, after: now }, deletionOf(now)) : null;
  },
  outcome: async () => [done, isFolder(from) ? await warningAbout(from) : ""],
});
