// The tree of folders, a folder's keys, and one key.
import { useEffect, useMemo, useRef } from "preact/hooks";
import { serverMs } from "../data/agent.ts";
import { pause } from "../data/connection.ts";
import { recount } from "../data/key-counts.ts";
import { pathOf, readEntries, useEntries, useNames } from "../data/keys.ts";
import { copy } from "../data/notices.ts";
import { go, hasDraft, href, parameter, place, replace } from "../data/place.ts";
import { useCalm, useRead } from "../data/reads.ts";
import { canWrite, may } from "../data/rights.ts";
import { hasMachines, lastChangeMs } from "../data/store.ts";
import { leftMs } from "../model/key-writes.ts";
import {
  bytesIn,
  childrenOf,
  flipped,
  hexOf,
  isFolder,
  type KeyEntry,
  parentOf,
  textOf,
  trailOf,
} from "../model/keys.ts";
import { textFilter } from "../model/search.ts";
import { count, shellWord, size } from "../model/words.ts";
import { Viewer } from "./editor.tsx";
import { DeletedKeys, OwnValue } from "./folder-notes.tsx";
import { askForNewKey, KeyActions } from "./key-actions.tsx";
import { KeyEditor, TimeLeft } from "./key-expiry.tsx";
import { KeyHistory } from "./key-history.tsx";
import { KeySwitch } from "./key-switch.tsx";
import { Holder } from "./locks.tsx";
import { Icon } from "./marks.tsx";
import { OwnChanges } from "./own-changes.tsx";
import { Bar, Button, Empty, Filter, Gone, Head, KeyAge, Secret, useLastKnown } from "./parts.tsx";
import { Denied, Missing, readRule } from "./sign-in.tsx";
import { Table } from "./table.tsx";

/** A folder with more keys below it is not followed as a whole. Its visible rows read their own values. */
const FOLLOWED_KEYS_MAX = 1000;
const BRANCHES_MAX = 60;
/** The page knows the agent's clock only from headers with whole seconds. */
const CLOCK_ERROR_MS = 1000;

type Names = ReturnType<typeof useNames>;

export function Keys({ name }: { name: string }) {
  const folder = isFolder(name) ? name : parentOf(name);
  const names = useNames(folder);
  const tree = useMemo(() => <Branch names={[...names.rows.keys()]} folder="" open={folder} />, [names, folder]);
  return (
    <div class="with-tree">
      <nav class="tree wide" aria-label="Folders">
        <a href={href("kv")} aria-current={folder === ""}>
          All keys
        </a>
        {tree}
      </nav>
      <div class="pane">
        {isFolder(name) ? <Folder name={name} names={names} /> : <KeyView name={name} names={names} />}
      </div>
    </div>
  );
}

function Branch({ names, folder, open }: { names: readonly string[]; folder: string; open: string }) {
  const folders = childrenOf(names, folder).filter(({ name }) => isFolder(name));
  return (
    <ul>
      {folders
        .filter(({ name }, at) => at < BRANCHES_MAX || open.startsWith(name))
        .map(({ name }) => (
          <li key={name}>
            <a href={href("kv", name)} aria-current={name === open}>
              {name.slice(folder.length)}
            </a>
            {open.startsWith(name) && <Branch names={names} folder={name} open={open} />}
          </li>
        ))}
      {folders.length > BRANCHES_MAX && (
        <li>
          <a href={href("kv", folder)}>All {folders.length} folders</a>
        </li>
      )}
    </ul>
  );
}

const Trail = ({ name }: { name: string }) => (
  <>
    {trailOf(name).map((part) => {
      const label = part.slice(parentOf(part).length);
      return part === name ? (
        label
      ) : (
        <a class="up" href={href("kv", part)}>
          {label}
        </a>
      );
    })}
  </>
);

/** A folder's children, or all keys below it that match a filter. */
function rowsOf(below: readonly string[], folder: string, query: string): { name: string; keys: number }[] {
  if (query === "") return childrenOf(below, folder);
  const matches = textFilter(query);
  return below.filter((key) => matches(key.slice(folder.length))).map((key) => ({ name: key, keys: 1 }));
}

function Folder({ name, names }: { name: string; names: Names }) {
  const query = parameter("q");
  useEffect(recount, [name]);
  const listed = useMemo(() => [...names.rows.keys()].filter((key) => key.startsWith(name)).sort(), [names]);
  const isFollowed = names.isWhole && listed.length <= FOLLOWED_KEYS_MAX;
  const hasValues = useMemo(
    () => isFollowed && rowsOf(listed, name, query).some((row) => !isFolder(row.name)),
    [listed, query],
  );
  const entries = useEntries(name, hasValues);
  // Unlike the journal, the folder's own feed tells of expiring keys.
  const below = useMemo(
    () => (hasValues && entries.isLoaded ? [...entries.rows.keys()].sort() : listed),
    [listed, entries, hasValues],
  );
  const rows = useMemo(() => rowsOf(below, name, query), [below, query]);
  const rule = readRule("key_prefix", name);
  const example = `${name || "app/"}color`;
  const empty =
    may("read", "key", name) === false ? (
      <Denied what="keys here" rule={rule} />
    ) : (
      <Empty
        command={
          hasMachines.value
            ? `proconsul kv put ${shellWord(example)} blue`
            : `await consul.kv.put(${JSON.stringify(example)}, "blue")`
        }
      >
        There are no keys here. This {hasMachines.value ? "command" : "call"} creates one:
      </Empty>
    );
  return (
    <>
      <Head
        title={name === "" ? "Keys" : <Trail name={name} />}
        text={names.isLoaded && (names.isWhole ? count(below.length, "key") : "Keys are listed one folder at a time")}
      >
        {canWrite("key", name) && <Button run={() => askForNewKey(name)}>New key…</Button>}
        {name !== "" && below.length > 0 && <KeyActions name={name} />}
      </Head>
      {/* Somewhere in a datacenter, a key has always just been deleted. So the root tells only if all are gone. */}
      {names.isLoaded && (name !== "" || below.length === 0) && <DeletedKeys folder={name} />}
      {below[0] === name && <OwnValue folder={name} />}
      <Bar>
        <span class="dim">
          {names.isLoaded &&
            (query ? count(rows.length, "match", "matches") : `${count(rows.length, "item")} in this folder`)}
        </span>
        <Filter what="keys" />
      </Bar>
      {!names.isLoaded ? (
        <Missing of={names} what="keys" rule={rule} />
      ) : (
        <Table
          label="Keys"
          rows={rows}
          keyOf={(row) => row.name}
          empty={query ? undefined : empty}
          age={{ title: "Changed", kind: "kv" }}
          columns={[
            {
              title: "Name",
              cell: (row) => (
                <>
                  <Icon name={isFolder(row.name) ? "folder" : "key"} />
                  <a class="name" href={href("kv", row.name)}>
                    {row.name.slice(name.length)}
                  </a>
                </>
              ),
            },
            {
              title: "Value",
              class: "cut values",
              cell: (row) =>
                isFolder(row.name) ? (
                  names.isWhole && !query && <span class="dim">{count(row.keys, "key")}</span>
                ) : isFollowed ? (
                  <Preview of={entries.rows.get(row.name)} />
                ) : (
                  <ReadPreview name={row.name} />
                ),
            },
          ]}
        />
      )}
    </>
  );
}

function ReadPreview({ name }: { name: string }) {
  const element = useRef<HTMLDivElement>(null);
  // The pause skips rows that are only scrolled past.
  const read = () => pause(150).then(() => (element.current ? readEntries(name) : []));
  return (
    <div ref={element}>
      <Preview of={useRead(name, read, useCalm(lastChangeMs("kv", name)), 60_000).value?.[0]} />
    </div>
  );
}

function Preview({ of }: { of: KeyEntry | undefined }) {
  const text = useMemo(() => textOf(of?.Value ?? null), [of]);
  if (of === undefined) return null;
  // The first line of indented JSON is only a brace.
  const start = text?.slice(0, 200).replace(/\s+/g, " ");
  return (
    <div class="preview">
      <KeySwitch of={of} />
      {of.Session && <Icon name="lock" />}
      <code>
        {start === undefined ? (
          <span class="dim">binary</span>
        ) : (
          <Secret name={of.Key} text={text!}>
            {start}
          </Secret>
        )}
      </code>
      <TimeLeft of={of} />
      <span class="dim wide">{size(bytesIn(of.Value))}</span>
      {text !== null && <button type="button" hidden data-key="c" onClick={() => copy(text, "the value")} />}
      <a hidden data-key="e" href={href("kv", of.Key, { edit: "" })} />
    </div>
  );
}

function KeyView({ name, names }: { name: string; names: Names }) {
  const state = useEntries(name);
  const stored = state.rows.get(name);
  const { known, goneMs, hidden } = useLastKnown(stored, () => [["key", name]]);
  const hasExpired = goneMs !== undefined && leftMs(known, serverMs(goneMs)) < CLOCK_ERROR_MS;
  // A key that can no longer be read has not been deleted.
  const edited = state.isLoaded && goneMs !== undefined ? undefined : (known ?? hidden);
  const text = useMemo(() => textOf((known ?? hidden)?.Value ?? null), [known, hidden]);
  const mayRead = may("read", "key", name);
  const canEdit = text !== null && may("write", "key", name) === true;
  const isEditing = place.value.query.has("edit") && (hasDraft.value || canEdit);
  // Consul's links to folders may lack the final slash.
  const isReallyFolder =
    state.isLoaded &&
    !known &&
    !place.value.query.has("edit") &&
    [...names.rows.keys()].some((key) => key.startsWith(`${name}/`));
  useEffect(() => {
    if (isReallyFolder) replace(href("kv", `${name}/`));
  }, [isReallyFolder]);
  const facts = known && (
    <>
      {size(bytesIn(known.Value))}
      {text === null && ", binary"} · written at index {known.ModifyIndex}
      {known.Flags > 0 && ` · flags ${known.Flags}`}
      {!known.ExpiresAt && <KeyAge kind="kv" name={name} before=" · changed " after=" ago" />}
      {edited && <TimeLeft of={edited} before=" · " />}
    </>
  );
  return (
    <>
      <Head title={<Trail name={name} />} text={facts}>
        {!isEditing && state.isLoaded && (
          <>
            {text !== null && canWrite("key", name) && (
              <Button kind="primary" shortcut="e" run={() => go(href("kv", name, { edit: "" }))}>
                {stored ? "Edit" : "Create key"}
              </Button>
            )}
            {known && (
              <Button shortcut="c" run={() => copy(text ?? hexOf(known.Value), "the value")}>
                Copy value
              </Button>
            )}
            {stored && <KeyActions name={name} shown={stored} />}
          </>
        )}
      </Head>
      {stored?.Session && (
        <p class="holder">
          <Icon name="lock" />
          Locked by <Holder id={stored.Session} entry={stored} />
          <KeyAge kind="lock" name={name} before=" for " />
        </p>
      )}
      {!state.isLoaded && <Missing of={state} what={name} rule={readRule("key", name)} />}
      {isEditing && state.isLoaded && hidden && <Denied what={name} rule={readRule("key", name)} />}
      {isEditing && (state.isLoaded || hasDraft.peek()) ? (
        <KeyEditor name={name} text={text} stored={edited} known={known} hasExpired={hasExpired} />
      ) : (
        state.isLoaded && (
          <>
            <Gone what={hasExpired ? "This key expired" : "This key was deleted"} ms={goneMs} />
            {known ? (
              <Secret name={name} text={text ?? hexOf(known.Value)}>
                {stored && flipped(text ?? "") !== null && canWrite("key", name) && (
                  <label class="holder">
                    <KeySwitch of={stored} />
                    {text?.trim() === "true" ? "On" : "Off"}
                  </label>
                )}
                <Viewer text={text ?? hexOf(known.Value)} />
              </Secret>
            ) : mayRead === false ? (
              <Denied what={name} rule={readRule("key", name)} />
            ) : (
              <Empty>There is no such key.</Empty>
            )}
            {mayRead && <KeyHistory name={name} stored={stored} expires={!!known?.ExpiresAt} />}
            <OwnChanges path={pathOf(name)} version={stored?.ModifyIndex} />
          </>
        )
      )}
    </>
  );
}
