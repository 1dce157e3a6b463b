// The cluster id stops two clusters with the same datacenter name from merging. It is the id of one of the servers that
// formed the Raft group, stored in the data directory and advertised in a tag. A server without one adopts its group's
// id. A group without one gets it from its leader.
import type { Configuration } from "../../raft/types.ts";
import type { Blobs } from "../../platform.ts";
import { text, utf8 } from "../../util/bytes.ts";

/** The member tag that carries the cluster id. */
export const CLUSTER_TAG = "cluster";

/** The blob that stores the id. An agent without this blob has never been in a datacenter. */
export const CLUSTER_ID_BLOB = "cluster-id";

/** Dependencies of `ClusterId`. */
export interface ClusterIdOptions {
  readonly blobs: Blobs;
  /** Called when the id is set or changed. */
  changed(): void;
  /** Called if the id cannot be persisted. */
  failed(error: unknown): void;
}

/** The id of this agent's cluster. */
export class ClusterId {
  readonly #options: ClusterIdOptions;
  #value = "";

  constructor(options: ClusterIdOptions) {
    this.#options = options;
  }

  /** "" if unknown. */
  get value(): string {
    return this.#value;
  }

  /** Loads the stored id. */
  async load(): Promise<void> {
    const kept = await this.#options.blobs.read(CLUSTER_ID_BLOB);
    if (kept !== null) this.#value = text(kept).trim();
  }

  /** Called on the leader. A group without an id takes its smallest server id. */
  leading({ servers }: Configuration): void {
    // A witness's id never becomes the cluster id.
    const [first] = servers.flatMap(({ id, witness }) => (witness === true ? [] : [id])).sort();
    if (this.#value === "" && first !== undefined) this.take(first);
  }

  /** Adopts the id reported by another server in the group. On a conflict, the smaller id wins. */
  heard(value: string): void {
    if (value !== "" && (this.#value === "" || value < this.#value)) this.take(value);
  }

  /** Sets and persists the id; "" clears it. */
  take(value: string): void {
    this.#value = value;
    this.#options.blobs.write(CLUSTER_ID_BLOB, utf8(value)).catch((error: unknown) => this.#options.failed(error));
    this.#options.changed();
  }
}
