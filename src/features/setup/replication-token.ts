// Finds a replication token for a server that has none configured. Only a datacenter's first server gets one with its
// invitation, but all of them have it in their store.
import { GLOBAL_MANAGEMENT_ID } from "../../acl/builtin.ts";
import type { StateStore } from "../../state/store.ts";

/**
 * Returns the secret, or "". A former primary has no token of its own, and takes another datacenter's. The oldest
 * wins, so that a token which is created and soon deleted cannot end the link.
 */
export function storedReplicationToken(state: StateStore, datacenter: string): string {
  const usable = state.purposedTokens().filter(({ Purpose, token: { Local, ExpirationTime, Policies = [] } }) => {
    const isLasting = Purpose === "replication" && !Local && ExpirationTime === undefined;
    return isLasting && Policies.some(({ ID }) => ID === GLOBAL_MANAGEMENT_ID);
  });
  const own = usable.filter(({ Datacenter }) => Datacenter === datacenter);
  const [best] = (own.length > 0 ? own : usable).sort(
    (a, b) => Number(a.IsCompromised) - Number(b.IsCompromised) || a.token.CreateTime - b.token.CreateTime,
  );
  return best?.token.SecretID ?? "";
}
