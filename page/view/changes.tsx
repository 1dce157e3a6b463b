// The journal, newest first.
import { type Signal, useSignal } from "@preact/signals";
import { useMemo, useState } from "preact/hooks";
import { agent, isObject } from "../data/agent.ts";
import { notifyError } from "../data/notices.ts";
import { href, parameter, setParameter } from "../data/place.ts";
import { journal, olderChanges } from "../data/store.ts";
import { authorOf, type ChangeLine, type ChangesRow } from "../../src/causes/changes.ts";
import { entryText } from "../model/config.ts";
import type { DiffLine } from "../../src/util/line-diff.ts";
import { diffLines } from "../model/diff.ts";
import { linesOf, minuteOf } from "../model/journal.ts";
import { textOf } from "../model/keys.ts";
import type { ChangeListLine } from "../model/lock-bursts.ts";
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

/** Changes that have been read, oldest first. */
export interface ChangeSource {
  readonly changes: readonly ChangeLine[];
  readonly beginsMs: number;
  /** The server has older ones. */
  readonly isCut: boolean;
  /** Absent if no more can be read. */
  readonly readOlder: (() => void) | undefined;
}

/** The datacenter's changes, or those of them that are `about` one thing. */
export function Changes({ about }: { about?: (change: ChangeLine) => boolean }) {
  const state = journal.value;
  const kind = about ? "" : parameter("changes");
  // The deletion of a locked key is of two kinds.
  const isOfKind = (change: ChangeLine): boolean =>
    kind === "" || change.kind === kind || (kind === "keys" && change.kind === "locks" && change.mark === "−");
  const changes = useMemo(() => state.history.changes.filter(about ?? isOfKind), [state, kind]);
  if (!state.isLoaded) return null;
  return (
    <ChangeList of={{ changes, beginsMs: state.history.beginsMs, ...olderChanges() }} kind={about ? undefined : kind} />
  );
}

/** With `kind`, the reader can choose another kind. */
export function ChangeList({ of: { changes, beginsMs, isCut, readOlder }, kind }: { of: ChangeSource; kind?: string }) {
  const [most, setMost] = useState(PAGE);
  const opened = useSignal<readonly ChangeLine[]>([]);
  const newest = useMemo(() => linesOf(changes).slice(0, most), [changes, most]);
  const { rows, waiting, classOf } = useHeld(newest, ({ key }) => key);
  const showEarlier = (): void => {
    release();
    if (rows.length < most) readOlder?.();
    else setMost(most + 4 * PAGE);
  };
  return (
    <section aria-label="Changes">
      <Bar title="Changes">
        {kind !== undefined && (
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
        {rows.map((line, at) => {
          const startsMinute = minuteOf(line.change) !== minuteOf(rows[at - 1]?.change);
          return line.burst ? (
            <BurstRow key={line.key} line={line} opened={opened} startsMinute={startsMinute} />
          ) : (
            <ChangeRow
              key={line.key}
              change={line.change}
              earlier={line.earlier}
              isFresh={classOf(line) === "fresh"}
              startsMinute={startsMinute}
            />
          );
        })}
      </div>
      <p class="foot">
        {rows.length < most &&
          `${rows.length === 0 ? "No changes" : "These are all the changes"}${kind ? " of this kind" : ""}${agent.value?.ACLs ? " that you can read" : ""} since ${clockTime(beginsMs)}. ${readOlder ? "" : isCut ? "“proconsul history” lists earlier ones." : "There is no record of earlier ones."}`}
        {(rows.length >= most || readOlder) && <Button run={showEarlier}>Show earlier changes</Button>}
      </p>
    </section>
  );
}

const Minute = ({ ms }: { ms: number }) => (
  <p class="minute">
    {clockTime(ms)} <Age ms={ms} after=" ago" />
  </p>
);

const Time = ({ ms }: { ms: number }) => (
  <time class="dim" title={exactTime(ms)}>
    {exactTime(ms).slice(-8)}
  </time>
);

interface BurstProps {
  line: ChangeListLine;
  /** One change of each open burst. So a burst stays open when it joins another, or the journal is read again. */
  opened: Signal<readonly ChangeLine[]>;
  startsMinute: boolean;
}

function BurstRow({ line: { change, changes, earlier, burst }, opened, startsMinute }: BurstProps) {
  const { folder, lines } = burst!;
  const others = opened.value.filter(
    ({ name, row }) => !changes.some((own) => own.name === name && own.row.Index === row.Index),
  );
  const deleted = new Set(changes.filter(({ mark }) => mark === "−").map(({ name }) => name)).size;
  const isOpen = others.length < opened.value.length;
  const title = folder || "The top folder";
  return (
    <>
      {startsMinute && <Minute ms={change.atMs} />}
      <div class="change">
        <Icon name="lock" />
        <p>
          <a href={href("kv", folder)}>{title}</a>{" "}
          <span class="dim">
            had locks on {count(new Set(changes.map(({ name }) => name)).size, "key")}
            {deleted > 0 && `, and ${count(deleted, "key was", "keys were")} deleted`}
          </span>
        </p>
        <Time ms={change.atMs} />
        <button
          type="button"
          class="link"
          aria-expanded={isOpen}
          onClick={() => (opened.value = isOpen ? others : [...others, change])}
        >
          {isOpen ? "Hide" : "Show"} {count(earlier + 1, "change")}
          <span class="vh"> in {title}</span>
        </button>
        {isOpen && <BurstLines lines={lines} />}
      </div>
    </>
  );
}

function BurstLines({ lines }: { lines: readonly ChangeListLine[] }) {
  const [most, setMost] = useState(PAGE);
  const { rows, waiting } = useHeld(lines, ({ key }) => key);
  return (
    <div class="burst">
      <Waiting amount={waiting} what="change" />
      <div>
        {rows.slice(0, most).map(({ key, change, earlier }) => (
          <ChangeRow key={key} change={change} earlier={earlier} startsMinute={false} />
        ))}
        {rows.length > most && <Button run={() => setMost(most + 4 * PAGE)}>Show more</Button>}
      </div>
    </div>
  );
}

/** The text of one side of a change. Null if it is binary, or the journal withholds it. */
function contentOf({ Kind }: ChangesRow, side: ChangesRow["After"]): string | null {
  if (!side) return "";
  if (side.Withheld) return null;
  return Kind === "kv" ? textOf(side.Value ?? null) : entryText(side);
}

function diffOf({ kind, row }: ChangeLine): DiffLine[] {
  if ((kind !== "keys" && kind !== "config") || !row.Before) return [];
  const before = contentOf(row, row.Before);
  const after = contentOf(row, row.After);
  return before === null || after === null
    ? []
    : diffLines(before, after).map(({ sign, text }) => ({ sign, text: firstLine(text) }));
}

interface RowProps {
  change: ChangeLine;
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
  const unfold = () => showOnDemand(({ KeyChanges }) => <KeyChanges name={name} newest={row.Index} />);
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
        <Time ms={atMs} />
        {detail && (
          <p class="detail" title={detail}>
            {detail}
          </p>
        )}
        {lines.length > 0 && (
          <Secret name={change.kind === "keys" ? name : ""} text={lines.map((line) => line.text).join("\n")}>
            <Diff lines={lines} most={4} />
          </Secret>
        )}
      </>
    );
  }, [change]);
  return (
    <>
      {startsMinute && <Minute ms={atMs} />}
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
