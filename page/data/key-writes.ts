// Writes keys. Every write is a compare-and-set, and can be undone by another one.
import { ClientError } from "../../src/client/transport.ts";
import { fullCodeOf } from "../../src/types/error.ts";
import { batchesOf, deadlineAfter, type KeyEdit, OPERATIONS_MAX, reverseOf, ttlRefusal } from "../model/key-writes.ts";
import { isRefusal, messageOf, serverMs, statusOf } from "./agent.ts";
import { EditConflict } from "./conflict.ts";
import { recountAfter } from "./key-counts.ts";
import { commit, RefusedEdit, stepsOf } from "./key-transactions.ts";
import { expiredText, undoOf } from "./key-undo.ts";
import { notify, progress } from "./notices.ts";

/** For a write of many keys, which apps may change while it runs. */
export interface Contended {
  /** Returns the edits to go on with, after one of `rest` was refused. Null gives up. */
  amend(refused: KeyEdit, rest: readonly KeyEdit[]): Promise<readonly KeyEdit[] | null>;
  /** The notice for the edits that were made in the end, and a warning about the others. */
  outcome?(made: readonly KeyEdit[]): Promise<[text: string, warning: string]> | [text: string, warning: string];
}

/** A key that is refused more often is not merely busy. */
const AMENDMENTS_MAX = 20;

/** Applies edits and offers to undo them. @throws Error that says how far it got. */
export async function writeKeys(done: string, edits: readonly KeyEdit[], contended?: Contended): Promise<void> {
  const made: KeyEdit[] = [];
  const reverse: KeyEdit[] = [];
  const refusals = new Map<string, number>();
  let rest = [...edits];
  let sent: KeyEdit[] = [];
  let sentMs = 0;
  let expired = 0;
  const offerUndo = (text: string, warning = ""): void =>
    notify(
      text,
      reverse.length > 0 ? undoOf(text, reverse.toReversed()) : undefined,
      `${expiredText(expired)} ${warning}`.trim(),
    );
  const writeBatch = async (): Promise<void> => {
    const batch = batchesOf(rest.slice(0, OPERATIONS_MAX))[0]!;
    const steps = stepsOf(batch);
    sent = steps.map(({ edit }) => edit);
    sentMs = serverMs();
    const written = await commit(steps);
    for (const edit of sent) {
      const entry = written.get(edit.key);
      reverse.push(edit.readsFirst ? reverseOf({ ...edit, before: entry! }, undefined) : reverseOf(edit, entry));
    }
    made.push(...sent);
    expired += batch.length - steps.length;
    rest.splice(0, batch.length);
  };
  const amend = async (error: unknown): Promise<void> => {
    if (!(error instanceof RefusedEdit)) throw error;
    const times = (refusals.get(error.edit.key) ?? 0) + 1;
    refusals.set(error.edit.key, times);
    const amended = times <= AMENDMENTS_MAX && (await contended?.amend(error.edit, rest).catch(() => null));
    if (!amended) throw error;
    rest = [...amended];
  };
  try {
    while (rest.length > 0) {
      if (made.length > 0) progress.value = `${made.length} of ${edits.length} writes done…`;
      await writeBatch().catch(amend);
    }
    const [text, warning] = (await contended?.outcome?.(made)) ?? [done];
    offerUndo(text, warning);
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
