// The interface shared by the three kinds of LAN pool: gossip-pool.ts, spoke-pool.ts and hub-pool.ts.
import type { MemberView } from "../../gossip/types.ts";
import type { UserMap } from "../../types/records.ts";
import { toUserMap } from "../../util/user-map.ts";
import type { GossipPool } from "./gossip-pool.ts";

/** The pool operations that the agent uses. They are documented on `GossipPool`. */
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

/** The path of LAN gossip calls. Spoke and hub pools receive none. */
export const LAN_PATH = "/gossip/1/lan";

/** Returns the `serf_lan` section of `info` for a pool without gossip. */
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

/** Orders members by name. */
export const byName = (a: MemberView, b: MemberView): number => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0);
