// Builds the records of tokens. Servers need this at their start, without the endpoints of /v1/acl.
import type { StoredToken } from "../types/acl.ts";
import type { Unindexed } from "../types/records.ts";
import { GLOBAL_MANAGEMENT_ID } from "./builtin.ts";
import { tokenHash } from "./hash.ts";

type TokenFields = Omit<Unindexed<StoredToken>, "Hash">;

/** Adds the `Hash` to a token. */
export const hashedToken = (fields: TokenFields): Unindexed<StoredToken> => ({ ...fields, Hash: tokenHash(fields) });

/** A global token with the `global-management` policy. */
export const managementToken = (fields: Omit<TokenFields, "Local">): Unindexed<StoredToken> =>
  hashedToken({ ...fields, Policies: [{ ID: GLOBAL_MANAGEMENT_ID, Name: "global-management" }], Local: false });
