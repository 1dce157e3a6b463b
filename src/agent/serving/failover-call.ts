// The action behind the failover of prepared queries.
import type { TokenSecret } from "../../acl/rights.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import type { FailoverArgs, FailoverResult } from "../../endpoint/failover-messages.ts";
import { withoutSecrets } from "../../endpoint/prepared-query-permissions.ts";
import { queryExecute, queryExplain } from "../../endpoint/prepared-query.ts";
import type { ActionEndpoint } from "../../rpc/action.ts";
import { askedBy, newRequest, READ_NOW, READ_STALE } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import type { StateStore } from "../../state/store.ts";

/** Runs a query in other datacenters. It never rejects: an unreachable datacenter counts as one without instances. */
export type QueryFailoverCall = (args: FailoverArgs, token: TokenSecret) => Promise<FailoverResult>;

interface FailingOver {
  readonly datacenter: string;
  readonly route: Route;
  readonly serverRole: { readonly failover: QueryFailoverCall; readonly server: { readonly state: StateStore } };
}

/** Has a server run a query in other datacenters. Each of them filters its own answer for the token. */
export const queryFailover: ActionEndpoint<FailoverArgs, FailoverResult, FailingOver> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "query.failover",
  gateway: { route: "/v1/query/*", values: null },
  needs: anyToken,
  run: (agent, args, { token }) =>
    args.idOrName === undefined
      ? agent.serverRole.failover(args, token)
      : failOverStored(agent, args.idOrName, args, token),
};

/**
 * Fails over a prepared query that has its own token. The calling agent has run the query and sends a copy, but it
 * could have altered that copy to read other services with the query's token. So this looks the query up again in the
 * store.
 */
async function failOverStored(
  { route, serverRole, datacenter }: FailingOver,
  idOrName: string,
  { connect, stale }: FailoverArgs,
  token: TokenSecret,
): Promise<FailoverResult> {
  const args = { idOrName, near: "", agent: "", connect };
  const { shared } = await route.query(newRequest(queryExecute, args, askedBy(token), stale ? READ_STALE : READ_NOW));
  const { nodes } = shared.read.value;
  if (nodes.length > 0) return { datacenter, failovers: 0, nodes };
  const query = queryExplain.run(serverRole.server.state, idOrName).value;
  return serverRole.failover({ query: withoutSecrets(query), connect, stale }, query.Token || token);
}
