// The journal, newest first.
import { useMemo, useState } from "preact/hooks";
import { agent, isObject } from "../data/agent.ts";
import { notifyError } from "../data/notices.ts";
import { href, parameter, setParameter } from "../data/place.ts";
import { hasOlderChanges, journal, readOlderChanges } from "../data/store.ts";
import { authorOf, type Change, type JournalRow } from "../../src/causes/changes.ts";
import { entryText } from "../model/config.ts";
import { type DiffLine, diffLines } from "../model/diff.ts";
import { linesOf, minuteOf } from "../model/journal.ts";
import { textOf } from "../model/keys.ts";
import { clockTime, count, exactTime, firstLine } from "../model/words.ts";
import { release, useHeld } from "./held.ts";
import { Icon } from "./marks.tsx";
import { showOnDemand } from "./on-demand.tsx";
import { Age, Bar, Button, Diff, Secret } from "./parts.tsx";
import { Waiting } from "./table.tsx";

const KINDS = {
  "": "All changes",
  health: "Health",
  catalog: "Registrations",
  keys: "Keys",
  locks: "Locks",
  config: "Configuration entries",
  access: "Tokens, policies and roles",
};
const PAGE = 25;

export function Changes({ about }: { about?: (change: Change) => boolean }) {
  const state = journal.value;
  const kind = about ? "" : parameter("changes");
  const [most, setMost] = useState(PAGE);
  const newest = useMemo(
    () =>
      linesOf(state.history.changes.filter((change) => about?.(change) ?? (kind === "" || change.kind === kind))).slice(
        0,
        most,
      ),
    [state, kind, most],
  );
  const { rows, waiting, classOf } = useHeld(newest, ({ key }) => key);
  if (!state.isLoaded) return null;
  const showEarlier = (): void => {
    release();
    if (rows.length < most) readOlderChanges();
    else setMost(most + 4 * PAGE);
  };
  return (
    <section aria-label="Changes">
      <Bar title="Changes">
        {!about && (
          <select
            aria-label="Kind of change"
            value={kind}
            onChange={(event) => setParameter("changes", event.currentTarget.value)}
          >
            {Object.entries(KINDS).map(([value, title]) => (
              <option value={value}>{title}</option>
            ))}
          </select>
        )}
      </Bar>
      <div data-list>
        <Waiting amount={waiting} what="change" />
        {rows.map((line, at) => (
          <ChangeRow
            key={line.key}
            change={line.change}
            earlier={line.earlier}
            isFresh={classOf(line) === "fresh"}
            startsMinute={minuteOf(line.change) !== minuteOf(rows[at - 1]?.change)}
          />
        ))}
      </div>
      <p class="foot">
        {rows.length < most &&
          `${rows.length === 0 ? "No changes" : "These are all the changes"}${kind && " of this kind"}${agent.value?.ACLs ? " that you can read" : ""} since ${clockTime(state.history.beginsMs)}. ${hasOlderChanges() ? "" : "There is no record of earlier ones."}`}
        {(rows.length >= most || hasOlderChanges()) && <Button run={showEarlier}>Show earlier changes</Button>}
      </p>
    </section>
  );
}

/** The text of one side of a change. Null if it is binary, or the journal withholds it. */
function contentOf({ Kind }: JournalRow, side: JournalRow["After"]): string | null {
  if (!side) return "";
  if (side.Withheld) return null;
  return Kind === "kv" ? textOf(side.Value ?? null) : entryText(side);
}

function diffOf({ kind, row }: Change): DiffLine[] {
  if ((kind !== "keys" && kind !== "config") || !row.Before) return [];
  const before = contentOf(row, row.Before);
  const after = contentOf(row, row.After);
  return before === null || after === null
    ? []
    : diffLines(before, after).map(({ sign, text }) => ({ sign, text: firstLine(text) }));
}

interface RowProps {
  change: Change;
  /** The number of similar changes that are folded into this one. */
  earlier?: number;
  isFresh?: boolean;
  startsMinute: boolean;
}

export function ChangeRow({ change, earlier = 0, isFresh, startsMinute }: RowProps) {
  const { mark, view, name, title, atMs, row } = change;
  const text = isObject(change.node)
    ? change.text.replace(` on ${change.node}`, "").replace(` from ${change.node}`, "")
    : change.text;
  const unfold = () =>
    showOnDemand(import("./key-changes.tsx").then(({ KeyChanges }) => <KeyChanges name={name} newest={row.Index} />));
  const body = useMemo(() => {
    const lines = diffOf(change);
    const author = change.kind === "health" || change.kind === "catalog" ? "" : authorOf(row);
    const detail = change.detail || author;
    return (
      <>
        {mark === "+" || mark === "−" || mark === "~" ? (
          <span class="sign" aria-hidden="true">
            {mark}
          </span>
        ) : (
          <Icon name={mark} />
        )}
        <p>
          <a href={href(view, name)}>{title}</a> <span class="dim">{text}</span>
        </p>
        <time class="dim" title={exactTime(atMs)}>
          {exactTime(atMs).slice(-8)}
        </time>
        {detail && (
          <p class="detail" title={detail}>
            {detail}
          </p>
        )}
        {lines.length > 0 && (
          <Secret hint={name + lines.map((line) => line.text).join()}>
            <Diff lines={lines} most={4} />
          </Secret>
        )}
      </>
    );
  }, [change]);
  return (
    <>
      {startsMinute && (
        <p class="minute">
          {clockTime(atMs)} <Age ms={atMs} after=" ago" />
        </p>
      )}
      <div class={isFresh ? "change fresh" : "change"}>
        {body}
        {earlier > 0 && (
          <button type="button" class="link" onClick={() => unfold().catch(notifyError)}>
            Show {count(earlier, "earlier change")}
            <span class="vh"> of {name}</span>
          </button>
        )}
      </div>
    </>
  );
}
