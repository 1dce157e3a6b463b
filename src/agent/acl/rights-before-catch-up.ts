// Tokens at a server that has not caught up with a leader since its start. Its store is its last snapshot, and the rest
// of its log may have deleted a token or made one.
import { DENY_ALL } from "../../acl/rule-set.ts";
import { noLeader } from "../../rpc/errors.ts";
import { type RightsClock, TokenRights } from "./token-rights.ts";

const ADVICE =
  "this server has not caught up since its start, so it cannot check this token. To inspect or recover it, use the " +
  "token in its acl.tokens.initial_management. If it has none, set that to a management token's secret and restart it";

/** The rights of a token that cannot be checked. Any decision fails, so that no list comes back empty instead. */
export class UnloadedRights extends TokenRights {
  constructor(clock: RightsClock) {
    super(clock, DENY_ALL, "unresolved");
  }

  override allows(): never {
    throw noLeader(ADVICE, "token-unchecked");
  }

  override meets(): never {
    throw noLeader(ADVICE, "token-unchecked");
  }
}
