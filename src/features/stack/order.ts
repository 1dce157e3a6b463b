// Finds an order of writes in which a server accepts each one. It tries them on an agent in memory, the rehearsal, and
// repeats a refused write after the others. So the server's rules need not be written a second time here.
import { ClientError, type Transport } from "../../client/transport.ts";
import { readConfigEntry } from "../mesh/endpoints/config-entry.ts";
import { CHECKED_KINDS, partsOf, readEntry } from "./kinds/config-entries.ts";
import type { RecordWrite } from "./kinds/kind.ts";
import type { State, Tick } from "./state.ts";
import { StrictIngress } from "./strict-ingress.ts";
import { type RecordBody, idOf, KINDS } from "./types.ts";
import { WriteConflict, StepWriter } from "./writer.ts";

/**
 * The kinds of config entries that may be removed for a moment, in this order, to let a stuck write through. Intentions
 * never are, because that would change who may call.
 */
const REMOVABLE = ["ingress-gateway", "service-router", "service-splitter", "service-resolver"];

/** A step that the rehearsal has accepted. */
export interface Done extends RecordWrite {
  /** Set if it only makes way for others: the record as it then is. */
  readonly interim?: { readonly body: RecordBody | null };
}

/** The steps in their order, and why the others were refused. */
export interface Ordered {
  readonly done: readonly Done[];
  readonly refused: ReadonlyMap<RecordWrite, string>;
}

/** What others rely on is written first, and deleted last. */
function rankOf({ kind, name, body }: RecordWrite): number {
  const rank = 100 * KINDS.indexOf(kind) + (kind === "config" ? CHECKED_KINDS.indexOf(partsOf(name)[0]) + 1 : 0);
  return body === null ? 10_000 - rank : rank;
}

/** Carries out the steps on an agent in memory, whose records are `state`. */
export async function carryOut(
  api: Transport,
  state: State,
  steps: readonly RecordWrite[],
  tick: Tick,
): Promise<Ordered> {
  const search = new Search(api, state, steps, tick);
  let stuck = await search.settle(steps);
  if (stuck.length > 0) stuck = await search.withBothSubsets(stuck);
  const refused = new Map(stuck.map((step) => [step, search.reasons.get(step)!]));
  const { length } = search.done;
  if (stuck.length === 0 || (await search.withRemovals(stuck, steps))) return { done: search.done, refused: new Map() };
  return { done: search.done.slice(0, length), refused };
}

class Search {
  readonly done: Done[] = [];
  readonly reasons = new Map<RecordWrite, string>();
  readonly #api: Transport;
  readonly #writer: StepWriter;
  readonly #strict: StrictIngress;
  readonly #total: number;
  readonly #tick: Tick;

  constructor(api: Transport, state: State, goals: readonly RecordWrite[], tick: Tick) {
    this.#api = api;
    this.#writer = new StepWriter(api, state);
    this.#strict = new StrictIngress([...state.values()], goals);
    this.#total = goals.length;
    this.#tick = tick;
  }

  /** Tries the steps until no more succeed, and returns the rest. */
  async settle(steps: readonly Done[]): Promise<Done[]> {
    let pending = steps.toSorted((a, b) => rankOf(a) - rankOf(b));
    for (let count = Infinity; pending.length > 0 && pending.length < count;) {
      count = pending.length;
      const rest: Done[] = [];
      for (const step of pending) if (!(await this.#attempt(step))) rest.push(step);
      // A long chain of entries that rely on each other then takes two rounds, whichever way it runs.
      pending = rest.toReversed();
    }
    return pending;
  }

  /**
   * A subset and the entries that use it cannot be renamed in one write. So a resolver first gets both the old subsets
   * and the new.
   */
  async withBothSubsets(stuck: readonly RecordWrite[]): Promise<RecordWrite[]> {
    for (const { kind, name, body } of stuck) {
      if (kind !== "config" || body === null || partsOf(name)[0] !== "service-resolver") continue;
      const old: RecordBody = (await readEntry(this.#api, name))?.body ?? { Kind: body["Kind"], Name: body["Name"] };
      const Subsets = { ...(old["Subsets"] as RecordBody), ...subsetsOf(body) };
      if (!(await this.#attempt({ kind, name, body: { ...old, Subsets } }))) continue;
      this.done.push({ ...this.done.pop()!, interim: { body: (await readEntry(this.#api, name))!.body } });
    }
    return this.settle(stuck);
  }

  /**
   * The last way, as for a new protocol of services that share a route: removes the stack's routes that have to do with
   * the stuck entries, and writes them again afterwards. Returns true if all is done then.
   */
  async withRemovals(first: readonly RecordWrite[], all: readonly RecordWrite[]): Promise<boolean> {
    let stuck = first.filter(({ kind }) => kind === "config");
    if (stuck.length < first.length) return false;
    const entries: { step: RecordWrite; mentions: Set<string> }[] = [];
    for (const step of all.filter(({ kind }) => kind === "config")) {
      const now = await readEntry(this.#api, step.name);
      if (now !== undefined || stuck.includes(step))
        entries.push({ step, mentions: mentionsIn([now?.body, step.body]) });
    }
    const removed: RecordWrite[] = [];
    for (const kind of REMOVABLE) {
      const blocking = relatedTo(stuck, entries).filter(({ name }) => partsOf(name)[0] === kind);
      const removals = new Map(blocking.map((step) => [step, { ...step, body: null, interim: { body: null } }]));
      const kept = new Set<RecordWrite>(await this.settle([...removals.values()]));
      const gone = new Set(blocking.filter((step) => !kept.has(removals.get(step)!)));
      removed.push(...gone);
      stuck = await this.settle(stuck.filter((step) => !gone.has(step)));
      if (stuck.length === 0) break;
    }
    stuck = await this.settle([...stuck, ...removed.filter(({ body }) => body !== null)]);
    return stuck.length === 0 || (await this.withBothSubsets(stuck)).length === 0;
  }

  async #attempt(step: Done): Promise<boolean> {
    await this.#tick("Rehearsing", Math.min(this.done.length, this.#total), this.#total);
    const objection = this.#strict.objectionTo(step);
    if (objection !== undefined) {
      this.reasons.set(step, objection);
      return false;
    }
    try {
      await this.#writer.write(step);
      this.#strict.note(step);
      this.done.push(step);
      return true;
    } catch (error) {
      if (!(error instanceof ClientError || error instanceof WriteConflict)) throw error;
      const other = `${idOf(step)} exists in another spelling, because such names ignore case`;
      const isTaken = step.kind === "config" || error.message.endsWith("index is stale");
      this.reasons.set(
        step,
        error instanceof ClientError ? error.body || error.message : isTaken ? other : error.message,
      );
      return false;
    }
  }
}

function subsetsOf(body: RecordBody): RecordBody {
  try {
    return { ...(readConfigEntry(body) as { Subsets?: RecordBody }).Subsets };
  } catch {
    return {};
  }
}

/** The services that entries name, in any spelling of their fields. */
function mentionsIn(value: unknown, found: Set<string> = new Set()): Set<string> {
  for (const [field, inner] of typeof value === "object" && value !== null ? Object.entries(value) : [])
    if (typeof inner !== "string") mentionsIn(inner, found);
    else if (/^(?:name|service)$/i.test(field)) found.add(inner.toLowerCase());
  return found;
}

/** The entries that share a service with the stuck ones, also through others. The defaults of proxies concern all. */
function relatedTo(
  stuck: readonly RecordWrite[],
  entries: readonly { step: RecordWrite; mentions: Set<string> }[],
): RecordWrite[] {
  if (stuck.some(({ name }) => name.startsWith("proxy-defaults/"))) return entries.map(({ step }) => step);
  const byService = new Map<string, (typeof entries)[number][]>();
  for (const entry of entries) for (const service of entry.mentions) byService.getOrInsert(service, []).push(entry);
  const starts = new Set(stuck);
  const related = new Set(entries.filter(({ step }) => starts.has(step)));
  for (const { mentions } of related)
    for (const service of mentions) {
      for (const entry of byService.get(service) ?? []) related.add(entry);
      byService.delete(service);
    }
  return Array.from(related, ({ step }) => step);
}
