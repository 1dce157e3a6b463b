// /v1/operator/replication and /v1/operator/primary, which Consul does not have. The first is modelled on
// /v1/acl/replication: https://developer.hashicorp.com/consul/api-docs/acl#check-acl-replication.
import { newestPrimary, type PrimaryPlan, type PlannedDatacenter } from "../../agent/actions/primary-move.ts";
import {
  primaryFollow,
  primaryFollowPreview,
  primaryMove,
  primaryPlan,
  primarySurvey,
} from "../../agent/actions/primary.ts";
import type { FederationStatus, LinkStatus } from "../../endpoint/federation-view.ts";
import { federationStatus } from "../../endpoint/federation.ts";
import { OperationalError } from "../../types/error.ts";
import type { Context } from "../handler-context.ts";
import type { Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

export const federationRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/operator/replication",
    params: [],
    summary: "Reports the status of replication from other datacenters; not in Consul",
    handle: async (c) => c.reply(replicationShape(await c.command(federationStatus, null))),
  },
  {
    method: "GET",
    path: "/v1/operator/primary",
    params: ["to"],
    summary: "Reports the primary datacenter, or previews a move with ?to; not in Consul",
    handle: getPrimary,
  },
  {
    method: "PUT",
    path: "/v1/operator/primary",
    params: ["to", "force"],
    summary: "Makes another datacenter the primary; not in Consul",
    handle: putPrimary,
  },
  {
    method: "GET",
    path: "/v1/operator/primary/follow",
    params: [],
    summary: "Lists the records that a new secondary would lose to its primary; not in Consul",
    handle: async (c) => c.reply(await c.act(primaryFollowPreview, null)),
  },
  {
    method: "PUT",
    path: "/v1/operator/primary/follow",
    params: ["digest"],
    summary: "Accepts the loss of the records that were listed with this ?digest; not in Consul",
    handle: async (c) => c.reply(await c.act(primaryFollow, c.query.get("digest") ?? "")),
  },
];

async function getPrimary(c: Context): Promise<Reply> {
  const to = c.query.get("to") ?? "";
  if (to !== "") return c.reply(planShape(await c.act(primaryPlan, to)));
  const seen = await c.act(primarySurvey, null);
  const primary = newestPrimary(seen);
  return c.reply({
    PrimaryDatacenter: primary.Datacenter,
    PrimaryEpoch: primary.Epoch,
    Datacenters: seen.map(seenShape),
  });
}

async function putPrimary(c: Context): Promise<Reply> {
  const to = c.query.get("to") ?? "";
  if (to === "")
    throw new OperationalError("invalid-request", "Must specify ?to, the name of the new primary datacenter");
  const { plan, epoch, isTaken } = await c.act(primaryMove, { to, force: c.query.has("force") });
  return c.reply({ ...planShape(plan), PrimaryEpoch: epoch, TakenOver: isTaken });
}

const planShape = ({
  to,
  primary,
  seen,
  behind,
  refusals,
  warnings,
  impossible,
}: PrimaryPlan): Record<string, unknown> => ({
  From: primary.Datacenter,
  To: to,
  PrimaryEpoch: primary.Epoch,
  Behind: behind,
  Datacenters: seen.map(seenShape),
  Refusals: refusals,
  ...(warnings.length > 0 && { Warnings: warnings }),
  Impossible: impossible,
});

const seenShape = ({ name, status, error }: PlannedDatacenter): unknown => ({
  Datacenter: name,
  Reachable: status !== null,
  Error: error,
  PrimaryDatacenter: status?.primary.Datacenter ?? "",
  PrimaryEpoch: status?.primary.Epoch ?? 0,
  ConfiguredPrimary: status?.configured ?? "",
});

const replicationShape = ({ datacenter, primary, configured, known, links }: FederationStatus): unknown => ({
  Datacenter: datacenter,
  PrimaryDatacenter: primary.Datacenter,
  PrimaryEpoch: primary.Epoch,
  ConfiguredPrimary: configured,
  KnownDatacenters: known,
  Links: links.map(linkShape),
});

/** Uses Consul's field names where they exist. */
const linkShape = (link: LinkStatus): unknown => ({
  ReplicationType: link.kind,
  SourceDatacenter: link.source,
  ...(link.kind === "kv" ? { Prefix: link.prefix, ToPrefix: link.toPrefix, Mode: link.mode } : {}),
  Running: link.state !== "failing",
  State: link.state,
  LagMs: link.lagMs,
  ReplicatedIndex: link.index,
  Batches: link.batches,
  ...(link.kind === "kv" ? { Written: link.written, Deleted: link.deleted, Conflicts: link.conflicts } : {}),
  Failures: link.failures,
  LastSuccess: time(link.lastSuccessMs),
  LastError: time(link.lastErrorMs),
  LastErrorMessage: link.lastError,
  NextAttempt: time(link.nextAttemptMs),
});

/** Formats a time. As in Consul, the zero time means never. */
const time = (epochMs: number | null): string =>
  epochMs === null ? "0001-01-01T00:00:00Z" : new Date(epochMs).toISOString();
