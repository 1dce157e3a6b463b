// On a Worker, checks run in rounds inside an alarm, which may have to end before all of them have run. This file
// remembers the rest. Otherwise, if the agent were evicted before the next alarm, they would miss the round, and it
// would be the same checks each time.
import { text, utf8 } from "../../util/bytes.ts";

/** Where the list is stored. Writing null deletes it. */
export interface RunsRow {
  read(): Uint8Array | undefined;
  write(bytes: Uint8Array | null): void;
}

/** The ids of the unfinished checks, in their order. */
export class UnfinishedRuns {
  readonly #row: RunsRow;
  #ids: Set<string>;

  constructor(row: RunsRow) {
    this.#row = row;
    const bytes = row.read();
    this.#ids = new Set(bytes === undefined ? [] : (JSON.parse(text(bytes)) as string[]));
  }

  get ids(): string[] {
    return [...this.#ids];
  }

  keep(ids: readonly string[]): void {
    if (ids.length === 0) return;
    this.#ids = new Set(ids);
    this.#row.write(utf8(JSON.stringify(ids)));
  }

  /** A check has run, or is gone. The row goes with the last one. */
  ended(id: string): void {
    if (this.#ids.delete(id) && this.#ids.size === 0) this.#row.write(null);
  }
}
