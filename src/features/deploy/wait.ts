// `services wait`: returns when discovery has an instance, or a number of healthy ones.
import { aggregateStatus } from "../../check/status-and-thresholds.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../../cli/command.ts";
import { errorText } from "../../cli/error-text.ts";
import { printableLine } from "../../cli/escape-control-characters.ts";
import { formatFlag, wantsJson } from "../../cli/format-flag.ts";
import { TimeoutError } from "../../client/clock.ts";
import { addressOf } from "../../client/registration/place.ts";
import { ANSWER_MS } from "../../client/retries-and-timeouts.ts";
import type { ServiceEntry } from "../../client/types.ts";
import { meansOf, onlyCopyOf, requireFixedAgents } from "./agents.ts";
import {
  faultsOf,
  isHealthy,
  limited,
  maintenanceOf,
  markOf,
  mayPass,
  type Means,
  nameOf,
  ownCheckOf,
  PAUSE_MS,
} from "./catalog.ts";
import { durationFlag, durationText, endDrainCommand, msOf, requireOwnDatacenter, textOf } from "./flags.ts";

/** The default of -timeout. */
export const TIMEOUT_MS = 60_000;
/** The exit code if the wait fails. */
const NOT_READY = 2;
const PAUSE_MAX_MS = 1000;
const SHOWN_MAX = 10;

/** What to wait for. An `id` without a `node` is an instance at the agent. */
export interface WaitTarget {
  readonly name?: string | undefined;
  readonly id?: string | undefined;
  readonly node?: string | undefined;
  readonly tags?: readonly string[];
  readonly count: number;
  /** How long the same instances must then stay healthy. */
  readonly stableMs?: number | undefined;
}

/** With `isInCatalog`, an `id` without a `node` may be on any node. */
type Sought = WaitTarget & { readonly isInCatalog?: boolean };

/** The result of one look. */
interface Seen {
  /** The catalog's instances with the wanted name, ID and node. */
  readonly named?: readonly ServiceEntry[];
  readonly healthy: readonly ServiceEntry[];
  /** Why there are no more. */
  readonly reasons: readonly string[];
  /** The instance is in maintenance, which no wait ends. */
  readonly isHeld?: boolean;
}

/** The command. */
export const servicesWait: CliCommand = {
  name: "services wait",
  synopsis: "Waits until discovery has healthy instances",
  help: `Returns when discovery has an instance of this agent, or a number of healthy
instances of a service. It waits through an outage of the agent.

    $ proconsul services wait -id=web-1 -stable=10s
    $ proconsul services wait -name=web -count=2 -tag=v2

The exit code is 2 if the time is up, an instance is not stable, or the one
with -id is in maintenance. It is 1 for an error.`,
  flags: [
    { name: "count", type: "int", placeholder: "int", usage: "How many must be healthy. The default is 1." },
    formatFlag,
    { name: "id", type: "string", usage: "Id of an instance at this agent, or on -node." },
    { name: "name", type: "string", usage: "Name of the service." },
    { name: "node", type: "string", placeholder: "name", usage: "Count only instances on this node; needs -name." },
    durationFlag(
      "stable",
      "Then watch the instances for this long, and fail as soon as one stops passing, goes, or is replaced.",
    ),
    { name: "tag", type: "strings", usage: "Count only instances with this tag. May be given repeatedly." },
    durationFlag("timeout", "How long to wait until they are healthy. The default is 1m."),
  ],
  http: "datacenter",
  async run(call) {
    const { flags } = call;
    const name = textOf(flags, "name");
    const id = textOf(flags, "id");
    const node = textOf(flags, "node");
    const count = flags.number("count", 1);
    if (name === undefined && id === undefined)
      throw new UsageError("Give -id for an instance, or -name for a service");
    if (name === undefined && node !== undefined) throw new UsageError("-node needs -name");
    if (count < 1) throw new UsageError("-count must be at least 1");
    if (count > 1 && id !== undefined) throw new UsageError("-id names one instance. Leave out -id or -count");
    if (id !== undefined && node === undefined) requireOwnDatacenter(flags);
    const wanted = { name, id, node, count, tags: flags.strings("tag"), stableMs: msOf(flags, "stable") };
    const timeoutMs = msOf(flags, "timeout", 1) ?? TIMEOUT_MS;
    const isJson = wantsJson(flags);
    const means = await meansOf(call);
    if (id !== undefined && node === undefined)
      await requireFixedAgents(means, "id", id, Math.min(timeoutMs, ANSWER_MS));
    return waitAndReport(call, means, wanted, timeoutMs, isJson);
  },
};

/** Waits, prints the outcome, and returns the exit code. @throws ClientError or CliError if waiting cannot help */
export async function waitAndReport(
  call: Invocation,
  means: Means,
  wanted: WaitTarget,
  timeoutMs: number,
  isJson: boolean,
): Promise<number> {
  const { seen, failure } = await outcomeOf(call, means, wanted, timeoutMs);
  const { healthy, reasons } = seen;
  const isReady = failure === undefined;
  if (isJson) {
    const Healthy = healthy.map(({ Node, Service }) => ({
      ID: Service.ID,
      Node: Node.Node,
      Address: Service.Address || Node.Address,
      Port: Service.Port,
    }));
    call.print(JSON.stringify({ Ready: isReady, Healthy, Reasons: isReady ? [] : reasons }, null, 2));
  } else if (isReady) call.printRow(`In discovery: ${shortened(healthy.map(nameOf)).join(", ")}`);
  if (isReady) return 0;
  warnOfReasons(call, failure, reasons);
  return NOT_READY;
}

/** Prints a failure, and below it the first of its reasons. */
export function warnOfReasons(call: Invocation, failure: string, reasons: readonly string[]): void {
  call.warn(printableLine(failure));
  for (const reason of shortened(reasons)) call.warn(`  ${printableLine(reason)}`);
}

/** The last look, and the first line of a failure. */
interface WaitOutcome {
  readonly seen: Seen;
  readonly failure?: string;
}

async function outcomeOf(call: Invocation, means: Means, wanted: WaitTarget, timeoutMs: number): Promise<WaitOutcome> {
  const { id, count, stableMs } = wanted;
  const { seen } = await lookUntil(call, means, wanted, timeoutMs, ({ healthy, isHeld }) => {
    return healthy.length >= count || isHeld === true;
  });
  if (seen.healthy.length >= count) return stableMs ? watchStable(call, means, wanted, seen, timeoutMs) : { seen };
  if (seen.isHeld) return { seen, failure: `${id} stays out of discovery until its maintenance ends:` };
  const found = id === undefined ? `, and found ${seen.healthy.length}` : "";
  return { seen, failure: `Waited ${durationText(timeoutMs)} for ${wantedText(wanted)}${found}:` };
}

/** Only an answer from the end of the time proves success, so an outage makes the watch longer. */
async function watchStable(
  call: Invocation,
  means: Means,
  wanted: WaitTarget,
  first: Seen,
  timeoutMs: number,
): Promise<WaitOutcome> {
  const { io } = means;
  const { id, count, stableMs = 0 } = wanted;
  const startMs = io.now();
  const { Service, Node } = first.healthy[0]!;
  // An instance of `run` may move to another of the agents. So this asks only the catalog, and about all nodes.
  const mayMove = means.agents.length > 1 && wanted.node === undefined;
  const place = id === undefined ? wanted : { ...wanted, name: Service.Service, node: mayMove ? undefined : Node.Node };
  const kept = new Map(first.healthy.map((entry) => [identityOf(entry), entry]));
  const lost: string[] = [];
  const isOver = ({ healthy, named = [] }: Seen, askedAt: number): boolean => {
    const still = new Set(healthy.map(identityOf));
    for (const [identity, entry] of kept)
      if (!still.has(identity) && kept.delete(identity)) lost.push(`${nameOf(entry)}: ${fateOf(entry, named)}`);
    return kept.size < count || askedAt - startMs >= stableMs;
  };
  const { seen, isDone } = await lookUntil(call, means, { ...place, isInCatalog: true }, stableMs + timeoutMs, isOver);
  const what = wantedText(wanted);
  if (!isDone) return { seen, failure: `Could not see whether ${what} stayed healthy:` };
  const healthy = seen.healthy.filter((entry) => kept.has(identityOf(entry)));
  if (kept.size >= count) return { seen: { healthy, reasons: [] } };
  const after = durationText(100 * Math.round((io.now() - startMs) / 100));
  return { seen: { healthy, reasons: lost }, failure: `After ${after} in discovery, ${what} did not stay healthy:` };
}

/** Identifies an instance. It changes when another process or registration takes the instance's place. */
function identityOf(entry: ServiceEntry): string {
  const { Service } = entry;
  const notes = ownCheckOf(entry)?.Notes;
  return markOf(entry) ?? JSON.stringify([nameOf(entry), addressOf(Service), Service.CreateIndex, notes]);
}

/** Says what has become of an instance that was healthy. */
function fateOf(old: ServiceEntry, named: readonly ServiceEntry[]): string {
  const same = named.find((entry) => identityOf(entry) === identityOf(old));
  if (same !== undefined) return faultsOf(same.Checks) || "it has lost a tag";
  const isReplaced = named.some((entry) => nameOf(entry) === nameOf(old));
  return isReplaced ? "another process has taken its place, as after a crash" : "it was deregistered";
}

/** Looks until `isOver` accepts an answer, or the time is up. */
async function lookUntil(
  call: Invocation,
  means: Means,
  wanted: Sought,
  timeoutMs: number,
  isOver: (seen: Seen, askedAt: number) => boolean,
): Promise<{ seen: Seen; isDone: boolean }> {
  const { io } = means;
  let seen: Seen = { healthy: [], reasons: ["no answer from the agent, or from its servers"] };
  const startMs = io.now();
  const isDone = await limited(io, timeoutMs, null, async (signal) => {
    for (;;) {
      const askedAt = io.now();
      const answer = await look(call, means, wanted, signal).catch((error: unknown) => {
        if (error instanceof CliError || !mayPass(error)) throw error;
        return errorText(error);
      });
      signal.throwIfAborted();
      seen = typeof answer === "string" ? { healthy: [], reasons: [answer] } : answer;
      if (answer === seen && isOver(seen, askedAt)) return true;
      // This polls, because it also asks the agent, which has no blocking query for that. The pause grows, so a long
      // wait adds little load.
      await io.sleep(Math.min(PAUSE_MAX_MS, PAUSE_MS + (io.now() - startMs) / 10), signal);
      signal.throwIfAborted();
    }
  }).catch((error: unknown) => {
    if (!(error instanceof TimeoutError)) throw error;
    return false;
  });
  return { seen, isDone };
}

async function look(call: Invocation, means: Means, wanted: Sought, signal: AbortSignal): Promise<Seen> {
  const { id, tags = [] } = wanted;
  const isLocal = id !== undefined && wanted.node === undefined && !wanted.isInCatalog;
  const place = isLocal ? await atAgent(means, id, wanted.name, signal) : wanted;
  if ("reasons" in place) return place;
  const { value, filteredByAcls } = await means.client.health.service(place.name!, { ...call.reads, signal });
  const named = value.filter(
    ({ Node, Service }) =>
      (id ?? Service.ID) === Service.ID && (place.node ?? Node.Node).toLowerCase() === Node.Node.toLowerCase(),
  );
  const faultOf = (entry: ServiceEntry): string => {
    const missing = tags.find((tag) => !entry.Service.Tags?.some((each) => each.toLowerCase() === tag.toLowerCase()));
    if (missing !== undefined) return `it lacks the tag ${missing}`;
    return isHealthy(entry) ? "" : faultsOf(entry.Checks);
  };
  const reasons = named.filter(faultOf).map((entry) => `${nameOf(entry)}: ${faultOf(entry)}`);
  if (filteredByAcls) reasons.unshift("ACLs hide instances: the token needs service:read and node:read");
  if (reasons.length === 0)
    reasons.push(`the catalog has no ${named.length > 0 ? "other" : "such"} instance that this token may read`);
  // An instance that is moving to another agent counts once.
  const healthy = new Map(named.filter((entry) => !faultOf(entry)).map((entry) => [identityOf(entry), entry]));
  return { named, healthy: [...healthy.values()], reasons };
}

/**
 * Asks the agent about its instance. Returns the service and node under which to find it in the catalog, or else why it
 * is not healthy, which the agent knows before the catalog does.
 */
async function atAgent(
  means: Means,
  id: string,
  name: string | undefined,
  signal: AbortSignal,
): Promise<Pick<WaitTarget, "name" | "node"> | Seen> {
  const local = await onlyCopyOf(means, id, signal);
  if (local === undefined) return { healthy: [], reasons: ["the agent has no instance with this id"] };
  const { Service } = local.Service;
  if ((name ?? Service) !== Service) return { healthy: [], reasons: [`it is an instance of ${Service}`] };
  const checks = local.Checks ?? [];
  if (maintenanceOf(local) !== undefined) {
    const remedy = `end it with: ${endDrainCommand(id)}`;
    return { healthy: [], reasons: [faultsOf(checks), remedy], isHeld: true };
  }
  if (aggregateStatus(checks) !== "passing") return { healthy: [], reasons: [faultsOf(checks)] };
  // IDs are unique only on a node. A check names it without the permission agent:read.
  if (checks[0] !== undefined) return { name: Service, node: checks[0].Node };
  const self = await local.at.agent.self({ signal }).catch((error: unknown) => {
    if (mayPass(error)) throw error;
    throw new CliError(`Cannot tell the agent's node, so give -name and -node: ${errorText(error)}`, { cause: error });
  });
  return { name: Service, node: self.value.Config.NodeName };
}

function wantedText({ name, id, node, count, tags = [] }: WaitTarget): string {
  const what = id === undefined ? `${count} healthy instance${count > 1 ? "s" : ""} of ${name}` : `the instance ${id}`;
  return `${what}${node === undefined ? "" : ` on ${node}`}${tags.length > 0 ? ` tagged ${tags.join(" and ")}` : ""}`;
}

function shortened(items: readonly string[]): readonly string[] {
  return items.length > SHOWN_MAX ? [...items.slice(0, SHOWN_MAX), `and ${items.length - SHOWN_MAX} more`] : items;
}
