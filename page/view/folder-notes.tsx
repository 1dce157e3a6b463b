// What a folder's table does not show: keys that were deleted, and a value at the folder's own name.
import { useMemo } from "preact/hooks";
import { timeOf } from "../../src/causes/changes.ts";
import { readLastDeletion, restoreFolder } from "../data/key-history.ts";
import { readEntry } from "../data/keys.ts";
import { useCalm, useRead } from "../data/reads.ts";
import { canWrite } from "../data/rights.ts";
import { journal, lastChangeMs } from "../data/store.ts";
import { isDeletion, missingOf } from "../model/deletions.ts";
import { hexOf, textOf } from "../model/keys.ts";
import { clockTime, count } from "../model/words.ts";
import { Viewer } from "./editor.tsx";
import { Bar, Button, Secret } from "./parts.tsx";

const REFRESH_MS = 600_000;

/** `below` has the names of all keys in the folder. */
export function DeletedKeys({ folder, below }: { folder: string; below: readonly string[] }) {
  const { rows } = journal.value.history;
  // Reading a folder's history is costly, so it takes a sign: the folder is empty, or one write has deleted several keys.
  const wiped = useMemo(
    () =>
      rows
        .filter((row) => isDeletion(row) && row.Key.startsWith(folder))
        .findLast((row, at, all) => row.Index === all[at - 1]?.Index)?.Index,
    [journal.value],
  );
  const sign = useCalm(below.length === 0 ? `empty ${wiped}` : wiped);
  const { value: deletion } = useRead(folder, async () => (sign ? readLastDeletion(folder) : null), sign, REFRESH_MS);
  const missing = useMemo(() => deletion && missingOf(deletion, below).size, [deletion, below]);
  if (!deletion || !missing) return null;
  return (
    <div class="note">
      <p>
        {count(missing, "key was", "keys were")} deleted here at {clockTime(timeOf(deletion.first))}. The history has no
        expiring keys and no locks.
      </p>
      {canWrite("key", folder) && (
        <Button run={() => restoreFolder(folder, deletion)}>Restore {count(missing, "key")}</Button>
      )}
    </div>
  );
}

/** Such a key usually only marks its folder, and is empty. */
export function OwnValue({ folder }: { folder: string }) {
  const { value: entry } = useRead(folder, () => readEntry(folder), useCalm(lastChangeMs("kv", folder)), 60_000);
  if (!entry?.Value) return null;
  const text = textOf(entry.Value) ?? hexOf(entry.Value);
  return (
    <>
      <Bar title={`The value of ${folder} itself`} />
      <Secret name={folder} text={text}>
        <Viewer text={text} />
      </Secret>
    </>
  );
}
