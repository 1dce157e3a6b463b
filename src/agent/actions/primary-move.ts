// Moves the primary to another datacenter (docs/operating/replication.md). Any agent can make the plan and carry it
// out. The old primary records in its log that it steps down. The new primary sees this, copies the old primary's data
// and takes over. In between there is no primary.
//
// If the old primary is unreachable, the move must be forced. The new primary then has a higher epoch. When the old
// primary learns of that epoch, it steps down and loses the writes that it accepted in the meantime.
import type { TokenSecret } from "../../acl/rights.ts";
import { configEntryList } from "../../endpoint/config-entries.ts";
import type { FederationStatus } from "../../endpoint/federation-view.ts";
import { federationStatus, missingTokens, primaryForcePromote, primaryStepDown } from "../../endpoint/federation.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import { differingEntries } from "../../replicator/config-entries.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import { isNewer } from "../../state/primary.ts";
import { OperationalError } from "../../types/error.ts";
import type { ConfigEntry, Primary } from "../../types/records.ts";
import { datacenterList } from "./datacenters.ts";

/** The status of one datacenter when the plan was made. */
export interface PlannedDatacenter {
  name: string;
  status: FederationStatus | null;
  /** Why it could not be reached. */
  error: string;
}

/** What a move would do. */
export interface PrimaryPlan {
  to: string;
  /** The newest primary record that any datacenter reported. */
  primary: Primary;
  seen: PlannedDatacenter[];
  /** How many configuration entries differ between the primary and the target. Null if that is unknown. */
  behind: number | null;
  /** Reasons to refuse the move, which a forced move overrides. */
  refusals: string[];
  /** Consequences that do not prevent the move. */
  warnings: string[];
  /** Why even a forced move cannot be made, or "". */
  impossible: string;
}

/** The result of a move. */
export interface PrimaryMoved {
  plan: PrimaryPlan;
  epoch: number;
  /** True if the target has taken over. Otherwise there is no primary until the target learns of the move. */
  isTaken: boolean;
}

/** The agent that coordinates a move. */
export interface PrimaryMoveAgent {
  readonly route: Route;
  readonly timers: Timers;
  readonly platform: Pick<Platform, "now">;
  /** Every request of the move is made with this token. */
  readonly token: TokenSecret;
}

/** How long to wait for the target to take over. */
const TAKEN_MS = 15_000;
const POLL_MS = 100;

/** Asks every known datacenter which one it regards as the primary. */
export async function seenDatacenters({ route, token }: PrimaryMoveAgent): Promise<PlannedDatacenter[]> {
  const { names } = await route.act(newRequest(datacenterList, null, askedBy(token)));
  return Promise.all(
    names.map(async (name) => {
      try {
        return {
          name,
          status: await route.command(newRequest(federationStatus, null, { token, datacenter: name })),
          error: "",
        };
      } catch (error) {
        if (!(error instanceof OperationalError)) throw error;
        return { name, status: null, error: error.message };
      }
    }),
  );
}

/**
 * The newest record of who is the primary, among the datacenters in the same federation (`Family`) as this agent's. Its
 * own datacenter comes first in `seen`.
 */
export function newestPrimary(seen: readonly PlannedDatacenter[]): Primary {
  const own = seen[0]?.status;
  if (own === null || own === undefined) throw new OperationalError("no-leader", seen[0]?.error || "No cluster leader");
  let newest = own.primary;
  for (const { status } of seen)
    if (status !== null && status.primary.Family === newest.Family && isNewer(status.primary, newest))
      newest = status.primary;
  return newest;
}

/** Plans a move, and changes nothing. */
export async function planPrimaryMove(agent: PrimaryMoveAgent, to: string): Promise<PrimaryPlan> {
  const { route } = agent;
  const seen = await seenDatacenters(agent);
  const primary = newestPrimary(seen);
  const plan: PrimaryPlan = { to, primary, seen, behind: null, refusals: [], warnings: [], impossible: "" };
  const target = seen.find(({ name }) => name === to);
  const source = seen.find(({ name }) => name === primary.Datacenter);
  if (target === undefined) plan.impossible = `no datacenter '${to}' is known here`;
  else if (target.status === null) plan.impossible = `${to} cannot be reached, so it cannot take over: ${target.error}`;
  else if (target.status.primary.Datacenter === to)
    plan.impossible =
      primary.Datacenter === to ? `${to} is the primary` : `${to} follows no other datacenter: it is its own primary`;
  else if (seen.some(({ status }) => status?.acl !== undefined && status.primary.Family === primary.Family))
    plan.impossible = missingTokens(target.status);
  if (plan.impossible !== "" || target?.status == null) return plan;
  if (seen.some(({ status }) => status?.workers?.includes(to)))
    plan.warnings.push(
      `${to} is an invited Worker. Its changes reach the machines late, so they may refuse a new token or accept a deleted one. Other invited Workers cannot reach it. Keep the primary on machines`,
    );
  if (primary.Datacenter === to) {
    plan.refusals.push(
      `the primary stepped down in favour of ${to} already, which has not taken over yet: it will take over once it reaches ${target.status.primary.Datacenter}`,
    );
    return plan;
  }
  if (target.status.primary.Datacenter !== primary.Datacenter)
    plan.refusals.push(`${to} still regards ${target.status.primary.Datacenter} as the primary: it is behind`);
  if (source === undefined || source.status === null) {
    const link = target.status.links.find(({ kind }) => kind === "config-entries");
    if (link?.state === "following" && route.topology.datacenter !== to)
      plan.impossible = `${primary.Datacenter} cannot be reached from here, but ${to} reaches it: ask an agent there`;
    plan.refusals.push(
      `${primary.Datacenter} cannot be reached: if it still runs, it takes writes until it hears of the move, and they are lost`,
    );
    return plan;
  }
  plan.refusals.push(...aclRefusals(source.status, target.status));
  const [there, here] = await Promise.all([entriesOf(agent, primary.Datacenter), entriesOf(agent, to)]);
  plan.behind = differingEntries(there, here);
  if (plan.behind > 0) plan.refusals.push(`${to} is behind by ${plan.behind} configuration entries`);
  return plan;
}

function aclRefusals({ datacenter, acl }: FederationStatus, target: FederationStatus): string[] {
  if (acl === undefined) return [];
  // Before it takes over, the target makes a final copy. That needs the same permissions as its replication links.
  const refusals = target.links
    .filter(({ kind, state }) => (kind === "acl" || kind === "config-entries") && state === "failing")
    .map(({ kind, lastError }) => `${kind} replication to ${target.datacenter} is failing: ${lastError}`);
  if (!acl.replicatesTokens || !acl.hasReplicationToken)
    refusals.push(
      `${datacenter} could not follow the new primary's ACLs: give its servers a replication token and set acl.enable_token_replication`,
    );
  return refusals;
}

async function entriesOf({ route, token }: PrimaryMoveAgent, datacenter: string): Promise<readonly ConfigEntry[]> {
  const options = { consistency: "consistent", index: 0, waitMs: 0 } as const;
  return (await route.query(newRequest(configEntryList, { kind: "", filter: "" }, { token, datacenter }, options)))
    .shared.read.value;
}

/**
 * Moves the primary. @throws OperationalError `conflict` if the plan is impossible, or has refusals and is not forced.
 */
export async function movePrimary(agent: PrimaryMoveAgent, to: string, isForced: boolean): Promise<PrimaryMoved> {
  const { route, timers, platform, token } = agent;
  const plan = await planPrimaryMove(agent, to);
  const { primary, seen, refusals, impossible } = plan;
  if (impossible !== "") throw new OperationalError("conflict", `The primary is not moved: ${impossible}`);
  if (refusals.length > 0 && !isForced)
    throw new OperationalError(
      "conflict",
      `The primary is not moved: ${refusals.join("; ")}. Use force to move it anyway`,
    );
  const source = seen.find(({ name }) => name === primary.Datacenter);
  const known = seen.find(({ name }) => name === to)?.status?.primary ?? primary;
  const canStepDown = source !== undefined && source.status !== null && primary.Datacenter !== to;
  const { Epoch: epoch } = canStepDown
    ? await route.command(
        newRequest(primaryStepDown, { to, epoch: primary.Epoch }, { token, datacenter: primary.Datacenter }),
      )
    : await route.command(
        newRequest(primaryForcePromote, { to, epoch: known.Epoch, above: primary.Epoch }, { token, datacenter: to }),
      );
  const until = platform.now() + TAKEN_MS;
  let isTaken = false;
  while (!isTaken && platform.now() < until) {
    isTaken = await hasTaken(agent, to, epoch);
    if (!isTaken) await timers.sleep(POLL_MS);
  }
  return { plan, epoch, isTaken };
}

async function hasTaken({ route, token }: PrimaryMoveAgent, to: string, epoch: number): Promise<boolean> {
  try {
    const { primary } = await route.command(newRequest(federationStatus, null, { token, datacenter: to }));
    return primary.Datacenter === to && primary.Epoch >= epoch;
  } catch (error) {
    if (error instanceof OperationalError) return false;
    throw error;
  }
}
