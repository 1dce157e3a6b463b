// Puts a broken link to another datacenter in words. `doctor` and alerts share them.
import type { BrokenLink } from "./facts.ts";

const COPIED: Readonly<Record<string, string>> = { acl: "ACLs", "config-entries": "config entries", kv: "keys" };

/** Whether the source answers, but refuses the replication token. */
export const isTokenRefused = ({ Error }: BrokenLink): boolean =>
  /ACL not found|lacks permission|replication token/.test(Error);

/** What fails, and what follows from that. */
export function linkProblem({ Source, Kinds }: BrokenLink): string {
  if (Kinds.length === 0) return `The link to ${Source} fails.`;
  const effect = Kinds.includes("acl") ? ", so tokens that it deletes may still work here" : "";
  return `The replication of ${Kinds.map((kind) => COPIED[kind] ?? kind).join(" and ")} from ${Source} fails${effect}.`;
}

/** What to do about it. */
export const linkRemedy = (link: BrokenLink): string =>
  isTokenRefused(link)
    ? `${link.Source} refuses the replication token. Create another there, and put it in acl.tokens.replication on every server here.`
    : `Run doctor in ${link.Source}, and check the network. For a gateway, check its address and token in remote_datacenters.`;
