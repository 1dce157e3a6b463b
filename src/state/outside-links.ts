// A cluster has links to the outside world, such as its backups or a datacenter that replicates from it. A test cluster
// that is restored from its snapshot must not start to use them. So a link belongs to the cluster that made it, and not
// to its data: a restore neither brings a link nor removes one, and only a rebuild that replaces the original inherits
// them. docs/operating/backup.md lists every link, with the way to turn it on.
//
// Backups, alerts, gateways and replication rules follow a server's configuration, checks are run by the agent that
// registered them, and `StateStore.lasting` keeps the cluster's own records of backups, alerts and a migration. URLs
// are an exception: any restore takes them over, since a check only reads. That leaves the replication tokens, which
// this file covers.
import type { OutsideLink } from "../types/restore-access.ts";
import type { TokenPurpose } from "./tables/token-purposes.ts";

const LISTED_MAX = 64;

/** Another datacenter follows this cluster with that token, so it must outlast a restore. */
export const carriesLink = ({ Purpose }: TokenPurpose): boolean => Purpose === "replication";

/** Servers connect to a Worker as soon as their store has that token, so a copy must not get it. */
export const opensLink = ({ WorkerAddress }: TokenPurpose): boolean => WorkerAddress !== "";

/** The links of these tokens, except those to the datacenters in `known`. */
export function outsideLinksOf(purposes: readonly TokenPurpose[], known: readonly string[]): OutsideLink[] {
  const links = new Map<string, OutsideLink>();
  // A secondary has a copy of its own token. The tokens of its machines tell its name.
  const own = new Set(purposes.filter(({ Purpose }) => Purpose === "agent").map(({ Datacenter }) => Datacenter));
  for (const row of purposes.filter(carriesLink)) {
    const { Datacenter: Name, WorkerAddress: Address } = row;
    if (!known.includes(Name) && !own.has(Name))
      links.set(Name, { Kind: opensLink(row) ? "worker" : "datacenter", Name, Address });
  }
  return [...links.values()].slice(0, LISTED_MAX);
}
