// The tokens with which a stolen server could still get in. Other datacenters need them, so a lock-out leaves them.
import type { AclToken } from "../../../types/acl.ts";
import { isReplicationToken } from "../machine-tokens.ts";

/** Starts the description of the management token that a lock-out makes. */
export const NEW_TOKEN = "Management token, made when ";

/** The replication tokens that are older than the last such token. */
export function openTokens(all: readonly AclToken[]): AclToken[] {
  const made = all.filter(({ Description }) => Description.startsWith(NEW_TOKEN));
  return all.filter((token) => isReplicationToken(token) && made.some((each) => each.CreateIndex > token.CreateIndex));
}
