// Queries that read the journal instead of the store.
import type { Rights } from "../../../acl/rights.ts";
import type { QueryEndpoint } from "../../../endpoint/endpoint.ts";
import type { StateStore } from "../../../state/store.ts";
import { OperationalError } from "../../../types/error.ts";
import type { JournalView } from "../journal/rows.ts";

/** A query that has a `search`. */
export interface SearchEndpoint<A, R> extends QueryEndpoint<A, R> {
  readonly search: {
    /** For a short read, which need not queue: the index above which it needs rows. */
    after?(args: A): number;
    /** @param rights those at the start of the search. `visible` still checks the result. */
    run(journal: JournalView, args: A, state: StateStore, rights: Rights): Promise<R>;
    /** The result without the deleted and overwritten values of keys that the token may not write. */
    withoutOldValues(value: R, rights: Rights, state: StateStore): R;
  };
}

/** The `run` and `key` of a query that has a `search`. */
export const onlySearches: { run(): never; key(): null } = {
  run() {
    throw new Error("this query reads the journal, not the store");
  },
  key: () => null,
};

/** @throws OperationalError if a form found a flaw. */
export function checkForm(flaw: string | null): void {
  if (flaw !== null)
    throw new OperationalError("invalid-request", `malformed request: field ${flaw} is missing or of the wrong type`);
}
