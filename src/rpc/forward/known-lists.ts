// The lists that a client agent got last, so that a server need send only the rows that have changed. They never answer
// a request by themselves. `row-versions.ts` is the other end.
import { keyOf } from "../../endpoint/endpoint.ts";
import { assert } from "../../util/assert.ts";
import { heapBytes } from "../../util/memory-budget.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import type { SharedRead } from "../answer.ts";
import type { QueryRequest } from "../request.ts";
import type { ListVersions } from "./row-versions.ts";

/** The memory of a list without its key, rows and replies. */
const ENTRY_BYTES = 1024;

interface KnownList {
  readonly versions: ListVersions;
  readonly rows: readonly unknown[];
  readonly rowBytes: readonly number[];
  /** The replies made of it. Their headers also show `index` and `isFiltered`. */
  readonly encodings: Map<string, unknown>;
  readonly index: number;
  readonly isFiltered: boolean | undefined;
  bytes: number;
}

const NONE: ListVersions = ["", []];

/** What one call builds on. It holds no rows, so blocked queries keep none alive beyond the cache's limit. */
export interface ListBase {
  readonly versions: ListVersions;
  /**
   * Adds the rows that the server left out. Null if they were evicted or replaced during the call.
   * @param versions undefined if the server has sent an ordinary answer.
   * @throws AssertionError if the reply does not fit.
   */
  complete<R>(sent: SharedRead<R>, versions: ListVersions | undefined): SharedRead<R> | null;
}

/** The known lists of one client agent. */
export class KnownLists {
  readonly #lists: TwoGenerationCache<string, KnownList>;

  constructor(bytesMax: number) {
    this.#lists = new TwoGenerationCache(bytesMax, undefined, ({ bytes }) => bytes);
  }

  /** Undefined if the query's answer always travels whole. */
  baseFor<A, R>({ endpoint, args, token, read }: QueryRequest<A, R>): ListBase | undefined {
    const query = endpoint.recordOf === undefined || read.at !== undefined ? null : endpoint.key(args);
    if (query === null) return undefined;
    const key = keyOf(token, query);
    const named = this.#lists.get(key)?.versions ?? NONE;
    return {
      versions: named,
      complete: <V>(sent: SharedRead<V>, versions: ListVersions | undefined): SharedRead<V> | null => {
        if (versions === undefined) {
          this.#lists.delete(key);
          return sent;
        }
        const list = this.#update(key, named, sent, versions);
        if (list === null) return null;
        const whole = { ...sent, read: { ...sent.read, value: list.rows as V } };
        // Only plain HTTP reads share replies. For `?cached`, a reply that exists already would count as a hit.
        if (read.takesRest !== true || read.asConsul === undefined) return whole;
        return { ...whole, encodings: list.encodings, grew: (bytes) => this.#grew(key, list, bytes) };
      },
    };
  }

  #update(
    key: string,
    named: ListVersions,
    { read, isFiltered }: SharedRead<unknown>,
    versions: ListVersions,
  ): KnownList | null {
    const { index, value } = read;
    const latest = this.#lists.get(key);
    if (latest?.index === index && latest.isFiltered === isFiltered && areEqual(latest.versions, versions))
      return latest;
    const merged = merge(latest, named, value as unknown[], versions);
    if (merged === null) return null;
    const { rows, rowBytes } = merged;
    const bytes = rowBytes.reduce((sum, each) => sum + each, ENTRY_BYTES + key.length);
    const list = { versions, rows, rowBytes, encodings: new Map(), index, isFiltered, bytes };
    this.#lists.set(key, list);
    return list;
  }

  #grew(key: string, list: KnownList, bytes: number): void {
    this.#lists.reweigh(key, (kept) => kept === list && (kept.bytes += bytes));
  }
}

const areEqual = ([epoch, a]: ListVersions, [otherEpoch, b]: ListVersions): boolean =>
  epoch === otherEpoch && a.length === b.length && a.every((version, at) => version === b[at]);

function merge(
  kept: KnownList | undefined,
  named: ListVersions,
  sent: readonly unknown[],
  [epoch, versions]: ListVersions,
): Pick<KnownList, "rows" | "rowBytes"> | null {
  const leftOut = new Set(named[0] === epoch ? named[1] : []);
  const positions = new Map(kept?.versions[0] === epoch ? kept.versions[1].map((version, at) => [version, at]) : []);
  const rows: unknown[] = [];
  const rowBytes: number[] = [];
  let taken = 0;
  for (const version of versions) {
    if (leftOut.has(version)) {
      const at = positions.get(version);
      if (at === undefined) return null;
      rows.push(kept!.rows[at]);
      rowBytes.push(kept!.rowBytes[at]!);
    } else {
      rows.push(sent[taken]);
      rowBytes.push(heapBytes(sent[taken++]));
    }
  }
  assert(taken === sent.length, "a reply has exactly the rows that its caller lacks");
  return { rows, rowBytes };
}
