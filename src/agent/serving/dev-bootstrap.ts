// A `-dev` server that is told to join others stays empty at first, so that their group can add it. Two groups never
// merge. If it finds none, it bootstraps its own, as `-dev` does without addresses.
import type { AgentConfig } from "../../config/config-types.ts";
import type { MemberView } from "../../gossip/types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Configuration } from "../../raft/types.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { Server } from "../../server/server.ts";
import { CLUSTER_TAG } from "../pool/cluster-id.ts";
import { serverAddress } from "../pool/member-address.ts";

/** Long enough for a second attempt to join, and shorter than a request waits for a leader by default. */
const SEARCH_MS = 5000;

const WAITS = "this -dev server waits for the cluster of another member. With -bootstrap, it would start its own";

/** Reports whether this is a `-dev` server that looks for a group before it bootstraps one. */
export function looksForGroup({ dev, bootstrap, retryJoin }: AgentConfig): boolean {
  return dev && !bootstrap && retryJoin.addresses.length > 0;
}

/** The first configuration of a group that consists of this server. */
export function groupOfOne(config: AgentConfig): Configuration {
  return { servers: [{ id: config.nodeId, address: serverAddress(config), voter: true }] };
}

/** The dependencies of `devBootstrap`. */
export interface DevBootstrapOptions extends Pick<ServerOptions, "log"> {
  readonly config: AgentConfig;
  readonly timers: Timers;
  readonly server: Server;
  /** The members of the LAN pool. */
  members(): readonly MemberView[];
  /** Once it has promised, other servers may have counted this one towards `bootstrap_expect`. */
  readonly forming: { readonly hasPromised: boolean; bootstrapAlone(): void };
}

/**
 * Bootstraps a group if the search finds none. Of several servers that search together, the smallest id does. It also
 * waits beside a client agent whose servers are down, or a server that expects peers, since a new group would take them
 * over.
 */
export function devBootstrap({ config, timers, server, members, forming, log }: DevBootstrapOptions): ServerPart {
  let timer: Timer | null = null;
  let hasExplained = false;
  const goesFirst = ({ status, tags }: MemberView): boolean => {
    const { id = "", bootstrap, expect = "0", [CLUSTER_TAG]: cluster = "" } = tags;
    if (status !== "alive" || id === config.nodeId) return false;
    return cluster !== "" || Number(expect) > 1 || (bootstrap === "1" && id < config.nodeId);
  };
  const wait = (): void => void (timer = timers.after(SEARCH_MS, decide));
  const decide = (): void => {
    if (server.hasRaftState) return;
    if (forming.hasPromised) return wait();
    const member = members().find(goesFirst)?.name;
    if (member !== undefined) {
      if (!hasExplained) log("info", WAITS, { member });
      hasExplained = true;
      return wait();
    }
    log("warn", "found no cluster to join, so this -dev server starts its own");
    forming.bootstrapAlone();
  };
  return {
    started() {
      if (server.hasRaftState) return;
      log("info", "this -dev server looks for a cluster at the addresses of retry_join");
      wait();
    },
    stop: () => timers.cancel(timer),
  };
}
