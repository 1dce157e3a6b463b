// The lists that a client agent got last, so that a server need send only the rows that have changed. They never answer
// a request by themselves. `row-versions.ts` is the other end.
import { keyOf } from "../endpoint/endpoint.ts";
import { assert } from "../util/assert.ts";
import { heapBytes } from "../util/memory-budget.ts";
import { TwoGenerationCache } from "../util/two-generation-cache.ts";
import type { SharedRead } from "./answer.ts";
import type { QueryRequest } from "./request.ts";
import type { Versions } from "./row-versions.ts";

/** The memory of a list without its key, rows and replies. */
const ENTRY_BYTES = 1024;

interface KnownList {
  readonly versions: Versions;
  readonly rows: readonly unknown[];
  readonly rowBytes: readonly number[];
  /** The replies made of it. Their headers also show `index` and `isFiltered`. */
  readonly encodings: Map<string, unknown>;
  readonly index: number;
  readonly isFiltered: boolean | undefined;
  bytes: number;
}

type Rows = Pick<KnownList, "versions" | "rows" | "rowBytes">;

const NONE: Rows = { versions: ["", []], rows: [], rowBytes: [] };

/** What one call builds on. It stays valid if the list is evicted or replaced during the call. */
export interface ListBase {
  readonly versions: Versions;
  /** Adds the rows that the server left out. @throws AssertionError if the reply does not fit. */
  complete<R>(changes: SharedRead<R>, versions: Versions): SharedRead<R>;
}

/** The known lists of one client agent. */
export class KnownLists {
  readonly #lists: TwoGenerationCache<string, KnownList>;

  constructor(bytesMax: number) {
    this.#lists = new TwoGenerationCache(bytesMax, undefined, ({ bytes }) => bytes);
  }

  /** Undefined if the query's answer always travels whole. */
  baseFor<A, R>({ endpoint, args, asker, read }: QueryRequest<A, R>): ListBase | undefined {
    const query = endpoint.recordOf === undefined || read.at !== undefined ? null : endpoint.key(args);
    if (query === null) return undefined;
    const key = keyOf(asker, query);
    const base = this.#lists.get(key) ?? NONE;
    return {
      versions: base.versions,
      complete: <V>(changes: SharedRead<V>, versions: Versions): SharedRead<V> => {
        const list = this.#update(key, base, changes, versions);
        const whole = { ...changes, read: { ...changes.read, value: list.rows as V } };
        // Only plain HTTP reads share replies. For `?cached`, a reply that exists already would count as a hit.
        if (read.takesRest !== true) return whole;
        return { ...whole, encodings: list.encodings, grew: (bytes) => this.#grew(key, list, bytes) };
      },
    };
  }

  #update(key: string, base: Rows, { read, isFiltered }: SharedRead<unknown>, versions: Versions): KnownList {
    const { index, value } = read;
    const latest = this.#lists.get(key);
    if (latest?.index === index && latest.isFiltered === isFiltered && areEqual(latest.versions, versions))
      return latest;
    const { rows, rowBytes } = merge(base, value as unknown[], versions);
    const bytes = rowBytes.reduce((sum, each) => sum + each, ENTRY_BYTES + key.length);
    const list = { versions, rows, rowBytes, encodings: new Map(), index, isFiltered, bytes };
    this.#lists.set(key, list);
    return list;
  }

  #grew(key: string, list: KnownList, bytes: number): void {
    this.#lists.reweigh(key, (kept) => kept === list && (kept.bytes += bytes));
  }
}

const areEqual = ([epoch, a]: Versions, [otherEpoch, b]: Versions): boolean =>
  epoch === otherEpoch && a.length === b.length && a.every((version, at) => version === b[at]);

function merge(base: Rows, sent: readonly unknown[], [epoch, versions]: Versions): Omit<Rows, "versions"> {
  const positions = new Map(base.versions[0] === epoch ? base.versions[1].map((version, at) => [version, at]) : []);
  const rows: unknown[] = [];
  const rowBytes: number[] = [];
  let taken = 0;
  for (const version of versions) {
    const at = positions.get(version);
    const row = at === undefined ? sent[taken++] : base.rows[at];
    rows.push(row);
    rowBytes.push(at === undefined ? heapBytes(row) : base.rowBytes[at]!);
  }
  assert(taken === sent.length, "a reply has exactly the rows that its caller lacks");
  return { rows, rowBytes };
}
