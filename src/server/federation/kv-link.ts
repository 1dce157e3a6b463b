// Runs the replication of one `kv_replication` rule on the leader.
import { federationIdentify } from "../../endpoint/federation.ts";
import { KVKind } from "../../replicator/kv.ts";
import { newRequest } from "../../rpc/request.ts";
import type { KVReplicated } from "../../state/commands/kv-replication-apply.ts";
import { OperationalError } from "../../types/error.ts";
import type { KVRule } from "../../types/records.ts";
import {
  DatacenterLink,
  type FederationLink,
  type PollingOptions,
  replicationOrigin,
  type StoringHost,
} from "./datacenter-link.ts";

/** Starts the link. */
export function kvLink(
  host: StoringHost,
  rule: KVRule,
  pace: PollingOptions,
  mayOverwrite: () => boolean,
): FederationLink {
  const { datacenter, server } = host;
  const { rests } = pace;
  const kind = new KVKind({ datacenter, rests, mayOverwrite, state: () => server.state }, rule);
  const { From: source, Prefix: prefix, ToPrefix: toPrefix, Mode: mode } = rule;
  /** True once we know that the source's store has a history id. */
  let isNamed = false;
  return new DatacenterLink(host, {
    name: { kind: "kv", source, prefix, toPrefix, mode },
    kind,
    ...pace,
    prepare: async (isFailing) => {
      if (isNamed && !isFailing) return;
      await host.remote().command(newRequest(federationIdentify, null, replicationOrigin(host, source)));
      isNamed = true;
    },
    write: async (batch) => {
      const result = await server.write(batch, `replicated from ${source}`);
      if (result === false) throw new OperationalError("conflict", "the link's position changed during the write");
      const { Conflicts: conflicts, ConflictKeys: keys } = result as KVReplicated;
      if (conflicts > 0)
        host.log("warn", "keys were written in two datacenters at once: keeping the newest version of each", {
          source,
          prefix,
          conflicts,
          keys,
        });
    },
    counts: () => {
      const stored = kind.stored;
      return { written: stored?.Written ?? 0, deleted: stored?.Deleted ?? 0, conflicts: stored?.Conflicts ?? 0 };
    },
  });
}
