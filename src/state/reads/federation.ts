// The store's reads of the federation state, replication links and version stamps.

import type { Federation, KVRule, ReplicationLink } from "../../types/records.ts";
import type { KVVersion } from "../command.ts";
import { hasSeen, versionOf } from "../kv-version-stamp.ts";
import type { Read } from "../read.ts";
import { FEDERATION_TOPIC } from "../tables/federation.ts";
import { LINKS_TOPIC } from "../tables/links.ts";
import { CatalogReads } from "./catalog.ts";

/** The federation reads of `StateStore`. */
export class FederationReads extends CatalogReads {
  /** What this datacenter is among others, null while nobody has said so. */
  federation(): Read<Federation | null> {
    return this.read(this.tables.federation.record, FEDERATION_TOPIC);
  }
  /** True while some keys carry stamps. */
  get stamping(): boolean {
    return this.tables.federation.twoWay.length > 0;
  }
  /** How far a rule's replication has come. */
  link(key: string): Read<ReplicationLink | null> {
    return this.read(this.tables.links.records.get(key) ?? null, LINKS_TOPIC);
  }
  /** True when what is here under a key has taken this version into account, or is it. */
  hasVersion(key: string, version: KVVersion): boolean {
    const local = versionOf(this.tables, key);
    const { Ms, Origin, Seen } = version;
    return local !== null && hasSeen(local, { Ms, Origin, Seen: Seen ?? {} });
  }
  /** The rule by which what is under a key, or under a prefix, is a copy of another datacenter's; null when it is not. */
  copyOf(key: string, isPrefix: boolean = false): KVRule | null {
    const { copies } = this.tables.federation;
    if (copies.length === 0) return null;
    const covers = ({ ToPrefix }: KVRule): boolean =>
      key.startsWith(ToPrefix) || (isPrefix && ToPrefix.startsWith(key));
    return copies.find(covers) ?? null;
  }
  /** The deletions whose stamps are kept, and the earliest time among them. */
  keptDeletions(): { count: number; earliestMs: number } {
    let [count, earliestMs] = [0, Number.POSITIVE_INFINITY];
    this.tables.stamps.records.visitAbove(null, null, 0, ({ Ms }) => {
      count++;
      earliestMs = Math.min(earliestMs, Ms);
    });
    return { count, earliestMs };
  }
}
