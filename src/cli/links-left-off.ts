// Restored data may name things outside the cluster: a Worker, another datacenter, a backup archive or client agents.
// The restored copy connects to none of them. This tells the operator so, and how to turn each connection on.
import type { OutsideLink } from "../types/restore-access.ts";
import { printableLine } from "./escape-control-characters.ts";

const LINES: Readonly<Record<OutsideLink["Kind"], (link: OutsideLink) => string>> = {
  worker: ({ Name, Address }) =>
    `the Worker ${Name} at ${Address}. To take it over, invite it again with "proconsul invite create -worker".`,
  datacenter: ({ Name }) => `the datacenter ${Name}. Nothing is replicated or forwarded until you link the two.`,
  backup: ({ Address }) => `the backup archive ${Address}. To back this copy up, give it a backup block of its own.`,
  agents: () => "the client agents in the catalog. Their services keep the last status that they had.",
};

/** The lines that list these connections for the operator. Empty if the restored data names none. */
export function linksLeftOff(links: readonly OutsideLink[]): string[] {
  // A newer server may know further kinds.
  const lines = links.map((link) => `  ${printableLine(LINES[link.Kind]?.(link) ?? `${link.Kind} ${link.Name}`)}`);
  return lines.length === 0 ? [] : ["Restored data brings no links, so this cluster does not connect to:", ...lines];
}
