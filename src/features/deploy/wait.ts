// `services wait`: returns when discovery has an instance, or a number of healthy ones.
import { aggregateStatus } from "../../check/status-and-thresholds.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../../cli/command.ts";
import { errorText } from "../../cli/error-text.ts";
import { printableLine } from "../../cli/escape-control-characters.ts";
import { formatFlag, wantsJson } from "../../cli/format-flag.ts";
import { TimeoutError } from "../../client/clock.ts";
import type { ServiceEntry } from "../../client/types.ts";
import { faultsOf, isHealthy, limited, mayPass, type Means, nameOf, PAUSE_MS } from "./catalog.ts";
import { durationFlag, durationText, msOf, requireOwnDatacenter, textOf } from "./flags.ts";

/** The default of -timeout. */
export const TIMEOUT_MS = 60_000;
const TIMED_OUT = 2;
const PAUSE_MAX_MS = 1000;
const SHOWN_MAX = 10;

/** What to wait for. An `id` without a `node` is an instance at the agent. */
export interface WaitTarget {
  readonly name?: string | undefined;
  readonly id?: string | undefined;
  readonly node?: string | undefined;
  readonly tags?: readonly string[];
  readonly count: number;
}

/** The result of one look. */
interface Seen {
  readonly healthy: readonly ServiceEntry[];
  /** Why there are no more. */
  readonly reasons: readonly string[];
}

/** The command. */
export const servicesWait: CliCommand = {
  name: "services wait",
  synopsis: "Waits until discovery has healthy instances",
  help: `Returns when discovery has an instance of this agent, or a number of healthy
instances of a service. It waits through an outage of the agent.

    $ proconsul services wait -id=web-1
    $ proconsul services wait -name=web -count=2 -tag=v2

The exit code is 2 if the time is up, and 1 for an error.`,
  flags: [
    { name: "count", type: "int", placeholder: "int", usage: "How many must be healthy. The default is 1." },
    formatFlag,
    { name: "id", type: "string", usage: "Id of an instance at this agent, or on -node." },
    { name: "name", type: "string", usage: "Name of the service." },
    { name: "node", type: "string", placeholder: "name", usage: "Count only instances on this node; needs -name." },
    { name: "tag", type: "strings", usage: "Count only instances with this tag. May be given repeatedly." },
    durationFlag("timeout", "How long to wait. The default is 1m."),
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
    const wanted = { name, id, node, count, tags: flags.strings("tag") };
    return waitAndReport(call, wanted, msOf(flags, "timeout", 1) ?? TIMEOUT_MS, wantsJson(flags));
  },
};

/** Waits, prints the outcome, and returns the exit code. @throws ClientError or CliError if waiting cannot help */
export async function waitAndReport(
  call: Invocation,
  wanted: WaitTarget,
  timeoutMs: number,
  isJson: boolean,
): Promise<number> {
  const { healthy, reasons } = await lookUntil(call, wanted, timeoutMs);
  const isReady = healthy.length >= wanted.count;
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
  const found = wanted.id === undefined ? `, and found ${healthy.length}` : "";
  warnOfReasons(call, `Waited ${durationText(timeoutMs)} for ${wantedText(wanted)}${found}:`, reasons);
  return TIMED_OUT;
}

/** Prints a failure, and below it the first of its reasons. */
export function warnOfReasons(call: Invocation, failure: string, reasons: readonly string[]): void {
  call.warn(printableLine(failure));
  for (const reason of shortened(reasons)) call.warn(`  ${printableLine(reason)}`);
}

async function lookUntil(call: Invocation, wanted: WaitTarget, timeoutMs: number): Promise<Seen> {
  const { io } = call;
  const means = { io, client: await call.client() };
  let seen: Seen = { healthy: [], reasons: ["no answer from the agent, or from its servers"] };
  const startMs = io.now();
  await limited(io, timeoutMs, null, async (signal) => {
    while (!signal.aborted) {
      const next = await look(call, means, wanted, signal).catch((error: unknown) => {
        if (error instanceof CliError || !mayPass(error)) throw error;
        return { healthy: [], reasons: [errorText(error)] };
      });
      if (signal.aborted) return;
      seen = next;
      if (seen.healthy.length >= wanted.count) return;
      // It looks at the agent too, which has no blocking query for that. A long wait adds little load.
      await io.sleep(Math.min(PAUSE_MAX_MS, PAUSE_MS + (io.now() - startMs) / 10), signal);
    }
  }).catch((error: unknown) => {
    if (!(error instanceof TimeoutError)) throw error;
  });
  return seen;
}

async function look(call: Invocation, means: Means, wanted: WaitTarget, signal: AbortSignal): Promise<Seen> {
  const { id, tags = [] } = wanted;
  const place = id !== undefined && wanted.node === undefined ? await atAgent(means, id, wanted.name, signal) : wanted;
  if (typeof place === "string") return { healthy: [], reasons: [place] };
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
  return { healthy: named.filter((entry) => !faultOf(entry)), reasons };
}

/** Where the catalog has an instance of the agent, or else what the agent, which knows first, has against it. */
async function atAgent(
  { client: { agent } }: Means,
  id: string,
  name: string | undefined,
  signal: AbortSignal,
): Promise<Pick<WaitTarget, "name" | "node"> | string> {
  const local = await agent.serviceHealth(id, { signal });
  if (local === null) return "the agent has no instance with this id";
  const { Service } = local.Service;
  if ((name ?? Service) !== Service) return `it is an instance of ${Service}`;
  const checks = local.Checks ?? [];
  if (aggregateStatus(checks) !== "passing") return faultsOf(checks);
  // IDs are unique only on a node. A check names it without the permission agent:read.
  if (checks[0] !== undefined) return { name: Service, node: checks[0].Node };
  const self = await agent.self({ signal }).catch((error: unknown) => {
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
