// What an agent asks of the pool of its datacenter, whichever way it is in it: by gossip (`gossip-pool.ts`), as a leaf of an anchor
// (`leaf-pool.ts`), or as such an anchor (`anchor-pool.ts`).
import type { MemberView } from "../../gossip/types.ts";
import type { UserMap } from "../../types/records.ts";
import { toUserMap } from "../../util/user-map.ts";
import type { GossipPool } from "./gossip-pool.ts";

/** The pool as the agent uses it; each member is described there. */
export type LanPool = Pick<
  GossipPool,
  | "path"
  | "start"
  | "loopDelay"
  | "join"
  | "forceLeave"
  | "fire"
  | "setTags"
  | "leave"
  | "stop"
  | "self"
  | "members"
  | "coordinate"
  | "statistics"
>;

/** The path of calls between members that gossip; to others nobody makes any. */
export const LAN_PATH = "/gossip/1/lan";

/** The section `serf_lan` of `info` of who does not gossip. */
export function poolStatistics(members: readonly MemberView[], eventTime: number): UserMap {
  const count = (status: string): number => members.filter((member) => member.status === status).length;
  const rows = {
    encrypted: false,
    event_time: eventTime,
    failed: count("failed"),
    left: count("left"),
    members: members.length,
  };
  return toUserMap(Object.entries(rows).map(([key, value]) => [key, String(value)] as const));
}

/** Members as they are listed. */
export const byName = (a: MemberView, b: MemberView): number => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0);
