// A `-dev` server without addresses to join starts a cluster of its own at once. One with `retry_join` must not, since
// two clusters never merge. It stays empty at first, so that an existing cluster can add it, and starts its own only if
// it finds none. That is the permission "search" of forming-machine.ts.
import type { AgentConfig } from "../../config/config-types.ts";
import type { MemberView } from "../../gossip/types.ts";
import type { Configuration } from "../../raft/types.ts";
import { CLUSTER_TAG } from "../pool/cluster-id.ts";
import { serverAddress } from "../pool/member-address.ts";

/** Reports whether this is a `-dev` server that looks for a group before it bootstraps one. */
export function looksForGroup({ dev, bootstrap, retryJoin }: AgentConfig): boolean {
  return dev && !bootstrap && retryJoin.addresses.length > 0;
}

/** The first configuration of a group that consists of this server. */
export function groupOfOne(config: AgentConfig): Configuration {
  return { servers: [{ id: config.nodeId, address: serverAddress(config), voter: true }] };
}

/**
 * The name of a live member for which a searching server must wait, or null. A new cluster would take over such a
 * member, or compete with it. There are three kinds:
 *
 * - one that has a cluster, even if it is a client agent whose servers are down;
 * - a server that expects others;
 * - another searching server with a smaller id, so that only one of several starts a cluster.
 */
export function memberToWaitFor(members: readonly MemberView[], ownId: string): string | null {
  const goesFirst = ({ status, tags }: MemberView): boolean => {
    const { id = "", bootstrap, expect = "0", [CLUSTER_TAG]: cluster = "" } = tags;
    if (status !== "alive" || id === ownId) return false;
    return cluster !== "" || Number(expect) > 1 || (bootstrap === "1" && id < ownId);
  };
  return members.find(goesFirst)?.name ?? null;
}
