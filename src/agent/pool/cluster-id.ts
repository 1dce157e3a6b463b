// The file that holds an agent's cluster ID, which stops two clusters with the same datacenter name from merging.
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

  /** Sets and persists the id; "" clears it. */
  take(value: string): void {
    this.#value = value;
    this.#options.blobs.write(CLUSTER_ID_BLOB, utf8(value)).catch((error: unknown) => this.#options.failed(error));
    this.#options.changed();
  }
}
