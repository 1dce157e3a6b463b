// The error for a request that has `?at=` but no past.
import { OperationalError } from "../../types/error.ts";

/** The error for a request that cannot be answered for an earlier moment. */
export const noPast = (): OperationalError =>
  new OperationalError(
    "invalid-request",
    "This request cannot take ?at=: it is not a read of data that the journal keeps",
  );
