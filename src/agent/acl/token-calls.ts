// The call by which an agent has a server resolve a token.
import { aclNotFound } from "../../acl/permission-denied.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import type { ActionEndpoint } from "../../rpc/action.ts";
import { newRequest, READ_NOW } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import type { TokenResolver } from "./resolver.ts";
import type { ResolvedToken } from "./token-rights.ts";

/** How long to look for a server before `down_policy` decides. */
const RESOLVE_HOLD_MS = 1000;

const RESOLVE_TIMEOUT_MS = 3000;

/** The placement of an action that reads tokens from the store. */
export const AT_SERVER = { kind: "action", at: "server", isWrite: false, readsStore: true } as const;

/** A local token does not exist for callers from other datacenters. */
export function unlessForeign(token: ResolvedToken | null, hops: number): ResolvedToken | null {
  return token?.isLocal === true && hops > 0 ? null : token;
}

/** The token's own rules. Null if ACLs are not active on the server. */
export const tokenResolve: ActionEndpoint<null, ResolvedToken | null, { readonly resolver: TokenResolver | null }> = {
  ...AT_SERVER,
  name: "acl.resolve",
  gateway: { route: null, values: null },
  needs: anyToken,
  timeoutMs: RESOLVE_TIMEOUT_MS,
  run({ resolver }, _args, { token, hops }) {
    const resolved = resolver?.tokenOf(token) ?? null;
    if (unlessForeign(resolved, hops) !== resolved) throw aclNotFound();
    return resolved;
  },
};

/** Has a server resolve a token. Null if ACLs are not active there. @throws OperationalError */
export async function fetchToken(route: Route, token: string, datacenter: string): Promise<ResolvedToken | null> {
  const read = { ...READ_NOW, holdMs: RESOLVE_HOLD_MS };
  return await route.act(newRequest(tokenResolve, null, { token, datacenter }, read));
}
