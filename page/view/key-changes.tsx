// The changes behind a folded line. They come from the server, because the page holds only the newest few.
import { useState } from "preact/hooks";
import { changeOf } from "../../src/causes/changes.ts";
import { get } from "../data/agent.ts";
import type { ChangesPage } from "../data/key-history.ts";
import { pathOf } from "../data/keys.ts";
import { useRead } from "../data/reads.ts";
import { minuteOf } from "../model/journal.ts";
import { ChangeRow } from "./changes.tsx";
import { closeDialog, Dialog } from "./dialog.tsx";
import { Button } from "./parts.tsx";
import { Missing } from "./sign-in.tsx";

const PAGE = 25;

/** Starts at the index `newest`, so that nothing moves while it is read. */
export function KeyChanges({ name, newest }: { name: string; newest: number }) {
  const [starts, setStarts] = useState([newest]);
  const until = starts.at(-1)!;
  const read = () => get<ChangesPage>(`history/${pathOf(name)}`, { until, limit: PAGE });
  const page = useRead(`${until}`, read, null, 600_000);
  const changes = page.value?.Rows.flatMap((row) => changeOf(row) ?? []) ?? [];
  const next = page.value?.Next;
  return (
    <Dialog label={`Changes of ${name}`}>
      <h2>Changes of {name}</h2>
      <div class="actions">
        <button
          type="button"
          class="button"
          data-repeats
          disabled={starts.length === 1}
          onClick={() => setStarts(starts.slice(0, -1))}
        >
          Newer
        </button>
        <button
          type="button"
          class="button"
          data-repeats
          disabled={next === null}
          onClick={() => next && setStarts([...starts, next])}
        >
          Older
        </button>
        <Button run={closeDialog}>Close</Button>
      </div>
      {!page.isLoaded && <Missing of={page} what="these changes" />}
      <div onClick={({ target }) => (target as Element).closest("a") && closeDialog()}>
        {changes.map((change, at) => (
          <ChangeRow
            key={`${until}/${at}`}
            change={change}
            startsMinute={minuteOf(change) !== minuteOf(changes[at - 1])}
          />
        ))}
      </div>
      {changes.some(({ row }) => row.Thinned) && (
        <p class="dim">The key changed so often that some changes were not kept.</p>
      )}
    </Dialog>
  );
}
