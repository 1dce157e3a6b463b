// Actions that tell a client about a token's rights: for an agent's cache, for a web page, and for a person.
import { explain, type Explanation } from "../../acl/explain.ts";
import { type Need, toRead } from "../../acl/rights.ts";
import { aclsDisabled } from "../../endpoint/acl/server-view.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import { itself } from "../../endpoint/gateway-checks.ts";
import { soon } from "../../host/inline-or-in-turns.ts";
import { turnsOf } from "../../host/long-work-turns.ts";
import { newRequest } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import type { TokenResolver } from "../acl/resolver.ts";
import { resolvedToken } from "../acl/store-rights.ts";
import { AT_SERVER, unlessForeign } from "../acl/token-calls.ts";
import type { ResolvedToken } from "../acl/token-rights.ts";
import type { Agent } from "../agent.ts";
import type { AgentAction } from "./action.ts";

/** @throws OperationalError while ACLs are off. */
function resolverOf({ resolver }: Agent): TokenResolver {
  if (resolver === null) throw aclsDisabled();
  return resolver;
}

/** Whether the token has each of some permissions in a datacenter. */
export const rightsCheck: AgentAction<readonly Need[], boolean[]> = {
  kind: "action",
  at: "datacenter",
  isWrite: false,
  readsStore: true,
  name: "acl.authorize",
  gateway: { route: "/v1/internal/acl/authorize", values: null },
  needs: anyToken,
  run(agent, needs, { token }) {
    const rights = resolverOf(agent).rightsOf(token);
    return needs.map((need) =>
      need.scope === undefined ? rights.allows(need.resource, need.name, need.access) : rights.meets(need),
    );
  },
};

/** Returns the rules of the token with the given accessor, or null if there is no such token. */
export const tokenRules: AgentAction<string, ResolvedToken | null> = {
  ...AT_SERVER,
  name: "acl.token-rules",
  gateway: { route: "/v1/acl/token/*", subject: itself, values: null },
  needs: () => [toRead("acl")],
  async run(agent, accessor, { token }) {
    const { server, route, platform } = agent;
    const { primary } = resolverOf(agent);
    await server.reads.isCurrent("default");
    const stored = server.state.aclToken(String(accessor)).value;
    if (primary !== null && stored?.Local !== true)
      return unlessForeign(await route.act(newRequest(tokenRules, accessor, { token, datacenter: primary })), 1);
    const isValid = stored !== null && (stored.ExpirationTime ?? Infinity) > platform.wall();
    return isValid ? resolvedToken(server.state, stored) : null;
  },
};

/**
 * Reports which rule grants or denies each permission, for the request's token or for the one with the given accessor.
 */
export const rightsExplain: AgentAction<{ accessor: string; needs: readonly Need[] }, Explanation[]> = {
  ...AT_SERVER,
  name: "acl.explain",
  gateway: { route: "/v1/acl/explain", values: null },
  needs: ({ accessor }) => (accessor === "" ? [] : [toRead("acl")]),
  async run(agent, { accessor, needs }, { token, source }) {
    const resolved =
      accessor === ""
        ? resolverOf(agent).tokenOf(token)
        : await agent.route.act(newRequest(tokenRules, accessor, { token, datacenter: "" }));
    if (resolved === null) throw new OperationalError("not-found", "Requested token does not exist: ACL not found");
    const work = explain(needs, resolved.records, agent.datacenter, agent.config.acl, resolverOf(agent).rules);
    return soon(turnsOf(agent.timers), work, { token, name: rightsExplain.name, onGone: source?.onGone?.bind(source) });
  },
};
