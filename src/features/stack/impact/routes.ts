// The routes that a plan would make lead nowhere: what GET /v1/routes/health says after it, and did not say before.
import { compare, count } from "../../../causes/words.ts";
import type { Transport } from "../../../client/transport.ts";
import { fold } from "../../../state/row-key.ts";
import type { ConfigEntryInput } from "../../../types/records.ts";
import type { RouteHealth, RouteProblem } from "../../../types/route-health.ts";
import { servicesIn } from "../../mesh/config-entry/chain-reach.ts";
import { isRoutingKind, ROUTING_KINDS } from "../../mesh/config-entry/chain-rules.ts";
import type { RecordBody, PlannedChange, MemoryAgent, StackPlan } from "../types.ts";
import { copyInstances, readInstances } from "./instances.ts";
import { forEach, nullIfRefused } from "./requests.ts";

/** Up to this many services are asked about one by one, so that only their routes' instances are read. */
const SINGLE_MAX = 20;
const NOTES_MAX = 10;
/** The change that gets a note is the first of these that can be its cause. */
const BLAME = ["delete", "service-splitter", "service-router", "service-resolver", "change", "service-defaults"];

const entryKindOf = ({ kind, name }: PlannedChange): string =>
  kind === "config" ? name.slice(0, name.indexOf("/")) : "";
const blameOf = (change: PlannedChange): number => BLAME.indexOf(entryKindOf(change) || change.action);

function isRelevant(change: PlannedChange): boolean {
  const { kind, action, before, after } = change;
  if (action === "keep") return false;
  if (kind === "node" || kind === "service" || kind === "url") return action !== "add";
  // These two fields say that a service needs no instance.
  const isOutside = (body: RecordBody | null): boolean => Boolean(body?.["ExternalSNI"] || body?.["Destination"]);
  if (entryKindOf(change) === "service-defaults") return isOutside(before) !== isOutside(after);
  return isRoutingKind(entryKindOf(change));
}

/** Adds notes to the changes of routes and services. */
export async function addRouteImpact(
  plan: StackPlan,
  { live, after, startBefore }: { live: Transport; after: MemoryAgent; startBefore(): Promise<MemoryAgent> },
): Promise<void> {
  const changes = plan.changes.filter(isRelevant);
  if (changes.length === 0) return;
  const entries: ConfigEntryInput[] = [];
  for (const kind of ROUTING_KINDS)
    for (const each of (await after.transport.read<ConfigEntryInput[]>(`config/${kind}`)).value) entries.push(each);
  if (entries.length === 0) return;
  for (const change of changes)
    if (change.before !== null && isRoutingKind(entryKindOf(change))) entries.push(change.before as ConfigEntryInput);
  const targets = new Map<string, string[]>();
  const sources = new Map<string, string[]>();
  const spellings = new Map<string, string>();
  for (const entry of entries)
    for (const name of servicesIn(entry)) {
      targets.getOrInsert(fold(entry.Name), []).push(fold(name));
      sources.getOrInsert(fold(name), []).push(fold(entry.Name));
      spellings.set(fold(name), name);
    }
  const causes = await causesOf(changes, live);
  const touched = [...causes.keys()].filter((name) => sources.has(name));
  if (touched.length === 0) return;

  const isNarrow = touched.length <= SINGLE_MAX;
  const needed = isNarrow ? reach(reach(touched, sources), targets) : sources.keys();
  const seen = await readInstances(
    live,
    Array.from(needed, (name) => spellings.get(name)!),
  );
  const datacenters = (await live.read<string[]>("catalog/datacenters")).value;
  const ask = async ({ transport }: MemoryAgent, applied: readonly PlannedChange[]): Promise<RouteHealth[]> => {
    const token = await copyInstances(transport, seen, applied);
    const answers: RouteHealth[] = [];
    for (const service of isNarrow ? touched : [undefined])
      answers.push(
        (await transport.read<RouteHealth>("routes/health", { token }, { service, "assume-dc": datacenters })).value,
      );
    return answers;
  };
  const next = await ask(after, plan.changes);
  if (next.every(({ Problems }) => Problems.length === 0)) return;
  const before = await startBefore();
  const old = await ask(before, []).finally(() => before.close());
  const found = next.flatMap(({ Problems }, at) => {
    const known = Map.groupBy(old[at]!.Problems, placeOf);
    const isNews = (problem: RouteProblem): boolean =>
      isHidden(problem) || !known.get(placeOf(problem))?.some((earlier) => covers(earlier, problem));
    return Problems.filter(isNews).map((problem) => ({ problem, asked: isNarrow ? [touched[at]!] : [] }));
  });
  addNotes(plan, found, causes);
  const more = next.reduce((most, { More }) => Math.max(most, More), 0);
  if (more > 0) plan.notes.push(`Not checked: ${count(more, "more target")} of routes, which may lead nowhere.`);
}

/** The changes by the services that they touch, in lower case, with the likeliest cause first. */
async function causesOf(changes: readonly PlannedChange[], live: Transport): Promise<Map<string, PlannedChange[]>> {
  type Service = { Service?: string; Proxy?: { DestinationServiceName?: string } | null };
  const causes = new Map<string, PlannedChange[]>();
  await forEach(changes, async (change) => {
    const { kind, name, before, after } = change;
    let services = [before, after].map((body) =>
      kind === "service" ? body?.["Service"] : { Service: body?.["Name"] },
    );
    if (kind === "node") {
      const path = `catalog/node/${encodeURIComponent(name)}`;
      const read = await live.read<{ Services?: RecordBody } | null>(path).catch(nullIfRefused);
      if (read === null || read.filteredByAcls)
        change.notes.push("Not checked: the routes to services on it that this token cannot see");
      services = Object.values(read?.value?.Services ?? {});
    }
    const names = (services as (Service | undefined)[]).flatMap((each) => [
      each?.Service,
      each?.Proxy?.DestinationServiceName,
    ]);
    for (const each of new Set(names)) if (each) causes.getOrInsert(fold(each), []).push(change);
  });
  for (const list of causes.values()) list.sort((a, b) => blameOf(a) - blameOf(b) || compare(a.name, b.name));
  return causes;
}

function reach(start: Iterable<string>, edges: ReadonlyMap<string, readonly string[]>): Set<string> {
  const reached = new Set(start);
  for (const name of reached) for (const next of edges.get(name) ?? []) reached.add(next);
  return reached;
}

const placeOf = ({ Service, Subset }: RouteProblem): string => JSON.stringify([Service, Subset]);
/**
 * True if ACLs hide the instances that a route leads to. Such a problem always counts as new: its words may be the same
 * as before, although the plan has broken the route.
 */
const isHidden = ({ State, Hidden }: RouteProblem): boolean => State === "unchecked" && Hidden === true;

/** Whether it was at least as bad before. */
function covers(earlier: RouteProblem, { State, Effect, Share, Routed }: RouteProblem): boolean {
  if (earlier.State !== State && !(earlier.State === "failing" && State === "failover")) return false;
  if (earlier.Effect === Effect && earlier.Routed.length >= Routed.length) return true;
  const routed = new Set(earlier.Routed);
  const isLess = earlier.State !== State || Share < earlier.Share || Routed.length < routed.size;
  return isLess && Share <= earlier.Share && Routed.every((name) => routed.has(name));
}

function addNotes(
  plan: StackPlan,
  found: readonly { problem: RouteProblem; asked: readonly string[] }[],
  causes: ReadonlyMap<string, readonly PlannedChange[]>,
): void {
  const notes = new Map<string[], Set<string>>();
  for (const { problem, asked } of found) {
    const { State, Service, Cause, Effect, Routed } = problem;
    const suspects = [Service, ...Routed, ...asked].flatMap((name) => {
      const all = causes.get(fold(name)) ?? [];
      // Another service's instances are no cause.
      return (name === Service ? all[0] : all.find(({ kind }) => kind === "config")) ?? [];
    });
    const [cause] = suspects.sort((a, b) => blameOf(a) - blameOf(b));
    if (cause === undefined && isHidden(problem)) continue;
    const isSecret = suspects.some((change) => change.isSecret && change.kind === "config");
    const words = isSecret
      ? "A secret route may lead to no healthy instance."
      : `${Service} ${Cause}. ${Effect}`.trim();
    const list = (cause ?? plan).notes;
    notes.set(
      list,
      (notes.get(list) ?? new Set<string>()).add(State === "unchecked" ? `Not checked: ${words}` : words),
    );
  }
  for (const [list, all] of notes) {
    list.push(...[...all].slice(0, NOTES_MAX));
    if (all.size > NOTES_MAX) list.push(`Not listed: ${count(all.size - NOTES_MAX, "more target")} of routes.`);
  }
}
