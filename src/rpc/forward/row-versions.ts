// The server's end of sending only the changed rows of a list. Each row gets a version, a client agent names the
// versions that it has, and the reply leaves those rows out. `known-lists.ts` is the other end. See DESIGN.md.

/** The versions of a list's rows, in order. They mean something only to the run of a server that `epoch` names. */
export type ListVersions = readonly [epoch: string, rows: readonly number[]];

/** A caller that names more versions gets every row. */
const KNOWN_ROWS_MAX = 512;
const EPOCH_BYTES = 8;

/** The versions that one server has given out. It keeps nothing for a caller, and nothing for a deleted record. */
export class RowVersions {
  readonly #random: (length: number) => Uint8Array;
  readonly #latest = new WeakMap<object, { readonly row: object; readonly version: number }>();
  #epoch: string | null = null;
  #last = 0;

  constructor(random: (length: number) => Uint8Array) {
    this.#random = random;
  }

  /**
   * The versions of all rows, and those rows that the caller lacks.
   * @param known the caller's `ListVersions`, unchecked. Anything else counts as none.
   */
  changes<Row extends object>(
    rows: readonly Row[],
    recordOf: (row: Row) => object,
    known: unknown,
  ): { value: Row[]; versions: ListVersions } {
    const epoch = (this.#epoch ??= this.#random(EPOCH_BYTES).toHex());
    const named: unknown = Array.isArray(known) && known[0] === epoch ? known[1] : null;
    const has = new Set(Array.isArray(named) && named.length <= KNOWN_ROWS_MAX ? named : []);
    const versions = rows.map((row) => this.#versionOf(row, recordOf(row)));
    return { value: rows.filter((_, at) => !has.has(versions[at])), versions: [epoch, versions] };
  }

  #versionOf(row: object, record: object): number {
    const latest = this.#latest.get(record);
    if (latest !== undefined && joinsSameRecords(latest.row as Fields, row as Fields)) return latest.version;
    this.#latest.set(record, { row, version: ++this.#last });
    return this.#last;
  }
}

type Fields = Readonly<Record<string, unknown>>;

/** A row's fields are records or lists of records. Records never change, so comparing their identity is enough. */
function joinsSameRecords(a: Fields, b: Fields): boolean {
  if (a === b) return true;
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => isSame(a[name], b[name]));
}

const isSame = (a: unknown, b: unknown): boolean =>
  a === b || (Array.isArray(a) && Array.isArray(b) && a.length === b.length && a.every((each, at) => each === b[at]));
