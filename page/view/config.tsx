// Configuration entries, with the same viewer and editor as keys.
import { errorMeans } from "../../src/types/error-phrases.ts";
import { agent, get } from "../data/agent.ts";
import {
  type ShownConfigEntry,
  lastConfigChange,
  nameOf,
  pathOf,
  readEntry,
  saveEntry,
  useIsPrimary,
} from "../data/config.ts";
import { copy } from "../data/notices.ts";
import { go, hasDraft, href, parameter, place } from "../data/place.ts";
import { isOnline, useRead } from "../data/reads.ts";
import { canWrite, may } from "../data/rights.ts";
import { entryText } from "../model/config.ts";
import { textFilter } from "../model/search.ts";
import { count } from "../model/words.ts";
import { ask, closeDialog } from "./dialog.tsx";
import { Editor, Viewer } from "./editor.tsx";
import { OwnChanges } from "./own-changes.tsx";
import { Bar, Button, Empty, Filter, Gone, Head, Secret, Shown, useLastKnown } from "./parts.tsx";
import { Missing, readRule } from "./sign-in.tsx";
import { Table } from "./table.tsx";
import { WeightsButton } from "./weights.tsx";

/** The API lists one kind at a time. */
const KINDS = `api-gateway exported-services file-system-certificate http-route ingress-gateway inline-certificate
  jwt-provider mesh proxy-defaults service-defaults service-intentions service-resolver service-router service-splitter
  tcp-route terminating-gateway`.split(/\s+/);

async function readAll(): Promise<ShownConfigEntry[]> {
  const lists = KINDS.map((kind) =>
    get<ShownConfigEntry[] | null>(`config/${kind}`).catch((error) => {
      // An older Consul has fewer kinds.
      if (errorMeans(error, "kind-unknown")) return [];
      throw error;
    }),
  );
  return (await Promise.all(lists)).flatMap((list) => list ?? []);
}

function mayWriteEntry(name: string): boolean {
  const [kind = "", service] = name.split("/");
  if (kind.startsWith("service-"))
    return may("write", kind === "service-intentions" ? "intention" : "service", service) === true;
  return may("write", agent.value?.isConsul ? "operator" : "mesh") === true;
}

const askForEntry = (): void =>
  ask({
    title: "New configuration entry",
    field: { label: "Kind and name", value: "service-defaults/" },
    verb: "Continue",
    run(name) {
      if (!KINDS.includes(/^(.+?)\/./.exec(name)?.[1] ?? ""))
        throw new Error(`Enter a kind and a name, such as service-defaults/web. The kinds are ${KINDS.join(", ")}.`);
      closeDialog();
      go(href("config", name, { edit: "" }));
    },
  });

export const Config = ({ name }: { name: string }) => (
  <div class="pane">{/.\/./.test(name) ? <EntryView name={name} /> : <Entries prefix={name} />}</div>
);

function Entries({ prefix }: { prefix: string }) {
  const list = useRead("config", readAll, lastConfigChange(), 30_000);
  const isPrimary = useIsPrimary();
  const matches = textFilter(`${prefix} ${parameter("q")}`);
  const all = list.value ?? [];
  const rows = all.filter((each) => matches(nameOf(each)));
  return (
    <>
      <Head title="Configuration entries" text={list.isLoaded && count(all.length, "entry", "entries")}>
        {isPrimary && canWrite("service") && <Button run={askForEntry}>New entry…</Button>}
      </Head>
      <Bar>
        <Shown amount={rows.length} of={all.length} />
        <Filter what="entries" />
      </Bar>
      {!list.isLoaded ? (
        <Missing of={list} what="configuration entries" rule={readRule("service_prefix")} />
      ) : (
        <Table
          label="Entries"
          rows={rows}
          keyOf={nameOf}
          empty={
            all.length > 0 ? undefined : (
              <Empty command="proconsul config write web.hcl">
                There are no entries that you can read. This command creates one from a file:
              </Empty>
            )
          }
          age={{ title: "Changed", kind: "config" }}
          columns={[
            {
              title: "Name",
              cell: (row) => (
                <a class="name" href={href("config", nameOf(row))}>
                  {row.Name ?? row.Kind}
                </a>
              ),
            },
            { title: "Kind", class: "dim", cell: ({ Kind }) => Kind },
          ]}
        />
      )}
    </>
  );
}

function EntryView({ name }: { name: string }) {
  const state = useRead(name, () => readEntry(name), lastConfigChange());
  // A read that is not allowed is refused, so an entry that is missing has been deleted.
  const { known, goneMs } = useLastKnown(state.value ?? undefined, () => []);
  const isPrimary = useIsPrimary();
  const [, Kind = "", Name] = /^(.+?)\/(.*)$/s.exec(name) ?? [];
  const current = {
    text: entryText(known ?? (Kind === "mesh" ? { Kind } : { Kind, Name })),
    index: (state.isLoaded ? state.value : known)?.ModifyIndex ?? 0,
  };
  const isWritable = isPrimary && mayWriteEntry(name);
  const isSplitter = Kind === "service-splitter";
  const isEditing = (isWritable || hasDraft.value) && place.value.query.has("edit");
  return (
    <>
      <Head
        title={
          <>
            <a class="up" href={href("config", "", { q: Kind })}>
              {Kind}/
            </a>
            {Name}
          </>
        }
        text={
          isPrimary === false
            ? "This entry is copied from the primary datacenter. Edit it there."
            : known && `Last written at index ${known.ModifyIndex}`
        }
      >
        {!isEditing && state.value && (
          <>
            {isSplitter && <WeightsButton service={Name!} kind="primary" />}
            {isWritable && isOnline.value && (
              <Button
                kind={isSplitter ? "" : "primary"}
                shortcut="e"
                run={() => go(href("config", name, { edit: "" }))}
              >
                Edit
              </Button>
            )}
            <Button shortcut="c" run={() => copy(current.text, "the entry")}>
              Copy entry
            </Button>
            {isWritable && isOnline.value && <Button run={() => saveEntry(name, null, current)}>Delete</Button>}
          </>
        )}
      </Head>
      {!state.isLoaded && <Missing of={state} what={name} rule={readRule("service", Name)} />}
      {isEditing && (state.isLoaded || hasDraft.value) ? (
        <Editor name={name} current={current} save={(text, base) => saveEntry(name, text, base)} />
      ) : (
        state.isLoaded && (
          <>
            <Gone what="This entry was deleted" ms={goneMs} />
            {known ? (
              <Secret name="" text={current.text}>
                <Viewer text={current.text} />
              </Secret>
            ) : (
              <Empty>There is no such entry.</Empty>
            )}
            <OwnChanges path={pathOf(name)} version={state.value?.ModifyIndex} />
          </>
        )
      )}
    </>
  );
}
