// Puts an agent's unprotected ports into words, for the warning at the start and for `doctor`.

/** The addresses beyond loopback on which an agent listens without protection. */
export interface Exposure {
  /** HTTP and HTTPS, unless ACLs deny by default. */
  readonly API: readonly string[];
  /** The server port and gossip, unless callers need the gossip key or a certificate. */
  readonly Agents: readonly string[];
}

/** Says what is open, and which settings close it in a datacenter that runs already. Null if nothing is open. */
export function describeExposure({ API, Agents }: Exposure): { problem: string; settings: string } | null {
  const open = [
    {
      hosts: API,
      problem: `The API listens on ${API.join(", ")}, and ACLs do not deny by default: whoever reaches it can read and change data.`,
      settings: 'acl { enabled = true, default_policy = "deny" }',
    },
    {
      hosts: Agents,
      problem: `The ports for other agents listen on ${Agents.join(", ")}, and require neither a gossip key nor a certificate: whoever reaches them can act as a server.`,
      settings: "encrypt (with encrypt_verify_incoming left on), or TLS with verify_incoming and verify_gossip",
    },
  ].filter(({ hosts }) => hosts.length > 0);
  if (open.length === 0) return null;
  return {
    problem: open.map(({ problem }) => problem).join(" "),
    settings: open.map(({ settings }) => settings).join(", and "),
  };
}
