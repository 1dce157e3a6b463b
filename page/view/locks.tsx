// Locks with their holders, and sessions.
import { useMemo } from "preact/hooks";
import { agent, isObject, onNode, put } from "../data/agent.ts";
import { readEntry } from "../data/keys.ts";
import { useFeed } from "../data/live.ts";
import { type ListedLock, useLocks, useTimesLeft } from "../data/locks.ts";
import { notify } from "../data/notices.ts";
import { go, href, parameter } from "../data/place.ts";
import { useCalm, useRead } from "../data/reads.ts";
import { canWrite, may } from "../data/rights.ts";
import { lastChangeMs, type SignIn, sessionFeed } from "../data/store.ts";
import { holderText, isFolder, type KeyEntry } from "../model/keys.ts";
import { textFilter } from "../model/search.ts";
import { byName, count, countdown, ttlText } from "../model/words.ts";
import { ask } from "./dialog.tsx";
import { Icon } from "./marks.tsx";
import { Bar, Button, Copy, Empty, Filter, Head, NodeLink, Shown } from "./parts.tsx";
import { Denied, Missing, readRule } from "./sign-in.tsx";
import { Table } from "./table.tsx";

type TimesLeft = ReadonlyMap<string, number> | undefined;

/** The columns for a session's TTL and, where the agent knows it, its expiry. */
function timeColumns<T>(sessionOf: (row: T) => SignIn | undefined, left: TimesLeft, expiryClass = "") {
  const ttl = (row: T) => sessionOf(row) && ttlText(sessionOf(row)!.TTL);
  const expiry = (row: T) => {
    const ms = left?.get(sessionOf(row)?.ID ?? "");
    return ms !== undefined && `in ${countdown(ms)}`;
  };
  return [
    { title: "TTL", class: "xs end dim wide", cell: ttl },
    ...(left ? [{ title: "Expires", class: `s end dim ${expiryClass}`, cell: expiry }] : []),
  ];
}

function EndSession({ session: { ID, Name, Node, Behavior }, locks }: { session: SignIn; locks?: number }) {
  const end = (): void =>
    ask({
      title: `End session ${Name || ID}${onNode(Node)}`,
      text: `This ${Behavior === "delete" ? "deletes" : "unlocks"} every key that the session holds${locks ? `, including the ${count(locks, "key")} listed here` : ""}. You cannot undo this.`,
      verb: "End session",
      run: () => put(`session/destroy/${ID}`).then(() => notify(`Ended session ${Name || ID}`)),
    });
  return canWrite("session", Node) ? (
    <Button run={end}>
      End<span class="wide"> session</span>…
    </Button>
  ) : null;
}

export const Sessions = ({ rows, left }: { rows: readonly SignIn[]; left?: TimesLeft }) => (
  <Table
    label="Sessions"
    rows={rows}
    keyOf={({ ID }) => ID}
    columns={[
      { title: "Session", cell: ({ Name, ID }) => Name || ID.slice(0, 8) },
      { title: "ID", class: "wide", cell: ({ ID }) => <Copy text={ID} /> },
      ...(rows.every(({ Node }) => isObject(Node))
        ? []
        : [{ title: "Node", cell: ({ Node }: SignIn) => <NodeLink name={Node} /> }]),
      ...timeColumns((session: SignIn) => session, left),
      { title: "Actions", class: "m brief end controls", cell: (session) => <EndSession session={session} /> },
    ]}
  />
);

/** The program that holds a lock: its session's name, then the key's value, then the node. */
export function Holder({ id, entry }: { id: string; entry?: KeyEntry }) {
  const session = useFeed(sessionFeed).rows.get(id);
  const name = session?.Name || `session ${id.slice(0, 8)}`;
  const value = entry?.Session === id ? holderText(entry) : "";
  return (
    <span title={`${name} ${value}`}>
      {name}
      {value && value !== name && <> · “{value}”</>}
      {session && !isObject(session.Node) && (
        <span class="dim">
          {" "}
          on{" "}
          <a class="link" href={href("nodes", session.Node)}>
            {session.Node}
          </a>
        </span>
      )}
    </span>
  );
}

/** The list of locks has no values, so each row on the screen reads its own. */
function ReadHolder({ of: { Key, Session } }: { of: ListedLock }) {
  const version = `${Session} ${useCalm(lastChangeMs("kv", Key))}`;
  return <Holder id={Session!} entry={useRead(Key, () => readEntry(Key), version, 60_000).value} />;
}

export function Locks({ name: folder }: { name: string }) {
  const sessions = useFeed(sessionFeed);
  const { entries, isTooLarge } = useLocks(folder);
  const left = useTimesLeft(sessions.rows.size);
  const locks = useMemo(
    () =>
      [...entries.rows.values()]
        .filter(({ Key, Session }) => Session && Key.startsWith(folder))
        .sort((a, b) => byName(a.Key, b.Key)),
    [entries],
  );
  const holderOf = (lock: ListedLock): SignIn | undefined => sessions.rows.get(lock.Session!);
  const holders = new Set(locks.map(holderOf));
  const matches = textFilter(parameter("q"));
  const describe = (session?: SignIn): string => (session ? `${session.Name} ${session.Node} ${session.ID}` : "");
  const rows = locks.filter((lock) => matches(`${lock.Key} ${describe(holderOf(lock))}`));
  const others = [...sessions.rows.values()].filter((session) => !holders.has(session) && matches(describe(session)));
  const choose = (): void =>
    ask({
      title: "Look for locks in a folder",
      field: { label: "Folder", value: folder },
      verb: "Show locks",
      run: (name) => go(href("locks", isFolder(name) ? name : `${name}/`)),
    });
  const rule = readRule("session_prefix");
  return (
    <div class="pane">
      <Head
        title={folder ? `Locks in ${folder}` : "Locks"}
        text={
          entries.isLoaded &&
          `${count(locks.length, "lock")} and ${count(sessions.rows.size, "session")}. A session expires if it is not renewed within twice its TTL.`
        }
      >
        {(isTooLarge || folder) && <Button run={choose}>Choose a folder…</Button>}
      </Head>
      <Bar>
        {entries.isLoaded && <Shown amount={rows.length} of={locks.length} />}
        <Filter what="locks" />
      </Bar>
      {isTooLarge ? (
        <Empty>There are too many keys to search them all for locks. Choose a folder.</Empty>
      ) : !entries.isLoaded ? (
        <Missing of={entries} what="keys" rule={readRule("key_prefix", folder)} />
      ) : (
        <Table
          label="Locks"
          rows={rows}
          keyOf={({ Key }) => Key}
          empty={
            locks.length > 0 ? undefined : (
              <Empty
                command={
                  agent.value?.Sleeps
                    ? 'await consul.lead("jobs/leader", work)'
                    : "proconsul lock jobs/nightly ./run.sh"
                }
              >
                No key that you can read is locked. This holds a lock while it runs{" "}
                {agent.value?.Sleeps ? "a function" : "a script"}:
              </Empty>
            )
          }
          age={{ title: "Held for", kind: "lock" }}
          columns={[
            {
              title: "Key",
              cell: ({ Key }) => (
                <>
                  <Icon name="lock" />
                  <a class="name" href={href("kv", Key)}>
                    {Key}
                  </a>
                </>
              ),
            },
            { title: "Held by", cell: (lock) => <ReadHolder of={lock} /> },
            ...timeColumns(holderOf, left, "wide"),
            {
              title: "Actions",
              class: "m brief end controls",
              cell: (lock) =>
                holderOf(lock) && (
                  <EndSession
                    session={holderOf(lock)!}
                    locks={locks.filter((other) => other.Session === lock.Session).length}
                  />
                ),
            },
          ]}
        />
      )}
      {!sessions.isLoaded ? (
        <Missing of={sessions} what="sessions" rule={rule} />
      ) : (
        sessions.rows.size === 0 && may("read", "session") === false && <Denied what="sessions" rule={rule} />
      )}
      {others.length > 0 && (
        <>
          <Bar
            title={
              entries.isLoaded && folder === "" && may("read", "key") ? "Sessions without a lock" : "Other sessions"
            }
          />
          <Sessions left={left} rows={others} />
        </>
      )}
    </div>
  );
}
