// The alert about the links to other datacenters.
import { awaitsOperator, isTokenRefused, linkProblem, linkRemedy } from "../../../doctor/link-words.ts";
import type { LinkStatus } from "../../../endpoint/federation-view.ts";
import { brokenLinks } from "../../../server/federation/broken-links.ts";
import { REST_MS } from "../../../server/federation/primary-and-replicators.ts";
import type { BrokenLink } from "../../../types/broken-link.ts";
import type { OwnTrouble, SharedCause } from "../logic/finding.ts";

/** The ways in which a link can be broken. Each has its own effect or remedy, and so counts as a cause of its own. */
const CAUSES: readonly (readonly [kind: string, applies: (link: BrokenLink) => boolean])[] = [
  ["link", () => true],
  ["link-acls", ({ Kinds }) => Kinds.includes("acl")],
  ["link-token", (link) => isTokenRefused(link) && !awaitsOperator(link)],
  ["link-follow", awaitsOperator],
];

/**
 * True if the link is known to work. Not having failed is not enough: after an election or a sleep, it may not have
 * tried yet.
 */
const isWell = ({ state, lastSuccessMs, lagMs }: LinkStatus): boolean =>
  state !== "failing" && (lastSuccessMs !== null || (lagMs ?? Infinity) < REST_MS);

const textOf = (link: BrokenLink): string => `${linkProblem(link)} ${linkRemedy(link)}`;

/** Null if the leader cannot tell yet. */
export function linkTrouble(links: readonly LinkStatus[], wallMs: number): OwnTrouble | null {
  const broken = brokenLinks(links, wallMs);
  if (broken.length === 0 && !links.every(isWell)) return null;
  const undecided = links.filter((link) => !isWell(link) && !brokenLinks([link], wallMs)[0]?.Error);
  const causes: SharedCause[] = [];
  for (const name of new Set(links.map(({ source }) => source))) {
    const link = broken.find(({ Source }) => Source === name);
    for (const [kind, applies] of CAUSES)
      if (link !== undefined && applies(link)) causes.push({ kind, name, text: textOf(link) });
      else if (undecided.some(({ source }) => source === name)) causes.push({ kind, name, text: "", isUnknown: true });
  }
  return { text: broken.map(textOf).join(" "), causes };
}
