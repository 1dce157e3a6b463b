// Writes keys. Every write is a compare-and-set, and can be undone by another one.
import { ClientError } from "../../src/client/transport.ts";
import { fullCodeOf } from "../../src/types/error.ts";
import { batchesOf, deadlineAfter, type KeyEdit, reverseOf, ttlRefusal } from "../model/key-writes.ts";
import { isRefusal, messageOf, serverMs, statusOf } from "./agent.ts";
import { EditConflict } from "./conflict.ts";
import { recountAfter } from "./key-counts.ts";
import { commit, RefusedEdit, stepsOf } from "./key-transactions.ts";
import { expiredText, undoOf } from "./key-undo.ts";
import { notify, progress } from "./notices.ts";

/** Applies edits and offers to undo them. @throws Error that says how far it got. */
export async function writeKeys(done: string, edits: readonly KeyEdit[]): Promise<void> {
  const reverse: KeyEdit[] = [];
  let sent: KeyEdit[] = [];
  let sentMs = 0;
  let expired = 0;
  const offerUndo = (text: string): void => notify(text, undoOf(text, reverse.toReversed()), expiredText(expired));
  try {
    for (const batch of batchesOf(edits)) {
      if (reverse.length > 0) progress.value = `${reverse.length} of ${edits.length} writes done…`;
      const steps = stepsOf(batch);
      expired += batch.length - steps.length;
      sent = steps.map(({ edit }) => edit);
      sentMs = serverMs();
      const written = await commit(steps);
      for (const edit of sent) reverse.push(reverseOf(edit, written.get(edit.key)));
    }
    offerUndo(done);
  } catch (error) {
    const refusal = ttlRefusal(messageOf(error), error instanceof ClientError ? fullCodeOf(error) : undefined);
    const isCertain = refusal !== null || error instanceof RefusedEdit || statusOf(error) === 429 || isRefusal(error);
    const part = `${reverse.length} of ${edits.length} writes were made.`;
    let outcome = reverse.length > 0 ? `${part} Undo them, then try again.` : "Nothing was written.";
    if (!isCertain) {
      outcome = "The write may have been made. Check before you try again.";
      // Only this tab may still have the old values, and an undo passes over what was not written.
      reverse.push(...sent.map((edit) => reverseOf(edit, { ExpiresAt: deadlineAfter(edit, sentMs) })));
      offerUndo(`Not confirmed: ${done}`);
    } else if (reverse.length > 0) offerUndo(part);
    const Failure = error instanceof RefusedEdit && error.isConflict ? EditConflict : Error;
    throw new Failure(`${refusal ?? messageOf(error)} ${outcome}`, { cause: error });
  } finally {
    progress.value = "";
    recountAfter(edits);
  }
}
