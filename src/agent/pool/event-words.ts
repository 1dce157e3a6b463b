// How the pools log what happens to a member.
import type { MemberEventKind } from "../../gossip/types.ts";

/** Serf's names for member events, used in the log. */
export const EVENT_WORDS: Record<MemberEventKind, string> = {
  join: "EventMemberJoin",
  leave: "EventMemberLeave",
  failed: "EventMemberFailed",
  update: "EventMemberUpdate",
  reap: "EventMemberReap",
};
