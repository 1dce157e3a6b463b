// Puts an instance into maintenance unless it is the last healthy one, also when several machines try at once.
//
// Two drains could each see the other's instance as healthy, and take both out. So a drain first adds an "intent" to
// its instance: a check that always passes. It goes on only if another instance is healthy and has no earlier intent.
// DESIGN.md says why this is safe.
import { serviceMaintenanceId } from "../../types/maintenance.ts";
import { CliError } from "../../cli/command.ts";
import { errorText } from "../../cli/error-text.ts";
import { TimeoutError } from "../../client/clock.ts";
import type { ServiceEntry } from "../../client/types.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { faultsOf, isDiscovered, isHealthy, limited, type Means, nameOf, untilCatalog } from "./catalog.ts";
import { durationText, endDrainCommand } from "./flags.ts";

type Check = ServiceEntry["Checks"][number];

const INTENT = "_drain_intent:";
/** An intent that is left behind must never fail, or it would take its instance out after all. */
const INTENT_TTL = "876000h";
/** From announcing an intent until the catalog shows the maintenance. A slower drain is undone. */
const ROUND_MS = 8000;
const UNDO_MS = 3000;
/** An intent that has been seen for this long belongs to no drain that still acts. */
const STALE_MS = 15_000;

/** An instance at the agent, and how to drain it. */
export interface DrainRequest {
  readonly id: string;
  readonly service: string;
  /** True for a URL that the servers check, which no agent has. */
  readonly isInCatalog: boolean;
  readonly reason: string;
  readonly isForced: boolean;
  /** A maintenance that was on before the drain is the operator's, so a drain that fails does not end it. */
  readonly wasInMaintenance: boolean;
}

/** Returns null once the catalog shows the maintenance, or else why the instance must stay. @throws CliError */
export async function takeOut(
  means: Means,
  drain: DrainRequest,
  signal: AbortSignal,
): Promise<readonly string[] | null> {
  const { io } = means;
  const seenAt = new Map<string, number>();
  const isLive = ({ CheckID }: Check): boolean => io.now() - seenAt.getOrInsert(CheckID, io.now()) < STALE_MS;
  for (;;) {
    const outcome = await round(means, drain, isLive, signal);
    if (outcome !== "contested") return outcome;
    // Earlier intents are in the way, so wait for them to go. This drain's own intent is withdrawn meanwhile, because
    // others disregard an intent that they have seen for `STALE_MS`.
    await limited(io, STALE_MS + ROUND_MS, signal, (inner) =>
      untilCatalog(means, drain.service, inner, ({ value }) =>
        value.flatMap(intentsOf).every((intent) => !seenAt.has(intent.CheckID) || !isLive(intent)),
      ),
    );
  }
}

/** Removes the intents of an instance that is out of discovery anyway, including those of drains that were killed. */
export async function clearIntents(means: Means, id: string, signal: AbortSignal): Promise<void> {
  const checks = (await means.client.agent.serviceHealth(id, { signal }))?.Checks ?? [];
  if (checks.every(({ Status }) => Status !== "critical")) return;
  for (const { CheckID, Node } of checks.filter(isIntent)) await withdraw(means, Node === URL_NODE, CheckID, signal);
}

const isIntent = ({ CheckID }: Check): boolean => CheckID.startsWith(INTENT);

const intentsOf = ({ Checks }: ServiceEntry): Check[] => Checks.filter(isIntent);

async function round(
  means: Means,
  drain: DrainRequest,
  isLive: (intent: Check) => boolean,
  outer: AbortSignal,
): Promise<readonly string[] | null | "contested"> {
  const { io, client } = means;
  const { id, service } = drain;
  const intentId = INTENT + io.random(8).toHex();
  const isOwn = ({ CheckID }: Check): boolean => CheckID === intentId;
  let mustUndo = false;
  let isOut = false;
  try {
    return await limited(io, ROUND_MS, outer, async (signal) => {
      await announce(means, drain, intentId, signal);
      const { own, others, isFiltered } = await untilCatalog(means, service, signal, ({ value, filteredByAcls }) => {
        const found = value.find(({ Checks }) => Checks.some(isOwn));
        return found && { own: found, others: value.filter((each) => each !== found), isFiltered: filteredByAcls };
      });
      if (!drain.isForced && isDiscovered(own)) {
        const { CreateIndex } = own.Checks.find(isOwn)!;
        const healthy = others.filter(isHealthy);
        if (healthy.length === 0) return reasonsOf(others, isFiltered);
        const earlier = healthy.map((each) =>
          intentsOf(each)
            .filter((it) => it.CreateIndex <= CreateIndex)
            .filter(isLive),
        );
        if (earlier.every((intents) => intents.length > 0)) return "contested";
      }
      mustUndo = !drain.wasInMaintenance;
      await client.agent.serviceMaintenance(id, true, drain.reason, { signal });
      await untilCatalog(means, service, signal, ({ value }) => {
        const entry = value.find((each) => nameOf(each) === nameOf(own));
        return entry === undefined || entry.Checks.some(({ CheckID }) => CheckID === serviceMaintenanceId(id));
      });
      isOut = true;
      return null;
    });
  } catch (error) {
    const isUndone =
      !mustUndo || (await tried(means, (signal) => client.agent.serviceMaintenance(id, false, undefined, { signal })));
    const rest = isUndone ? "" : `\nIt may be in maintenance. End that with: ${endDrainCommand(id)}`;
    throw new CliError(`${id} was not drained: ${failureText(error, outer)}${rest}`, { cause: error });
  } finally {
    await tried(means, (signal) =>
      isOut ? clearIntents(means, id, signal) : withdraw(means, drain.isInCatalog, intentId, signal),
    );
  }
}

async function announce(
  { client: { agent, catalog } }: Means,
  { id: ServiceID, isInCatalog }: DrainRequest,
  ID: string,
  signal: AbortSignal,
): Promise<void> {
  const Notes = "`services drain` is looking whether this instance may leave. If this check fails, run it with -end.";
  const check = { Name: "Drain intent", Notes, ServiceID, Status: "passing" } as const;
  if (isInCatalog)
    return void (await catalog.register(
      { Node: URL_NODE, SkipNodeUpdate: true, Check: { ...check, CheckID: ID } },
      { signal },
    ));
  await agent.registerCheck({ ...check, ID, TTL: INTENT_TTL }, { signal });
  // Only a status that was reported survives a restart of the agent.
  await agent.updateCheck(ID, "passing", "", { signal });
}

async function withdraw({ client }: Means, isInCatalog: boolean, CheckID: string, signal: AbortSignal): Promise<void> {
  if (isInCatalog) await client.catalog.deregister({ Node: URL_NODE, CheckID }, { signal });
  else await client.agent.deregisterCheck(CheckID, { signal });
}

/** Whether a step of cleaning up has worked. */
const tried = ({ io }: Means, step: (signal: AbortSignal) => Promise<void>): Promise<boolean> =>
  limited(io, UNDO_MS, null, step).then(
    () => true,
    () => false,
  );

function failureText(error: unknown, outer: AbortSignal): string {
  if (outer.aborted) return "interrupted";
  if (!(error instanceof TimeoutError)) return errorText(error);
  const advice = "The agent must reach its servers, and the token needs node:read";
  return `the catalog did not show the change within ${durationText(ROUND_MS)}. ${advice}`;
}

function reasonsOf(others: readonly ServiceEntry[], isFiltered: boolean): string[] {
  return [
    ...(isFiltered ? ["ACLs hide other instances: the token needs node:read for their nodes"] : []),
    ...others.map((entry) => `${nameOf(entry)}: ${faultsOf(entry.Checks)}`),
  ];
}
