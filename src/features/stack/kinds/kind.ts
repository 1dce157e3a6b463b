// The interface through which `plan`, `apply` and `dump` read and write each kind of record, such as keys or policies.
// It uses only the public HTTP API.
import type { Need } from "../../../acl/rights.ts";
import { CliError } from "../../../cli/cli-error.ts";
import { ClientError, type Query, type Transport } from "../../../client/transport.ts";
import { errorMeans } from "../../../types/error-phrases.ts";
import type { Uint64 } from "../../../types/records.ts";
import { quote } from "../../../util/quote.ts";
import { firstUnprintable } from "../../../util/unprintable.ts";
import type { RecordBody, Named } from "../types.ts";

/** How many reads are under way at a time. */
const READS_AT_ONCE = 8;

/** A record as a server has it. */
export interface Present extends Named {
  /** As a folder would have it. */
  readonly body: RecordBody;
  /** The server's own form, with its ID and its index. */
  readonly stored: RecordBody & { readonly ModifyIndex?: Uint64 };
  /** Why it is not a setting, such as a key that a session holds. */
  readonly objection?: string;
  /**
   * Set if the record is being renamed: its name on the server. It is listed a second time, under the name that its
   * stack gives it.
   */
  readonly aliasOf?: string;
  /** Of a node: the parts that are not the stack's. They are not in `body`. */
  readonly others?: RecordBody;
}

/** These kinds have an ID, which stays when their name changes. */
export const hasId = ({ kind }: Named): boolean => ["policy", "role", "binding-rule", "query"].includes(kind);

/** One write. A null body deletes the record. */
export interface RecordWrite extends Named {
  readonly body: RecordBody | null;
}

/** The names that matter. Null stands for all. */
export type WantedNames = ReadonlySet<string> | null;

/** How one kind is read and written. */
export type KindApi = {
  /** Returns at least those of the names that exist. */
  read(api: Transport, names: WantedNames): Promise<Present[]>;
  /** The rights that it takes to read or write a record. `body` is null if the record is known only by name. */
  needs(name: string, body: RecordBody | null, access: "read" | "write"): Need[];
} & (
  | {
      /** The write, as operations of a transaction. */
      operations(step: RecordWrite, present: Present | undefined): RecordBody[];
    }
  | {
      /** Returns false if the record is no longer `present`. */
      write(api: Transport, step: RecordWrite, present: Present | undefined): Promise<boolean>;
    }
);

/** Why a name cannot be asked for, or undefined. A write can bring such a name in its body. */
export function pathFault(name: string): string | undefined {
  if (/^\.\.?$/.test(name)) return `${quote(name)} cannot be part of a URL`;
  const at = firstUnprintable(name);
  if (at < 0) return undefined;
  const code = name.codePointAt(at)!.toString(16).toUpperCase().padStart(4, "0");
  return `${quote(name)} has the character U+${code}, which an agent refuses in a URL`;
}

/** A token cannot see all that is needed. */
export class Hidden extends CliError {}

/** The error that names the missing rights. */
export const hidden = (rights: string): Hidden =>
  new Hidden(
    `The token cannot see all that is needed, so nothing was done. It lacks ${rights}, or a rule denies a part of that.`,
  );

/** Reads a list, which is empty if it is missing. @throws CliError that names `rights` if any of it is hidden. */
export async function readWhole<T = RecordBody>(
  api: Transport,
  path: string,
  rights: string,
  query?: Query,
): Promise<T[]> {
  const { value, filteredByAcls } = await api.read<T[] | null>(path, {}, query, []).catch((error: unknown) => {
    const isDenied = error instanceof ClientError && error.status === 403 && !errorMeans(error, "token-unknown");
    throw isDenied ? hidden(rights) : error;
  });
  if (filteredByAcls) throw hidden(rights);
  return value ?? [];
}

/** Like `map`, with a few calls at a time. */
export async function mapReads<T, R>(items: readonly T[], read: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += READS_AT_ONCE)
    results.push(...(await Promise.all(items.slice(at, at + READS_AT_ONCE).map(read))));
  return results;
}
