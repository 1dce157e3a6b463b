// Under `journal.old_values = "write"`, only a token that may write a config entry may see its old versions. This
// enforces that for reads with `?at=`. Many answers are derived from entries, such as discovery chains and intentions,
// so it notes which entries a read takes from the store.
import type { Rights } from "../../../acl/rights.ts";
import { configEntryList, entryNeeds } from "../../../endpoint/config-entries.ts";
import type { StateStore } from "../../../state/store.ts";
import { OperationalError } from "../../../types/error.ts";
import type { ConfigEntry } from "../../../types/records.ts";
import { isGuardedEntry } from "../endpoints/journal-rows.ts";

/** The entries that one request reads of the past. */
export class EntryReads {
  /** The store to read from. The past store itself is shared between requests. */
  readonly view: StateStore;
  readonly #present: StateStore;
  readonly #listsEntries: boolean;
  /** True for an entry that was asked for by name. */
  readonly #taken = new Map<ConfigEntry, boolean>();
  #rights: Rights | null = null;

  constructor(past: StateStore, present: StateStore, endpointName: string) {
    this.#present = present;
    this.#listsEntries = endpointName === configEntryList.name;
    const noting: Pick<StateStore, "configEntry" | "configEntries"> = {
      configEntry: (kind, name) => {
        const read = past.configEntry(kind, name);
        if (read.value !== null) this.#take(read.value, true);
        return read;
      },
      configEntries: (kind) => {
        const read = past.configEntries(kind);
        // Other reads list the defaults only to follow their changes, or to tell a service's kind.
        if (this.#listsEntries || !kind?.endsWith("-defaults")) for (const each of read.value) this.#take(each, false);
        return read;
      },
    };
    this.view = new Proxy(past, {
      get(_past, name) {
        if (name === "configEntry" || name === "configEntries") return noting[name];
        const member: unknown = Reflect.get(past, name);
        return typeof member === "function" ? member.bind(past) : member;
      },
    });
  }

  /** Judges what was read, and from now on each further entry. @throws OperationalError `permission-denied` */
  guard(rights: Rights): void {
    this.#rights = rights;
    for (const [entry, isNamed] of this.#taken) this.#take(entry, isNamed);
  }

  #take(entry: ConfigEntry, isNamed: boolean): void {
    const rights = this.#rights;
    if (rights === null) return void this.#taken.set(entry, isNamed || this.#taken.get(entry) === true);
    const sees = entryNeeds(entry.Kind, entry.Name, "read").every((need) => rights.meets(need));
    // A list leaves out what the token may not read, but an intention is also shown to its source.
    const isShown = isNamed || sees || (!this.#listsEntries && seesSource(entry, rights));
    if (!isShown || !isGuardedEntry(entry, rights, this.#present)) return;
    const what = sees ? JSON.stringify(`${entry.Kind}/${entry.Name}`) : "a config entry";
    throw new OperationalError(
      "permission-denied",
      `Permission denied: an old value of ${what} needs write access to that entry`,
    );
  }
}

const seesSource = ({ Kind, Sources }: ConfigEntry, rights: Rights): boolean =>
  Kind === "service-intentions" &&
  Array.isArray(Sources) &&
  Sources.some(({ Name }: { Name: string }) => Name === "*" || rights.allows("intention", Name, "read"));
