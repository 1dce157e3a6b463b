// An invited Worker accepts one cluster for each datacenter. The invitation's key cannot tell them apart, because every
// snapshot holds it. So the Worker remembers the first that connects, and asks that one about every unknown server.
// This guards against mistakes. Whoever has a snapshot has a management token anyway.
import { sameData } from "../../state/deep-equal.ts";
import type { RefusedCluster } from "../../types/broken-link.ts";

const SERVERS_MAX = 64;
/** A refused server tries again every minute, and each note is a written row. */
const NOTE_MS = 5 * 60_000;
const REPORTED_MS = 2 * NOTE_MS;

/** What a server says of itself. */
export interface Applicant {
  readonly datacenter: string;
  readonly id: string;
  readonly node: string;
  readonly cluster: string;
  /** When `init -rebuild` made it to replace the original, in epoch milliseconds. Otherwise 0. */
  readonly rebuiltMs: number;
}

interface Cluster extends Pick<Applicant, "datacenter" | "cluster"> {
  readonly servers: readonly string[];
  /** Only a later rebuild can replace it. */
  readonly rebuiltMs: number;
}

/** What outlasts the Worker's sleep. */
export interface KeptClusters {
  readonly accepted: readonly Cluster[];
  readonly refused: RefusedCluster | null;
}

/** What the Worker provides. It asks only servers that were accepted, and gives null if none answers. */
export interface ClustersHost {
  isPrimary(datacenter: string): boolean;
  serversOf(datacenter: string): Promise<readonly string[] | null>;
  datacentersKnownTo(datacenter: string): Promise<readonly string[] | null>;
  keep(kept: KeptClusters): void;
  wall(): number;
}

/** `replaces`: it is accepted, and the earlier cluster no longer is. `unconfirmed`: nobody could be asked. */
export type ClusterVerdict = "accepted" | "replaces" | "refused" | "unconfirmed";

/** The clusters that one invitation has let in. */
export class AcceptedClusters {
  readonly #host: ClustersHost;
  #kept: KeptClusters;

  constructor(host: ClustersHost, kept: KeptClusters = { accepted: [], refused: null }) {
    this.#host = host;
    this.#kept = kept;
  }

  /** A second cluster that has tried to connect lately. */
  get refused(): RefusedCluster | null {
    const { refused } = this.#kept;
    return refused !== null && this.#host.wall() - refused.AtMs < REPORTED_MS ? refused : null;
  }

  async judge(applicant: Applicant): Promise<ClusterVerdict> {
    const { datacenter, id, cluster, rebuiltMs } = applicant;
    const known = this.#of(datacenter);
    if (known === undefined) return this.#judgeFirst(applicant);
    // A node ID can outlast its data, so it counts only while a cluster ID is unknown.
    const canCompare = cluster !== "" && known.cluster !== "";
    if (canCompare ? cluster === known.cluster : known.servers.includes(id)) return this.#accept(applicant, known);
    const servers = await this.#host.serversOf(datacenter);
    if (this.#of(datacenter) !== known) return this.judge(applicant);
    if (!canCompare && servers?.includes(id)) return this.#accept(applicant, { ...known, servers });
    if (rebuiltMs > known.rebuiltMs) {
      if (servers === null) {
        this.#accept(applicant);
        return "replaces";
      }
      // The original has outlived this rebuild, which must not take over during a later outage.
      this.#put({ ...known, rebuiltMs });
    }
    return servers === null && !canCompare ? "unconfirmed" : this.#refuse(applicant);
  }

  async #judgeFirst(applicant: Applicant): Promise<ClusterVerdict> {
    const { datacenter } = applicant;
    if (this.#host.isPrimary(datacenter)) return this.#accept(applicant);
    const lists = await Promise.all(this.#kept.accepted.map((each) => this.#host.datacentersKnownTo(each.datacenter)));
    if (this.#of(datacenter) !== undefined) return this.judge(applicant);
    if (lists.some((names) => names?.includes(datacenter))) return this.#accept(applicant);
    return lists.every((names) => names === null) ? "unconfirmed" : this.#refuse(applicant);
  }

  #of(datacenter: string): Cluster | undefined {
    return this.#kept.accepted.find((each) => each.datacenter === datacenter);
  }

  #accept({ datacenter, id, cluster, rebuiltMs }: Applicant, known?: Cluster): ClusterVerdict {
    this.#put({
      datacenter,
      cluster: cluster || (known?.cluster ?? ""),
      servers: [...new Set([...(known?.servers ?? []), id])].slice(-SERVERS_MAX),
      rebuiltMs: Math.max(rebuiltMs, known?.rebuiltMs ?? 0),
    });
    // The server that was asked may not have heard of this one yet.
    if (this.#kept.refused?.ID === id) this.#keep({ refused: null });
    return "accepted";
  }

  #refuse({ datacenter, id, node }: Applicant): ClusterVerdict {
    const AtMs = this.#host.wall();
    if (AtMs - (this.#kept.refused?.AtMs ?? -Infinity) >= NOTE_MS)
      this.#keep({ refused: { Datacenter: datacenter, Node: node, ID: id, AtMs } });
    return "refused";
  }

  #put(cluster: Cluster): void {
    const before = this.#of(cluster.datacenter);
    if (!sameData(before ?? null, cluster))
      this.#keep({ accepted: [...this.#kept.accepted.filter((each) => each !== before), cluster] });
  }

  #keep(changed: Partial<KeptClusters>): void {
    this.#kept = { ...this.#kept, ...changed };
    this.#host.keep(this.#kept);
  }
}
