// One field that finds services, nodes, instances, keys, lock holders and commands.
import { useMemo, useState } from "preact/hooks";
import { dnsName, isObject, onNode } from "../data/agent.ts";
import { useNames } from "../data/keys.ts";
import { useFeed } from "../data/live.ts";
import { copy } from "../data/notices.ts";
import { go, href, place } from "../data/place.ts";
import { theme, THEMES } from "../data/settings.ts";
import { catalog, hasMachines, nodes, services, sessionFeed } from "../data/store.ts";
import { VIEW_TITLES } from "../model/address.ts";
import { isFolder, parentOf } from "../model/keys.ts";
import { bestMatches } from "../model/search.ts";
import { closeDialog, Dialog } from "./dialog.tsx";
import { instanceHref } from "./instances.tsx";
import { Icon } from "./marks.tsx";

interface Result {
  /** What is searched, in lower case. */
  readonly text: string;
  readonly title: string;
  readonly kind: string;
  readonly icon?: Parameters<typeof Icon>[0]["name"];
  run(): void;
}

const RESULTS_MAX = 12;

const result = (kind: string, title: string, run: () => void, icon?: Result["icon"], more = ""): Result => ({
  kind,
  title,
  run,
  icon,
  text: `${title}${more}`.toLowerCase(),
});

function commands(): Result[] {
  const { view, name } = place.value;
  const hasDnsName = hasMachines.value && name !== "" && (view === "services" || view === "nodes");
  return [
    ...(hasDnsName ? [result("command", "Copy DNS name", () => copy(dnsName(name, view.slice(0, -1))))] : []),
    ...Object.entries({ ...VIEW_TITLES, intentions: "Intentions" }).map(([target, title]) =>
      result("view", title, () => go(href(target))),
    ),
    result("command", "Copy link to this view", () => copy(location.href, "the link")),
    ...Object.entries(THEMES).map(([value, title]) => result("command", `${title} theme`, () => (theme.value = value))),
  ];
}

function catalogResults(): Result[] {
  return [
    ...services.peek().map(({ name, status }) => result("service", name, () => go(href("services", name)), status)),
    ...nodes
      .peek()
      .flatMap(({ name, status, address, instances }) => [
        result("node", name, () => go(href("nodes", name)), status, isObject(name) ? "" : ` ${address}`),
        ...instances.map((each) =>
          result(each.address + onNode(name), each.id, () => go(instanceHref(each)), each.status, ` ${each.address}`),
        ),
      ]),
  ];
}

function keyResults(keys: Iterable<string>): Result[] {
  const names = new Set<string>();
  for (const key of keys) for (let name = key; name !== "" && !names.has(name); name = parentOf(name)) names.add(name);
  return [...names].map((name) => {
    const kind = isFolder(name) ? "folder" : "key";
    return result(kind, name, () => go(href("kv", name)), kind);
  });
}

export function Find() {
  const [query, setQuery] = useState("");
  const [chosen, choose] = useState(0);
  const names = useNames(query.slice(0, query.lastIndexOf("/") + 1), true, true);
  const sessions = useFeed(sessionFeed);
  // Later changes are ignored, so that results do not move while the reader picks one.
  const all = useMemo(
    () => [
      ...catalogResults(),
      ...keyResults(names.rows.keys()),
      ...[...sessions.rows.values()].map(({ ID, Name, Node }) =>
        result(`session${onNode(Node)}`, Name || ID, () => go(href("locks", "", { q: ID })), "lock"),
      ),
      ...commands(),
    ],
    [catalog.value.isLoaded, names.rows, names.rows.size, sessions.rows.size],
  );
  const found = query.trim() === "" ? commands().slice(0, RESULTS_MAX) : bestMatches(all, query, RESULTS_MAX);
  const open = (picked: Result | undefined): void => {
    if (picked === undefined) return;
    closeDialog();
    picked.run();
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (step === 0 && event.key !== "Enter") return;
    event.preventDefault();
    if (step === 0) open(found[chosen]);
    else choose((chosen + step + found.length) % found.length || 0);
  };
  return (
    <Dialog label="Find" kind="finder">
      <input
        autofocus
        role="combobox"
        aria-label="Find"
        aria-expanded={found.length > 0}
        aria-controls="results"
        aria-activedescendant={found[chosen] && `result-${chosen}`}
        placeholder="Service, node, address, key, lock or command"
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        onKeyDown={onKeyDown}
        onInput={(event) => {
          setQuery(event.currentTarget.value);
          choose(0);
        }}
      />
      <ul id="results" role="listbox" aria-label="Results" hidden={found.length === 0}>
        {found.map((each, at) => (
          <li
            id={`result-${at}`}
            role="option"
            aria-selected={at === chosen}
            ref={at === chosen ? reveal : undefined}
            onClick={() => open(each)}
          >
            {each.icon ? <Icon name={each.icon} /> : <span class="icon" />}
            <span class="name">{each.title}</span> <span class="dim">{each.kind}</span>
          </li>
        ))}
      </ul>
      {found.length === 0 && (
        <p class="dim">{names.isLoaded || names.error ? "Nothing matches." : "Reading the keys…"}</p>
      )}
      {!names.isWhole && (
        <p class="dim">There are too many keys to search them all. To find one, type its path from the start.</p>
      )}
    </Dialog>
  );
}

/** Results with long names can be taller than the dialog. */
function reveal(result: HTMLElement | null): void {
  result?.scrollIntoView({ block: "nearest" });
}
