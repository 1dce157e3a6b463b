// Undoes writes of keys. A key that someone else has changed does not hold up the others.
import { batchesOf, holds, type KeyEdit, OPERATIONS_MAX } from "../model/key-writes.ts";
import { count } from "../model/words.ts";
import { messageOf } from "./agent.ts";
import { recountAfter } from "./key-counts.ts";
import { commit, RefusedEdit, stepsOf } from "./key-transactions.ts";
import { readEntry } from "./keys.ts";
import { notify, progress } from "./notices.ts";
import { writes } from "./reads.ts";

const NAMED_MAX = 5;

export const expiredText = (keys: number): string =>
  keys > 0 ? `Left out ${count(keys, "key")} that had expired.` : "";

/** Returns the Undo that makes these edits. If it throws, the next call tries those that are left. */
export function undoOf(done: string, edits: readonly KeyEdit[]): () => Promise<void> {
  let queue = [...edits];
  let expired = 0;
  return async () => {
    const skipped: KeyEdit[] = [];
    const reasons: string[] = [];
    let mayHaveWritten = false;
    try {
      while (queue.length > 0) {
        const batch = batchesOf(queue.slice(0, OPERATIONS_MAX))[0]!;
        try {
          const steps = stepsOf(batch);
          await commit(steps);
          expired += batch.length - steps.length;
          queue.splice(0, batch.length);
        } catch (error) {
          if (!(error instanceof RefusedEdit)) throw error;
          const impossible = await settle(queue, error.edit);
          if (impossible.length > 0) reasons.push(error.message);
          skipped.push(...impossible);
        }
        progress.value = `${count(queue.length, "write")} left…`;
      }
    } catch (error) {
      mayHaveWritten = true;
      reasons.unshift(messageOf(error));
    }
    queue = [...skipped, ...queue];
    progress.value = "";
    recountAfter(edits);
    if (queue.length === 0) return notify(`Undone: ${done}`, undefined, expiredText(expired));
    writes.value++;
    const undone = edits.length - queue.length;
    const outcome = undone > 0 ? `${undone} of ${edits.length} writes are undone.` : "Nothing was written.";
    const more =
      reasons.length > NAMED_MAX ? ` And ${count(reasons.length - NAMED_MAX, "more key")} could not be undone.` : "";
    throw new Error(
      `${reasons.slice(0, NAMED_MAX).join(" ")}${more} ${mayHaveWritten ? "Click Undo again." : outcome}`,
    );
  };
}

/** Looks at the key of a refused edit, and updates the queue. Returns the edits that cannot be made. */
async function settle(queue: KeyEdit[], edit: KeyEdit): Promise<KeyEdit[]> {
  const at = queue.indexOf(edit);
  const current = (await readEntry(edit.key)) ?? null;
  // An earlier try may have lost its reply.
  if (holds(current, edit.after)) queue.splice(at, 1);
  // A later write that was undone has left the same content at another index.
  else if (holds(current, edit.before) && current?.ModifyIndex !== edit.before?.ModifyIndex && !current?.Session)
    queue[at] = { ...edit, before: current };
  // A moved key keeps its new name if it cannot have its old one back.
  else return queue.splice(at, edit.before === null && queue[at + 1]?.after === null ? 2 : 1);
  return [];
}
