// The servers among the members of a pool: whom to call, and whom to look for.
import type { MemberView } from "../../gossip/types.ts";
import type { Peer } from "../../rpc/peer-door.ts";
import type { Member } from "../../server/leader/reconcile.ts";
import { catalogMember, serverTags } from "./member-tags.ts";

/** The servers of a datacenter that can be called. */
export function serversOf(members: readonly MemberView[], datacenter: string): Peer[] {
  return members.flatMap((member) => {
    const server = member.status === "alive" ? serverTags(member) : null;
    return server === null || server.datacenter !== datacenter ? [] : [{ id: server.id, address: server.address }];
  });
}

/** Where servers that are gone took the pool's calls: they have failed, or have left and may be back. */
export function serversOfBefore(members: readonly MemberView[]): string[] {
  return members
    .filter((member) => member.status !== "alive" && serverTags(member) !== null)
    .map(({ address }) => address);
}

/** The server with this id, as the catalog is to have it; null when none of the members is. */
export function serverWithId(members: readonly MemberView[], id: string): Member | null {
  const found = members.find((member) => member.tags.id === id && serverTags(member) !== null);
  return found === undefined ? null : catalogMember(found);
}
