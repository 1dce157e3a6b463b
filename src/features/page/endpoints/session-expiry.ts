// Tells when sessions expire. Only the leader knows, because the renewals of sessions never enter the Raft log.
import { type AgentAction, type Listing, visibleRows } from "../../../agent/actions/action.ts";
import { anyToken } from "../../../endpoint/endpoint.ts";

type Expiries = Listing<{ ID: string; Node: string; LeftMs: number }>;

/** Lists the sessions that have a TTL, each with the time until it expires unless it is renewed. */
export const sessionExpiry: AgentAction<null, Expiries> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  name: "session.expiry",
  gateway: { route: "/v1/internal/ui/session-expiry", values: null },
  needs: anyToken,
  withoutCatalog: { rows: [], isFiltered: true },
  visible: visibleRows<Expiries>(({ Node }, rights) => rights.allows("session", Node, "read")),
  run: ({ server }) => ({
    rows: server.state.sessions().value.flatMap(({ ID, Node }) => {
      const LeftMs = server.duties.sessions.leftMs(ID);
      return LeftMs === null ? [] : [{ ID, Node, LeftMs }];
    }),
  }),
};
