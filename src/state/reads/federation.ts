// The store's reads of the federation state, replication links and version stamps.

import type { Federation, KVRule, ReplicationLink } from "../../types/records.ts";
import type { KVVersion } from "../commands/kv-replication-apply.ts";
import { hasSeen, isStamped, versionOf } from "../kv-version-stamp.ts";
import type { StoreRead } from "./results.ts";
import { FEDERATION_TOPIC } from "../tables/federation.ts";
import { LINKS_TOPIC } from "../tables/links.ts";
import { CatalogReads } from "./catalog.ts";

/** The federation reads of `StateStore`. */
export class FederationReads extends CatalogReads {
  /** This datacenter's federation state, or null if it was never set. */
  federation(): StoreRead<Federation | null> {
    return this.read(this.tables.federation.record, FEDERATION_TOPIC);
  }
  /** True if config entries were written here, and none has been copied since. */
  get hasOwnEntries(): boolean {
    return this.tables.ownEntries.record !== null;
  }
  /** True if there is a two-way rule, so that writes may need stamps. */
  get stamping(): boolean {
    return this.tables.federation.twoWay.length > 0;
  }
  /** True if a two-way rule covers the key. */
  isTwoWay(key: string): boolean {
    return isStamped(this.tables, key);
  }
  /** The replication progress of a rule. */
  link(key: string): StoreRead<ReplicationLink | null> {
    return this.read(this.tables.links.records.get(key) ?? null, LINKS_TOPIC);
  }
  /** True if the local version of the key is this version or has seen it. */
  hasVersion(key: string, version: KVVersion): boolean {
    const local = versionOf(this.tables, key);
    const { Ms, Origin, Seen } = version;
    return local !== null && hasSeen(local, { Ms, Origin, Seen: Seen ?? {} });
  }
  /** The one-way rule that copies into this key or prefix, or null if there is none. */
  copyOf(key: string, isPrefix: boolean = false): KVRule | null {
    const { copies } = this.tables.federation;
    if (copies.length === 0) return null;
    const covers = ({ ToPrefix }: KVRule): boolean =>
      key.startsWith(ToPrefix) || (isPrefix && ToPrefix.startsWith(key));
    return copies.find(covers) ?? null;
  }
  /** The number of stamps of deleted keys, and the time of the oldest. */
  keptDeletions(): { count: number; earliestMs: number } {
    let count = 0;
    let earliestMs = Number.POSITIVE_INFINITY;
    this.tables.stamps.records.visitAbove(null, null, 0, ({ Ms }) => {
      count++;
      earliestMs = Math.min(earliestMs, Ms);
    });
    return { count, earliestMs };
  }
}
