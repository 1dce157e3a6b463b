// Carries out a plan, under the lock that keeps two runs apart. It can stop after any write, and the next run finishes
// the work. For that, it writes the ledger, which lists the stack's records with their hashes, twice: first with every
// hash that a record will pass through, and at the end with only the last.
import { toWrite } from "../../acl/rights.ts";
import { CliError } from "../../cli/cli-error.ts";
import { errorText } from "../../cli/error-text.ts";
import { systemClock } from "../../client/clock.ts";
import type { Transport } from "../../client/transport.ts";
import { quote } from "../../util/quote.ts";
import { hashOf } from "./bodies.ts";
import { some } from "./guards.ts";
import { hasId } from "./kinds/kind.ts";
import { type Entries, type LedgerEntry, Ledger, namedBy, prefixOf, withIds } from "./ledger.ts";
import { type RunClock, RunLock, LOCK_KEY } from "./lock.ts";
import { federationOf, isGlobal } from "./ownership/datacenters.ts";
import { ownShareOf, partsIn } from "./ownership/node-parts.ts";
import { Owners } from "./ownership/owners.ts";
import { hasWork, makePlan, type Planned, type Planner } from "./plan.ts";
import { rehearsalOf, type StartAgent } from "./rehearsal.ts";
import { lackedRights } from "./rights.ts";
import { KIND_APIS, readState, type Tick } from "./state.ts";
import { idOf, type Stack, type Waivers } from "./types.ts";
import { batchesOf, type ExpectedWrite, StepWriter } from "./writer.ts";

/** The pauses before written records are read back again. A server that is not the leader may show a write late. */
const VERIFY_PAUSES_MS = [200, 1000, 4000];

/** What applying needs. */
export interface Applier extends Planner {
  readonly clock: RunClock;
  readonly lockWaitMs: number;
}

/**
 * Takes the lock, plans again, and writes.
 * @param first a plan that was made before. It has no "stops", which are reasons to refuse to apply it.
 * @param accept sees the plan that was made under the lock, and throws if that may not be applied.
 */
export async function apply(
  applier: Applier,
  stack: Stack,
  waivers: Waivers,
  first: Planned,
  accept: (planned: Planned) => void,
): Promise<Planned> {
  const { api, clock, lockWaitMs } = applier;
  await requireRights(api, first);
  const lock = await RunLock.take(api, clock, lockWaitMs, () => applier.tick("Waiting for another apply", 0, 0));
  const tick: Tick = (...progress) => applier.tick(...progress).then(() => lock.keep());
  try {
    const planned = await makePlan({ ...applier, tick }, stack, waivers);
    accept(planned);
    await write(api, planned, lock, tick);
    await verify({ ...applier, tick }, planned);
    return planned;
  } finally {
    await lock.release();
  }
}

/** Applies a stack without asking, as for a test. @throws FolderError, or Error with the plan's stops */
export async function applyStack(api: Transport, stack: Stack, startAgent: StartAgent): Promise<void> {
  const applier = { api, startAgent, clock: systemClock, lockWaitMs: 60_000, tick: async () => {} };
  const waivers = { overwrite: false, deleteAll: false };
  const accept = ({ plan }: Planned): void => {
    if (plan.stops.length > 0) throw new Error(plan.stops.join("\n"));
  };
  const first = await makePlan(applier, stack, waivers);
  accept(first);
  if (hasWork(first)) await apply(applier, stack, waivers, first, accept);
}

async function requireRights(api: Transport, { plan }: Planned): Promise<void> {
  const needs = plan.changes.flatMap(({ kind, name, action, before, after }) =>
    [before, after].flatMap((body) => (body && action !== "keep" ? KIND_APIS[kind].needs(name, body, "write") : [])),
  );
  const lacked = await lackedRights(api, [
    toWrite("key", LOCK_KEY),
    toWrite("key", `${prefixOf(plan.stack)}0`),
    ...needs,
  ]);
  if (lacked !== "") throw new CliError(`Nothing was written. The token lacks ${lacked}.`);
}

async function write(api: Transport, planned: Planned, lock: RunLock, tick: Tick): Promise<void> {
  const { heading, survey, steps, courses, entries } = planned;
  const writer = new StepWriter(survey.api, survey.live, [lock.guard]);
  let done = 0;
  let what = "the stack's ledger";
  const record = async (ledger: Ledger, all: Entries): Promise<void> => {
    what = "the stack's ledger";
    for (const batch of batchesOf(ledger.writesFor(heading, all))) {
      await tick("Writing", done, steps.length);
      await writer.writeKeys(batch);
    }
  };
  try {
    // The ledger first allows every state on the way, so that a later run does not take one for a change by hand.
    const meanwhile = new Map([...survey.owned, ...entries]);
    for (const [id, course] of courses) {
      const old = survey.owned.get(id) ?? survey.released.get(id);
      const next = entries.get(id);
      // Nothing shows whether a check's query has been written, so a run after a stop writes it again.
      const entry: LedgerEntry = {
        ...old,
        Released: undefined,
        ...next,
        Query: undefined,
        Hashes: [...new Set(course)],
      };
      const parts = next?.Parts && [...new Set([...next.Parts, ...partsIn(survey.live.get(id)?.body ?? {})])];
      meanwhile.set(id, parts ? { ...entry, Parts: parts } : entry);
    }
    if (steps.length > 0) await record(survey.ledger, meanwhile);
    await requireNoNewRival(api, planned);
    const keys = steps
      .filter(({ kind }) => kind === "key")
      .map((step): ExpectedWrite => [step, survey.live.get(idOf(step))]);
    for (const batch of batchesOf(keys)) {
      what = "keys";
      await tick("Writing", done, steps.length);
      await writer.writeKeys(batch);
      done += batch.length;
    }
    for (const step of steps.filter(({ kind }) => kind !== "key")) {
      what = `${step.kind} ${quote(step.name)}`;
      await tick("Writing", done, steps.length);
      await writer.write(step);
      done += 1;
    }
    const ids = await readState(survey.api, steps.filter(hasId), tick);
    await record(steps.length > 0 ? await Ledger.read(api) : survey.ledger, withIds(entries, ids));
  } catch (error) {
    const rest = `At least ${done} of ${steps.length} writes are done. Run the same command again to finish.`;
    throw new CliError(`Failed to write ${what}: ${errorText(error)}\n${rest}`, { cause: error });
  }
}

/**
 * The lock holds in one datacenter only, so runs in two datacenters may claim the same global record, such as a policy.
 * Each run lists the record in its own ledger first, and then reads the others' here. So at least one sees the other.
 */
async function requireNoNewRival(api: Transport, { plan, survey, steps }: Planned): Promise<void> {
  const { datacenter, ledger, owned, federation } = survey;
  const claimed = steps.filter((step) => isGlobal(step) && !owned.has(idOf(step)));
  if (claimed.length === 0 || federation.ledgers.size === 0) return;
  const owners = new Owners({ stack: plan.stack, datacenter }, ledger, await federationOf(api, datacenter));
  const taken = claimed.filter((step) => owners.rivalFor(step));
  if (taken.length > 0) throw new CliError(`a stack in another datacenter has just claimed ${some(taken)}`);
}

/** Reads the written records back, except for keys. Consul or another version may accept a write, and store less. */
async function verify(
  { startAgent, tick, clock }: Applier,
  { survey, steps, courses, entries }: Planned,
): Promise<void> {
  const ids = [...new Set(steps.filter(({ kind }) => kind !== "key").map(idOf))];
  const named = survey.named.filter(({ kind }) => kind !== "key");
  let differing = ids;
  for (const pauseMs of [0, ...VERIFY_PAUSES_MS]) {
    if (differing.length === 0) return;
    await clock.sleep(pauseMs);
    const live = new Map(await readState(survey.api, named, tick));
    for (const [id, each] of live) if (each.kind === "node") live.set(id, ownShareOf(each, {}, entries.get(id)));
    const { agent, state } = await rehearsalOf(live, named, () => startAgent(survey.datacenter), tick);
    await agent.close();
    const hashNow = (id: string): string => hashOf(namedBy(id), (state.get(id) ?? live.get(id))?.body ?? null);
    differing = ids.filter((id) => hashNow(id) !== courses.get(id)!.at(-1));
  }
  if (differing.length > 0)
    throw new CliError(
      `All writes were accepted, but ${differing.length} records read back otherwise, such as ${differing[0]}. "proconsul plan" shows how.`,
    );
}
