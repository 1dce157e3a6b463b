// Tells other features which Workers are invited, and how this server reaches them. Client agents load this file too,
// so it imports none of a tunnel's code.
import { opensLink } from "../../state/outside-links.ts";
import type { StateStore } from "../../state/store.ts";
import type { Tunnel } from "./tunnel.ts";

/** The store has one replication token for each invitation of a Worker. Returns those, with the oldest first. */
export const workerTokens = (state: StateStore): ReturnType<StateStore["purposedTokens"]> =>
  state
    .purposedTokens()
    .filter(opensLink)
    .sort((a, b) => a.token.CreateTime - b.token.CreateTime);

/** For each server from `init`: a function that returns its tunnels, by the name of the Worker's datacenter. */
export const tunnelsInUse: WeakMap<object, () => ReadonlyMap<string, Tunnel>> = new WeakMap();
