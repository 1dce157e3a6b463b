// Runs ACL replication on the leader of a secondary: continuously, and once more before it takes over as the primary.
import { type AclBatch, AclKind } from "../../replicator/acl.ts";
import type { Primary } from "../../types/records.ts";
import { askSource, type LinkOptions, type StoringHost } from "./datacenter-link.ts";

/** The options of the link that follows a primary. */
export function aclLinkOptions(
  { server }: StoringHost,
  { Datacenter: source, Epoch: epoch }: Primary,
  withTokens: boolean,
): Pick<LinkOptions<AclBatch>, "name" | "write"> & { kind: AclKind } {
  return {
    name: { kind: "acl", source, prefix: "", toPrefix: "", mode: "" },
    kind: new AclKind(server, source, withTokens),
    write: async ({ changes }) =>
      void (await server.write({ type: "acl.replicate", epoch, changes }, "replicated from the primary")),
  };
}

/**
 * Copies the final ACL records of a primary that has stepped down. Tokens are copied even if their replication is off.
 */
export async function copyAcls(host: StoringHost, from: Primary): Promise<void> {
  const { kind, write } = aclLinkOptions(host, from, true);
  for (let next = "ask"; next === "ask";) {
    const answer = await askSource(host, kind.question(), { consistency: "consistent", index: 0, waitMs: 0 });
    do {
      const plan = kind.plan(answer);
      if (plan.batch !== null) await write(plan.batch);
      next = plan.next;
    } while (next === "plan");
  }
}
