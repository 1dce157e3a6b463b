// Actions that describe datacenters. They are public, as in Consul.
import { noToken } from "../../endpoint/endpoint.ts";
import { raftConfiguration } from "../../endpoint/operator.ts";
import { newRequest, READ_STALE } from "../../rpc/request.ts";
import { andThen } from "../../util/and-then.ts";
import type { WanCoordinates } from "../wan/wan.ts";
import { type AgentAction, LOCAL_READ } from "./action.ts";

/** The datacenters that a server knows. */
export interface DatacenterList {
  /** The server's own datacenter, then the others, nearest first. */
  readonly names: readonly string[];
  readonly coordinates: readonly WanCoordinates[];
}

/** The addresses of a Raft group, as `ip:port`. The leader's is empty while none is known. */
export interface GroupStatus {
  readonly leader: string;
  readonly voters: readonly string[];
}

/** Lists the known datacenters. */
export const datacenterList: AgentAction<null, DatacenterList> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "datacenter.list",
  gateway: { route: null, values: null },
  needs: noToken,
  run: (agent) => ({ names: agent.datacenters(), coordinates: agent.wan?.coordinates() ?? [] }),
};

/** The leader and the voters of a datacenter, as any of its servers knows them. */
export const groupStatus: AgentAction<null, GroupStatus> = {
  ...LOCAL_READ,
  name: "datacenter.status",
  needs: noToken,
  run({ route }, _args, { datacenter }) {
    const request = newRequest(raftConfiguration, "addresses" as const, { token: "", datacenter }, READ_STALE);
    return andThen(route.command(request), ({ Servers }) => ({
      leader: Servers.find(({ Leader }) => Leader)?.Address ?? "",
      voters: Servers.filter(({ Voter }) => Voter).map(({ Address }) => Address),
    }));
  },
};
