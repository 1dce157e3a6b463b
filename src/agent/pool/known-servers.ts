// Finds the servers among a pool's members.
import type { MemberView } from "../../gossip/types.ts";
import type { Peer } from "../../rpc/peer-door.ts";
import type { Member } from "../../server/leader/reconcile.ts";
import { catalogMember, serverTags } from "./member-tags.ts";

/** Returns the live servers of a datacenter. */
export function serversOf(members: readonly MemberView[], datacenter: string): Peer[] {
  return members.flatMap((member) => {
    const server = member.status === "alive" ? serverTags(member) : null;
    return server === null || server.datacenter !== datacenter ? [] : [{ id: server.id, address: server.address }];
  });
}

/** Returns the gossip addresses of servers that failed or left, since they may come back. */
export function serversOfBefore(members: readonly MemberView[]): string[] {
  return members
    .filter((member) => member.status !== "alive" && serverTags(member) !== null)
    .map(({ address }) => address);
}

/** Returns the server with this id in its catalog form, or null if it is not a member. */
export function serverWithId(members: readonly MemberView[], id: string): Member | null {
  const found = members.find((member) => member.tags.id === id && serverTags(member) !== null);
  return found === undefined ? null : catalogMember(found);
}
