// Describes a failing link to another datacenter, and its remedy. `doctor` and alerts share these texts. The link's
// "source" is the datacenter that this one replicates from.
import { LACKS_RIGHT, means } from "../types/error-phrases.ts";
import { FOLLOW_COMMAND } from "../types/join-preview.ts";
import { type BrokenLink, OWN_KEYS_REMEDY } from "../types/broken-link.ts";

const COPIED: Readonly<Record<string, string>> = { acl: "ACLs", "config-entries": "config entries", kv: "keys" };

/** Whether the source answers, but refuses the replication token. */
export const isTokenRefused = ({ Code, Error }: BrokenLink): boolean =>
  means(Code, Error, "token-unknown", "data-hidden", ...LACKS_RIGHT);

/** What fails, and what follows from that. */
export function linkProblem({ Source, Kinds }: BrokenLink): string {
  if (Kinds.length === 0) return `The link to ${Source} fails.`;
  const effect = Kinds.includes("acl") ? ", so tokens that it deletes may still work here" : "";
  return `The replication of ${Kinds.map((kind) => COPIED[kind] ?? kind).join(" and ")} from ${Source} fails${effect}.`;
}

/** Whether replication waits until an operator accepts that it will discard records of this datacenter. */
export const awaitsOperator = ({ Code, Error }: BrokenLink): boolean => means(Code, Error, "awaits-follow");

/** What to do about it. */
export function linkRemedy(link: BrokenLink): string {
  if (awaitsOperator(link)) return `Run "${FOLLOW_COMMAND}" here. It shows what would be lost, and saves a copy.`;
  if (means(link.Code, link.Error, "own-keys")) return `${OWN_KEYS_REMEDY}.`;
  return isTokenRefused(link)
    ? `${link.Source} refuses the replication token. Create another there, and put it in acl.tokens.replication on every server here.`
    : `Run doctor on a server here and in ${link.Source}, and check the network. If remote_datacenters lists it, check its address and token there.`;
}
