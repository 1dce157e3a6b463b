// A check is critical from its registration until its first result, so every new instance would begin as an outage.
// This shows such a check as new instead, but only for a while: one that never reports is a real problem.
import { type CatalogBuilder, type CatalogRow, type CheckRow, hasNoResult } from "../../src/causes/catalog.ts";

/** A first run starts within the usual interval of 10 s, and may take the default timeout of 10 s. */
const WAIT_MS = 25_000;

/** Nothing runs a TTL check, so no result is on its way. */
const isAwaited = (row: CatalogRow): row is CheckRow =>
  "CheckID" in row && row.ServiceID !== "" && row.Type !== "ttl" && hasNoResult(row);

/** Passes changes of rows on to a builder. */
export class NewChecks {
  readonly #builder: CatalogBuilder;
  readonly #expired: () => void;
  /** What the builder has in place of each such row. */
  readonly #standIns = new Map<CatalogRow, CheckRow>();

  /** @param expired is called when a check has waited too long, and the builder has changed. */
  constructor(builder: CatalogBuilder, expired: () => void) {
    this.#builder = builder;
    this.#expired = expired;
  }

  change(before: CatalogRow | undefined, after: CatalogRow | undefined): void {
    const old = before && (this.#standIns.get(before) ?? before);
    if (before) this.#standIns.delete(before);
    if (after === undefined || !isAwaited(after)) return this.#builder.change(old, after);
    const standIn = { ...after, Status: "new" };
    this.#standIns.set(after, standIn);
    this.#builder.change(old, standIn);
    setTimeout(() => {
      if (!this.#standIns.delete(after)) return;
      this.#builder.change(standIn, after);
      this.#expired();
    }, WAIT_MS);
  }
}
