// What the actions of an agent have in common. An action is an endpoint that runs code on an agent, such as a reload,
// and is neither a query of the store nor a command in the log.
import type { Need, Rights } from "../../acl/rights.ts";
import { keep } from "../../endpoint/acl-filter.ts";
import type { ActionEndpoint } from "../../rpc/action.ts";
import type { UserMap } from "../../types/records.ts";
import { toUserMap } from "../../util/user-map.ts";
import type { Agent } from "../agent.ts";

/** An action that runs on an `Agent`. */
export type AgentAction<A, R> = ActionEndpoint<A, R, Agent>;

type Placement = Pick<AgentAction<unknown, unknown>, "kind" | "at" | "isWrite" | "gateway">;

/** The `gateway` of an action that cannot be called through a datacenter gateway. */
const UNREACHABLE = { route: null, values: null };

/** Reads from the agent that was asked. */
export const LOCAL_READ: Placement = { kind: "action", at: "agent", isWrite: false, gateway: UNREACHABLE };
/** Changes the agent that was asked, or is coordinated by it. */
export const LOCAL_WRITE: Placement = { kind: "action", at: "agent", isWrite: true, gateway: UNREACHABLE };

/** The `load` of an action that uses the agent's own services or checks. */
export const loadLocal = ({ local }: Agent): Promise<void> | null => local.load();

/** A list, and whether rows were left out because the token may not see them. */
export interface Listing<T> {
  readonly rows: readonly T[];
  readonly isFiltered?: boolean;
}

/** Builds an action's `visible`, which removes the rows of its listing that the token may not see. */
export function visibleRows<L extends Listing<unknown>>(
  isVisible: (row: L["rows"][number], rights: Rights) => boolean,
): (listing: L, rights: Rights) => L {
  return (listing, rights) => {
    const rows = keep(listing.rows, (row) => isVisible(row, rights));
    return rows === listing.rows ? listing : { ...listing, rows, isFiltered: true };
  };
}

/** Only checks permissions. It serves the routes whose reply is a constant. */
export const authorize: AgentAction<readonly Need[], void> = {
  ...LOCAL_READ,
  name: "agent.authorize",
  needs: (needs) => needs,
  run: () => {},
};

/** The same as a `Listing`, for rows that are keyed by ID. */
export interface KeyedListing<T> {
  readonly byId: UserMap<T>;
  readonly isFiltered?: boolean;
}

/** Builds the `visible` of an action that returns keyed rows. */
export function visibleById<T>(
  isVisible: (row: T, rights: Rights) => boolean,
): (keyed: KeyedListing<T>, rights: Rights) => KeyedListing<T> {
  return (keyed, rights) => {
    const all = Object.entries(keyed.byId);
    const shown = keep(all, ([, row]) => isVisible(row, rights));
    return shown === all ? keyed : { byId: toUserMap(shown), isFiltered: true };
  };
}
