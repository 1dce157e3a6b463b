// When a key last changed, and since when it is locked. The page holds only the newest rows of the journal, so an
// older time is read from the key's own history.
import { computed } from "@preact/signals";
import { useEffect, useMemo, useState } from "preact/hooks";
import { timeOf } from "../../src/causes/changes.ts";
import { isFolder } from "../model/keys.ts";
import { get } from "./agent.ts";
import type { ChangesPage } from "./key-history.ts";
import { pathOf } from "./keys.ts";
import { isOnline } from "./reads.ts";
import { lastChangeMs, oldestHeldMs } from "./store.ts";

/** A holder may rewrite its key. Behind more writes than this, the time of the lock is known only to be older. */
const LOCK_ROWS_MAX = 20;
/** Rows that are only scrolled past read nothing. */
const SCROLL_MS = 150;

export interface KeyTime {
  readonly ms: number;
  /** The real time is before `ms`. */
  readonly isEarlier?: boolean;
}

async function readTime(kind: "kv" | "lock", key: string): Promise<KeyTime | undefined> {
  const { Rows } = await get<ChangesPage>(`history/${pathOf(key)}`, { limit: kind === "kv" ? 1 : LOCK_ROWS_MAX });
  // The key exists, so if its newest row removes it, it has a TTL and no history.
  if (!Rows[0]?.After) return undefined;
  const row = Rows.find(({ Before, After }) => kind === "kv" || Before?.Session !== After?.Session);
  return row ? { ms: timeOf(row) } : { ms: timeOf(Rows.at(-1)!), isEarlier: true };
}

/** Undefined until it is known, and if the history does not reach that far. */
export function useKeyTime(kind: "kv" | "lock", key: string): KeyTime | undefined {
  const [read, setRead] = useState<{ key: string; time: KeyTime | undefined }>();
  const heldMs = useMemo(() => computed(() => lastChangeMs(kind, key)), [kind, key]).value;
  const mustRead = heldMs === undefined && oldestHeldMs.value !== undefined && !isFolder(key) && isOnline.value;
  useEffect(() => {
    if (!mustRead) return undefined;
    // Without a time the cell stays empty, which needs no message.
    const readNow = () =>
      readTime(kind, key).then(
        (time) => setRead({ key, time }),
        () => {},
      );
    const timer = setTimeout(readNow, SCROLL_MS);
    return () => clearTimeout(timer);
  }, [key, mustRead]);
  return heldMs !== undefined ? { ms: heldMs } : read?.key === key ? read.time : undefined;
}
