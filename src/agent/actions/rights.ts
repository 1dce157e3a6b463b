// Actions that tell an asker about a token's rights: for an agent's cache, for a web page, and for a person.
import { explain, type Explanation } from "../../acl/explain.ts";
import { aclNotFound } from "../../acl/refusal.ts";
import { type Need, toRead } from "../../acl/rights.ts";
import { aclsDisabled } from "../../endpoint/acl/view.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import { unknownEndpoint } from "../../rpc/call.ts";
import { newRequest, READ_NOW } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route.ts";
import { OperationalError } from "../../types/error.ts";
import type { TokenResolver } from "../acl/resolver.ts";
import { resolvedToken } from "../acl/store-rights.ts";
import type { ResolvedToken } from "../acl/token-rights.ts";
import type { Agent } from "../agent.ts";
import type { AgentAction } from "./action.ts";

/** How long to look for a server before `down_policy` decides. */
const RESOLVE_HOLD_MS = 1000;
const RESOLVE_TIMEOUT_MS = 3000;

const AT_SERVER = { kind: "action", at: "server", isWrite: false, readsStore: true } as const;

function resolverOf({ resolver }: Agent): TokenResolver {
  if (resolver === null) throw aclsDisabled();
  return resolver;
}

/** A local token does not exist for callers from other datacenters. */
function unlessForeign(token: ResolvedToken | null, hops: number): ResolvedToken | null {
  return token?.isLocal === true && hops > 0 ? null : token;
}

/** The asker's own rules. Null if ACLs are not active on the server. */
export const tokenResolve: AgentAction<null, ResolvedToken | null> = {
  ...AT_SERVER,
  name: "acl.resolve",
  needs: anyToken,
  timeoutMs: RESOLVE_TIMEOUT_MS,
  run({ resolver }, _args, { asker, hops }) {
    const token = resolver?.tokenOf(asker) ?? null;
    if (unlessForeign(token, hops) !== token) throw aclNotFound();
    return token;
  },
};

/** Has a server resolve a token. Null if ACLs are not active there. @throws OperationalError */
export async function fetchToken(route: Route, asker: string, datacenter: string): Promise<ResolvedToken | null> {
  const read = { ...READ_NOW, holdMs: RESOLVE_HOLD_MS };
  try {
    return await route.act(newRequest(tokenResolve, null, { asker, datacenter }, read));
  } catch (error) {
    // Version 0.1.0 has no ACLs.
    if (error instanceof OperationalError && error.message === unknownEndpoint(tokenResolve.name).message) return null;
    throw error;
  }
}

/** Whether the asker has each of some permissions in a datacenter. */
export const rightsCheck: AgentAction<readonly Need[], boolean[]> = {
  kind: "action",
  at: "datacenter",
  isWrite: false,
  readsStore: true,
  name: "acl.authorize",
  needs: anyToken,
  run(agent, needs, { asker }) {
    const rights = resolverOf(agent).rightsOf(asker);
    return needs.map((need) =>
      need.scope === undefined ? rights.allows(need.resource, need.name, need.access) : rights.meets(need),
    );
  },
};

/** Returns the rules of the token with the given accessor, or null if there is no such token. */
export const tokenRules: AgentAction<string, ResolvedToken | null> = {
  ...AT_SERVER,
  name: "acl.token-rules",
  needs: () => [toRead("acl")],
  async run(agent, accessor, { asker }) {
    const { server, route, platform } = agent;
    const { primary } = resolverOf(agent);
    await server.reads.isCurrent("default");
    const token = server.state.aclToken(String(accessor)).value;
    if (primary !== null && token?.Local !== true)
      return unlessForeign(await route.act(newRequest(tokenRules, accessor, { asker, datacenter: primary })), 1);
    const isValid = token !== null && (token.ExpirationTime ?? Infinity) > platform.wall();
    return isValid ? resolvedToken(server.state, token) : null;
  },
};

/** Reports which rule grants or denies each permission, for the asker or for the token with the given accessor. */
export const rightsExplain: AgentAction<{ accessor: string; needs: readonly Need[] }, Explanation[]> = {
  ...AT_SERVER,
  name: "acl.explain",
  needs: ({ accessor }) => (accessor === "" ? [] : [toRead("acl")]),
  async run(agent, { accessor, needs }, { asker }) {
    const token =
      accessor === ""
        ? resolverOf(agent).tokenOf(asker)
        : await agent.route.act(newRequest(tokenRules, accessor, { asker, datacenter: "" }));
    if (token === null) throw new OperationalError("not-found", "Requested token does not exist: ACL not found");
    return needs.map((need) => explain(need, token.records, agent.datacenter, agent.config.acl));
  },
};
