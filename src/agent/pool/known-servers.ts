// Finds the servers among a pool's members.
import type { MemberView } from "../../gossip/types.ts";
import type { Peer } from "../../rpc/wire/peer-calls.ts";
import { isReadReplica, serverTags } from "./member-tags.ts";

/** Returns the live servers of a datacenter. */
export function serversOf(members: readonly MemberView[], datacenter: string): Peer[] {
  return members.flatMap((member) => {
    const server = member.status === "alive" ? serverTags(member) : null;
    if (server === null || server.datacenter !== datacenter) return [];
    const { id, address } = server;
    return [isReadReplica(member.tags) ? { id, address, isReadReplica: true } : { id, address }];
  });
}

/** Returns the gossip addresses of servers that failed or left, since they may come back. */
export function formerServerAddresses(members: readonly MemberView[]): string[] {
  return members
    .filter((member) => member.status !== "alive" && serverTags(member) !== null)
    .map(({ address }) => address);
}

/** Returns the server with this id, or null if it is not a member. */
export function serverWithId(members: readonly MemberView[], id: string): MemberView | null {
  return members.find((member) => member.tags.id === id && serverTags(member) !== null) ?? null;
}
