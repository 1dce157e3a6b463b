// Finds a replication token for a server that has none configured. Only a datacenter's first server gets one with its
// invitation, but all of them have it in their store.
import { GLOBAL_MANAGEMENT_ID } from "../../../acl/builtin.ts";
import type { Agent } from "../../../agent/agent.ts";
import { means } from "../../../types/error-phrases.ts";

/** Returns a function that gives the secret for a request to a datacenter, or "". */
export function storedReplicationToken({
  server,
  datacenter,
}: Pick<Agent, "server" | "datacenter">): (to: string) => string {
  let chosen = "";
  let seenFailures = 0;
  return (to) => {
    const { primary, links } = server.federation;
    const all = server.state.purposedTokens().filter(({ Purpose, token: { Local, ExpirationTime, Policies = [] } }) => {
      const isLasting = Purpose === "replication" && !Local && ExpirationTime === undefined;
      return isLasting && Policies.some(({ ID }) => ID === GLOBAL_MANAGEMENT_ID);
    });
    // A datacenter with ACLs of its own must not see the token.
    if (to !== primary.Datacenter && to !== primary.Family && !all.some((each) => each.Datacenter === to)) return "";
    const own = all.filter((each) => each.Datacenter === datacenter);
    // The first primary was never invited, so it uses the tokens of the others.
    const secrets = (own.length === 0 && datacenter === primary.Family ? all : own)
      .sort((a, b) => Number(a.IsCompromised) - Number(b.IsCompromised) || a.token.CreateTime - b.token.CreateTime)
      .map(({ token }) => token.SecretID);
    // This store cannot learn that the token in use was deleted. So each refusal moves on to the next one.
    const link = [...links].find(({ name }) => name.kind === "acl");
    const { failures = 0, lastError = "", lastErrorCode } = link?.status ?? {};
    const isRefused = failures > seenFailures && means(lastErrorCode, lastError, "token-unknown");
    seenFailures = failures;
    const at = secrets.indexOf(chosen);
    if (at < 0 || isRefused) chosen = secrets[(at + 1) % secrets.length] ?? "";
    return chosen;
  };
}
