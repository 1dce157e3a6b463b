// The cluster id stops two clusters with the same datacenter name from merging. It is random, stored in the data
// directory and advertised in a tag. A server without one adopts its group's id. A group without one gets it from its
// leader.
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

  /** Loads the stored id. Returns false if none was ever stored, or if the operator has deleted it. */
  async load(): Promise<boolean> {
    const kept = await this.#options.blobs.read(CLUSTER_ID_BLOB);
    if (kept !== null) this.#value = text(kept).trim();
    return kept !== null;
  }

  /**
   * Called on the leader. Whichever server leads first must choose the same id: the one on which the founders agreed.
   * Founders up to 0.6.0, and those that a program gives their configuration, take their smallest server id.
   */
  leading({ servers }: Configuration, agreed: string): void {
    // A witness's id never becomes the cluster id.
    const [first] = servers.flatMap(({ id, witness }) => (witness === true ? [] : [id])).sort();
    if (this.#value === "" && first !== undefined) this.take(agreed || first);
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
