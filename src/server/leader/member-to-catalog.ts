// Pure functions that compare a member of the LAN pool with the store, and return a command if the catalog must change.
// Only this file turns a gossip member into a catalog node (Consul: leader reconciliation, `serfHealth`).
import type { CatalogRegister } from "../../state/commands/catalog.ts";
import type { Command } from "../../state/command.ts";
import { sameData } from "../../state/deep-equal.ts";
import type { StateStore } from "../../state/store.ts";
import type { UserMap } from "../../types/records.ts";
import { URL_NODE } from "../../types/url-node.ts";

/** A member as the pool sees it. */
export interface PoolMember {
  name: string;
  /** The node's UUID. */
  id: string;
  address: string;
  datacenter: string;
  status: "alive" | "leaving" | "left" | "failed";
  /** What a server registers as service `consul`; null for a client. */
  server: { port: number; meta: UserMap } | null;
}

/** A catalog node that was registered from the pool. */
export interface PoolNode {
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly isPassing: boolean;
}

export const SERF_HEALTH = "serfHealth";
const CONSUL_SERVICE = "consul";
const ALIVE_OUTPUT = "Agent alive and reachable";
const FAILED_OUTPUT = "Agent not live or unreachable";

/**
 * Returns the command that updates the catalog to match `member`, or null if it already matches. An agent that returns
 * with the same name but a new id (a new data directory) needs two commands. The first marks the old node as failed,
 * which ends its sessions and frees the name. A server that returns as a client agent needs one more.
 */
export function reconcileMember(member: PoolMember, state: StateStore): Command | null {
  const node = state.nodeNamed(member.name);
  if (member.status === "alive" && node !== null && isAnother(node.ID, member.id)) {
    const health = state.check(member.name, SERF_HEALTH).value;
    if (health !== null && health.Status !== "critical")
      return registration({ ...member, id: node.ID, address: node.Address, server: null }, state, "critical");
  }
  switch (member.status) {
    case "alive":
      if (!isCurrent(member, state)) return registration(member, state, "passing");
      return wasServer(member, state)
        ? { type: "catalog.deregister", node: member.name, serviceId: CONSUL_SERVICE, checkId: "" }
        : null;
    case "failed": {
      // Do not register a failed node again after it was deregistered.
      if (node === null) return null;
      const health = state.check(member.name, SERF_HEALTH).value;
      return health?.Status === "critical" ? null : registration(member, state, "critical");
    }
    case "left":
      return node === null ? null : { type: "catalog.deregister", node: member.name, serviceId: "", checkId: "" };
    case "leaving":
      return null;
  }
}

/**
 * Returns, as failed members, the nodes that came from the pool but are no longer in it. They were reaped while there
 * was no leader, or have not returned since all agents restarted. Manually registered nodes have no `serfHealth` check
 * and are excluded.
 */
export function absentMembers(members: readonly PoolMember[], datacenter: string, state: StateStore): PoolMember[] {
  const names = members.map(({ name }) => name);
  return poolNodes(datacenter, state, names).map(({ name, id, address }) => ({
    name,
    id,
    address,
    datacenter,
    status: "failed",
    server: null,
  }));
}

/** The nodes of a datacenter that were registered from the pool, except those of these names. */
export function poolNodes(datacenter: string, state: StateStore, except: readonly string[] = []): PoolNode[] {
  const names = new Set(except);
  // A store on storage knows how many there are, so it need not read every node to find that there is no other.
  const isThere = (name: string): boolean => state.check(name, SERF_HEALTH).value?.Node === name;
  if (state.held !== null && state.held.counts.members === [...names].filter(isThere).length) return [];
  return state.nodes().value.flatMap(({ Node: name, ID: id, Address: address, Datacenter }) => {
    // The node of URL checks is no member, but whoever may write one URL could give it a check named `serfHealth`.
    const health = names.has(name) || (name === URL_NODE && id === "") ? null : state.check(name, SERF_HEALTH).value;
    return Datacenter !== datacenter || health === null
      ? []
      : [{ name, id, address, isPassing: health.Status === "passing" }];
  });
}

const isAnother = (id: string, other: string): boolean => id !== "" && id !== other;

/** True for a client agent that still has a server's entry. A service of that name that a user registered stays. */
const wasServer = ({ name, server }: PoolMember, state: StateStore): boolean =>
  server === null && state.instance(name, CONSUL_SERVICE)?.Meta?.["raft_version"] !== undefined;

function isCurrent(member: PoolMember, state: StateStore): boolean {
  const node = state.nodeNamed(member.name);
  if (node === null || node.Address !== member.address || node.ID !== member.id) return false;
  if (node.Datacenter !== member.datacenter) return false;
  const health = state.check(member.name, SERF_HEALTH).value;
  if (health === null || health.Status !== "passing" || health.Output !== ALIVE_OUTPUT) return false;
  if (member.server === null) return true;
  const service = state.instance(member.name, CONSUL_SERVICE);
  return (
    service?.ID === CONSUL_SERVICE && service.Port === member.server.port && sameData(service.Meta, member.server.meta)
  );
}

function registration(member: PoolMember, state: StateStore, status: "passing" | "critical"): CatalogRegister {
  const known = state.nodeNamed(member.name);
  return {
    type: "catalog.register",
    node: {
      ID: member.id,
      Node: member.name,
      Address: member.address,
      Datacenter: member.datacenter,
      // Preserve these fields, which the agent sets through anti-entropy.
      TaggedAddresses: known?.TaggedAddresses ?? null,
      Meta: known?.Meta ?? null,
    },
    service:
      member.server === null
        ? null
        : {
            Node: member.name,
            Kind: "",
            ID: CONSUL_SERVICE,
            Service: CONSUL_SERVICE,
            Tags: [],
            Address: "",
            TaggedAddresses: null,
            Meta: member.server.meta,
            Port: member.server.port,
            Ports: null,
            SocketPath: "",
            Weights: { Passing: 1, Warning: 1 },
            EnableTagOverride: false,
            Proxy: Object.create(null) as UserMap<unknown>,
            Connect: Object.create(null) as UserMap<unknown>,
            Locality: null,
            PeerName: "",
          },
    checks: [
      {
        Node: member.name,
        CheckID: SERF_HEALTH,
        Name: "Serf Health Status",
        Status: status,
        Notes: "",
        Output: status === "passing" ? ALIVE_OUTPUT : FAILED_OUTPUT,
        ServiceID: "",
        ServiceName: "",
        ServiceTags: [],
        Type: "",
        Interval: "",
        Timeout: "",
        ExposedPort: 0,
        Definition: Object.create(null) as UserMap<unknown>,
      },
    ],
    skipNodeUpdate: false,
  };
}
