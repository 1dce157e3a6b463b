// What a folder's table does not show: keys that were deleted, and a value at the folder's own name.
import { useMemo, useState } from "preact/hooks";
import { authorOf } from "../../src/causes/changes.ts";
import type { KeyDeletion } from "../../src/types/journal.ts";
import { messageOf, statusOf } from "../data/agent.ts";
import { readDeletions, restoreDeletion } from "../data/deletions.ts";
import { readEntry } from "../data/keys.ts";
import { useCalm, useRead } from "../data/reads.ts";
import { canWrite } from "../data/rights.ts";
import { journal, lastChangeMs } from "../data/store.ts";
import { hexOf, textOf } from "../model/keys.ts";
import { clockTime, count, exactTime, numbers } from "../model/words.ts";
import { Viewer } from "./editor.tsx";
import { HeldList } from "./held-list.tsx";
import { Bar, Button, Secret } from "./parts.tsx";

const REFRESH_MS = 600_000;
const DELETIONS_SHOWN = 3;
/** Each "Look further" multiplies the number of searches by this. */
const FURTHER = 5;

export function DeletedKeys({ folder }: { folder: string }) {
  const [searches, setSearches] = useState(1);
  const [isUnfolded, unfold] = useState(false);
  // A write with too many rows to stream may have reached this folder too.
  const lastIndex = useMemo(
    () =>
      journal.value.history.rows.findLast(
        ({ Kind, Key, Before, After, Incomplete }) =>
          Incomplete || (Kind === "kv" && !(Before && After) && Key.startsWith(folder)),
      )?.Index,
    [journal.value],
  );
  // A long search is too costly to repeat whenever an app creates a key.
  const version = `${searches} ${useCalm(searches === 1 && lastIndex)}`;
  const { value: found, error } = useRead(folder, () => readDeletions(folder, searches), version, REFRESH_MS);
  // The agent has no history, or the token may not list this folder. The table says so.
  if (found === null || [403, 501].includes(statusOf(error))) return null;
  if (found === undefined)
    return (
      <p class="searched dim">
        {error === undefined ? "Looking for deleted keys…" : `Cannot look for deleted keys. ${messageOf(error)}`}
      </p>
    );
  const { deletions, unlisted, reachedMs, hasMore, isThinned } = found;
  // A folder that was deleted twice should be offered once, with its later values.
  const weight = ({ Missing, Superseded }: KeyDeletion): number => Missing - Superseded;
  const largest = deletions
    .filter((each) => weight(each) > 0)
    .sort((a, b) => weight(b) - weight(a))
    .slice(0, DELETIONS_SHOWN);
  const shown = deletions.filter((each) => isUnfolded || largest.includes(each));
  return (
    <section aria-label="Deleted keys" class={shown.length > 0 ? "note" : ""}>
      {shown.length > 0 && (
        <HeldList rows={shown} keyOf={({ FirstIndex }) => FirstIndex}>
          {(each) => <Offer folder={folder} of={each} />}
        </HeldList>
      )}
      <p class="searched dim">
        {shown.length > 0 ? "The history was searched" : "No deleted keys were found in the history,"} back to{" "}
        {clockTime(reachedMs)}
        {hasMore ? ". " : ", where it begins. "}
        {shown.length > 0 && "It has no expiring keys and no locks. "}
        {isThinned && "It has dropped some changes of this folder. "}
        {isUnfolded && unlisted > 0 && `${count(unlisted, "smaller deletion is", "smaller deletions are")} not shown. `}
        {shown.length < deletions.length && (
          <Button run={() => unfold(true)}>Show {count(deletions.length - shown.length, "more deletion")}</Button>
        )}{" "}
        {hasMore &&
          (found.searches < searches ? (
            "Searching…"
          ) : (
            <Button run={() => setSearches(FURTHER * searches)}>Look further</Button>
          ))}
      </p>
    </section>
  );
}

function Offer({ folder, of }: { folder: string; of: KeyDeletion }) {
  const { Missing, Lacking, Superseded, Keys, Time } = of;
  const names = Keys.map((key) => key.slice(folder.length) || key).join(", ");
  const author = authorOf(of);
  return (
    <>
      <p>
        {count(Missing, "key was", "keys were")} deleted at <time>{exactTime(Date.parse(Time))}</time>
        {author && ` ${author}`}: {names}
        {Missing > Keys.length && ` and ${numbers(Missing - Keys.length)} more`}.
        {Lacking > 0 && ` The history has no value for ${count(Lacking, "key")}.`}
        {Superseded > 0 && ` ${count(Superseded, "key")} had newer values afterwards, which a later deletion offers.`}
      </p>
      {Missing > Lacking && Keys.every((key) => canWrite("key", key)) && (
        <Button run={() => restoreDeletion(folder, of)}>Restore {count(Missing - Lacking, "key")}</Button>
      )}
    </>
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
