// The ledger lists the records that each stack owns, with a hash of what it wrote to each. A record with another hash
// was changed by hand. The list is split into pages, each of which is a key below RESERVED_PREFIX. A record stays on
// its page, so each page can be written alone.
import { CliError } from "../../cli/cli-error.ts";
import type { WireKeyValue } from "../../client/kv/requests.ts";
import type { Transport } from "../../client/transport.ts";
import { decodeBase64 } from "../../util/base64.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { isObject } from "../../util/is-object.ts";
import { quote } from "../../util/quote.ts";
import { hasId, type Present, readWhole, type RecordWrite } from "./kinds/kind.ts";
import { type RecordKindName, KINDS, type Named, RESERVED_PREFIX, type SecretVariable } from "./types.ts";

const FORMAT = 1;
/**
 * A page takes no further record from this size. Its entries may still grow, and it stays far below a value's limit.
 */
const PAGE_BYTES = 96 * 1024;

/** What a stack remembers of one record. */
export interface LedgerEntry {
  /** The hash of what was applied. While a run is unfinished, also those of what it means to write. */
  readonly Hashes: readonly string[];
  readonly Secrets?: readonly SecretVariable[];
  /** The hash of a record with secrets, with the names of its variables in their places. */
  readonly Form?: string;
  /** It came from a file outside the folder. */
  readonly Outside?: true;
  /** The stack no longer owns it. The entry stays, so that its secret stays hidden. */
  readonly Released?: true | undefined;
  /** The parts of a node that are the stack's. */
  readonly Parts?: readonly string[];
  /** It is a key that is created once, and then left alone. */
  readonly Seed?: true;
  readonly ID?: string;
  /** The service of a URL, by which the catalog finds it. */
  readonly Service?: string;
  /** The slow hash of a URL's `CheckPath`, if the catalog has only a part of that. */
  readonly Query?: string | undefined;
}

/** True if the record's body may not be shown. */
export const isSecretEntry = (entry: LedgerEntry | undefined): boolean => Boolean(entry?.Secrets ?? entry?.Outside);

/**
 * What identifies the folder that a stack was applied from: the ID in its .proconsul-stack, and its git remote and
 * path. Version 0.3.0 wrote neither.
 */
export interface Known {
  readonly ID?: string;
  readonly Location?: string;
}

/** What each page of a stack says about it. */
export interface Heading extends Known {
  readonly Stack: string;
  readonly Env: string;
  /** The primary datacenter, if that is another one and the stack has global records. */
  readonly Primary?: string;
}

/** Entries by `idOf`. */
export type Entries = ReadonlyMap<string, LedgerEntry>;

/** The entries, with the IDs that their records have in `state`. */
export function withIds(entries: Entries, state: ReadonlyMap<string, Present>): Entries {
  const completed = Array.from(entries, ([id, entry]): [string, LedgerEntry] => {
    const present = state.get(id);
    return [id, present && hasId(present) ? { ...entry, ID: String(present.stored["ID"]) } : entry];
  });
  return new Map(completed);
}

interface Page {
  readonly heading: Heading;
  readonly entries: Entries;
  readonly key: Present;
}

/** The kind and the name in an ID. */
export function namedBy(id: string): Named {
  const space = id.indexOf(" ");
  return { kind: id.slice(0, space) as RecordKindName, name: id.slice(space + 1) };
}

/** The prefix of one stack's pages. */
export const prefixOf = (stack: string): string =>
  `${RESERVED_PREFIX}${encodeURIComponent(stack).replaceAll(".", "%2E")}/`;

function pageOf({ Key, Value, ModifyIndex }: WireKeyValue): Page {
  let page: (Heading & { Format?: number; Owned?: unknown; Released?: unknown }) | null = null;
  try {
    page = JSON.parse(text(decodeBase64(Value ?? "")));
  } catch {
    // It is refused below.
  }
  const entries = [page?.Owned, page?.Released].flatMap((each) =>
    Object.entries(isObject(each) ? (each as Record<string, LedgerEntry>) : {}),
  );
  const isKnown = ([id, entry]: [string, LedgerEntry]): boolean =>
    KINDS.includes(namedBy(id).kind) && Array.isArray(entry?.Hashes);
  if (page?.Format !== FORMAT || typeof page.Stack !== "string" || !entries.every(isKnown))
    throw new CliError(
      `The key ${quote(Key)} should list what a stack owns, but this version cannot read it. If a later version wrote it, ` +
        "use that one. Otherwise delete the key: the next apply adopts the records again.",
    );
  const key = { kind: "key", name: Key, body: { Value }, stored: { ModifyIndex } } as const;
  return { heading: { ...page, Env: String(page.Env) }, entries: new Map(entries), key };
}

/** Released entries stand apart from the owned ones. */
function pageText({ Stack, Env, ID, Location, Primary }: Heading, ids: readonly string[], entries: Entries): string {
  const listed = (isReleased: boolean): [string, LedgerEntry][] =>
    ids
      .map((id): [string, LedgerEntry] => [id, entries.get(id)!])
      .filter(([, { Released = false }]) => Released === isReleased);
  const Owned = Object.fromEntries(listed(false));
  const released = listed(true);
  const Released = released.length > 0 ? Object.fromEntries(released) : undefined;
  return JSON.stringify({ Format: FORMAT, Stack, Env, ID, Location, Primary, Owned, Released });
}

/** The pages of all stacks, at one moment. */
export class Ledger {
  readonly #pages: readonly Page[];

  private constructor(pages: readonly Page[]) {
    this.#pages = pages;
  }

  /** @throws CliError if a page is hidden or damaged. */
  static async read(api: Transport): Promise<Ledger> {
    const rights = `key_prefix ${quote(RESERVED_PREFIX)} read`;
    const all = await readWhole<WireKeyValue>(api, `kv/${RESERVED_PREFIX}`, rights, { recurse: true });
    return new Ledger(all.filter(({ Key }) => /\/\d+$/.test(Key)).map(pageOf));
  }

  /** Every entry of every stack, also the released ones. */
  get all(): { stack: string; id: string; entry: LedgerEntry }[] {
    return this.#pages.flatMap(({ heading, entries }) =>
      Array.from(entries, ([id, entry]) => ({ stack: heading.Stack, id, entry })),
    );
  }

  /** The primary datacenter, if a stack has noted it. */
  get primary(): string | undefined {
    return this.#pages.find(({ heading }) => heading.Primary)?.heading.Primary;
  }

  /** The entries of one stack, also the released ones. */
  entriesOf(stack: string): [string, LedgerEntry][] {
    return this.#own(stack).flatMap(({ entries }) => [...entries]);
  }

  /** Undefined before the first `apply`. */
  headingOf(stack: string): Heading | undefined {
    return this.#own(stack)[0]?.heading;
  }

  /** The writes that make `entries` the stack's list, each with the key that it replaces. */
  writesFor(heading: Heading, entries: Entries): [RecordWrite, Present | undefined][] {
    const own = this.#own(heading.Stack);
    const pages = new Map(own.map((page) => [page.key.name, [...page.entries.keys()].filter((id) => entries.has(id))]));
    const placed = new Set([...pages.values()].flat());
    const sizeOf = (id: string): number => utf8(JSON.stringify([id, entries.get(id)])).length;
    const fresh = [...entries.keys()].filter((id) => !placed.has(id)).toReversed();
    for (let number = 0; fresh.length > 0; number++) {
      const name = prefixOf(heading.Stack) + number;
      const ids = pages.getOrInsert(name, []);
      let bytes = ids.reduce((sum, id) => sum + sizeOf(id), 0);
      for (; bytes < PAGE_BYTES && fresh.length > 0; bytes += sizeOf(ids.at(-1)!)) ids.push(fresh.pop()!);
    }
    const keys = new Map(own.map(({ key }) => [key.name, key]));
    return [...pages].flatMap(([name, ids]): [RecordWrite, Present | undefined][] => {
      const Value = utf8(pageText(heading, ids, entries)).toBase64();
      if (ids.length > 0 && keys.get(name)?.body["Value"] === Value) return [];
      return [[{ kind: "key", name, body: ids.length === 0 ? null : { Value } }, keys.get(name)]];
    });
  }

  #own(stack: string): Page[] {
    return this.#pages.filter((page) => page.heading.Stack === stack);
  }
}
