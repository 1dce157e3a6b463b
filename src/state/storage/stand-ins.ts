// Keeps a table usable when its rows do not fit in memory. The table and its indexes then hold a stand-in for each row,
// which reads the row from storage whenever a field is asked for. That is slow, but every read and command still works.
import { OperationalError } from "../../types/error.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import type { StateStorage, StoredTable } from "./stored-tables.ts";

/** The recently used rows, by their encoded size. */
const CACHE_BYTES = 128 * 1024;

interface Place {
  readonly key: string;
  /** Set once storage no longer has this version. Snapshots and changes may still refer to it. */
  former: object | null;
}

/** The stand-ins of one table. */
export class StandIns {
  readonly #table: StoredTable;
  readonly #decode: StateStorage["decode"];
  readonly #edition: number | undefined;
  readonly #places = new Map<string, Place>();
  readonly #recent = new TwoGenerationCache<Place, { row: object; bytes: number }>(
    CACHE_BYTES,
    undefined,
    ({ bytes }) => bytes,
  );
  readonly #handler: ProxyHandler<Place> = {
    get: (place, field) => Reflect.get(this.#row(place), field),
    has: (place, field) => field in this.#row(place),
    ownKeys: (place) => Reflect.ownKeys(this.#row(place)),
    getOwnPropertyDescriptor: (place, field) => Reflect.getOwnPropertyDescriptor(this.#row(place), field),
    getPrototypeOf: (place) => Reflect.getPrototypeOf(this.#row(place)),
  };

  constructor({ tables, decode }: StateStorage, name: string) {
    this.#table = tables.table(name);
    this.#decode = decode;
    this.#edition = this.#table.edition;
  }

  /** Yields a stand-in for each stored row, in key order. */
  *all(): Generator<[string, object]> {
    for (const [key, bytes] of this.#table.rows(null, null)) yield [key, this.add(key, bytes)];
  }

  /** Returns the stand-in for a row that is stored as `bytes`. */
  add(key: string, bytes: Uint8Array): object {
    const place: Place = { key, former: null };
    this.#places.set(key, place);
    this.#keep(place, bytes);
    return new Proxy(place, this.#handler);
  }

  /** Call it before a key's row is replaced or deleted. */
  release(key: string): void {
    const place = this.#places.get(key);
    if (place === undefined) return;
    place.former = this.#row(place);
    this.#places.delete(key);
  }

  #row(place: Place): object {
    const known = place.former ?? this.#recent.get(place)?.row;
    if (known !== undefined) return known;
    if (this.#table.edition === this.#edition) return this.#keep(place, this.#table.get(place.key)!);
    throw new OperationalError("outcome-unknown", "a restore replaced the state while this answer was being read");
  }

  #keep(place: Place, bytes: Uint8Array): object {
    const row = this.#decode(bytes) as object;
    this.#recent.set(place, { row, bytes: bytes.length });
    return row;
  }
}
