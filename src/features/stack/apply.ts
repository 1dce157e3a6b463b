// Carries out a plan, under the lock. It can stop after any write, and the next run finishes the work.
import { toWrite } from "../../acl/rights.ts";
import { CliError } from "../../cli/cli-error.ts";
import { errorText } from "../../cli/error-text.ts";
import { systemClock } from "../../client/clock.ts";
import type { Transport } from "../../client/transport.ts";
import { quote } from "../../util/quote.ts";
import { hashOf } from "./bodies.ts";
import type { Waivers } from "./guards.ts";
import { hasId } from "./kinds/kind.ts";
import { type Entries, Ledger, namedBy, prefixOf, withIds } from "./ledger.ts";
import { type Clock, Lock, LOCK_KEY } from "./lock.ts";
import { makePlan, type Planned, type Planner } from "./plan.ts";
import { rehearsalOf, type StartAgent } from "./rehearsal.ts";
import { lackedRights } from "./rights.ts";
import { KIND_APIS, readState, type Tick } from "./state.ts";
import { idOf, type Stack } from "./types.ts";
import { batchesOf, type Write, StepWriter } from "./writer.ts";

/** A secondary datacenter shows a write only when it has copied it from the primary. */
const VERIFY_PAUSES_MS = [200, 1000, 4000];

/** What applying needs. */
export interface Applier extends Planner {
  readonly clock: Clock;
  readonly lockWaitMs: number;
}

/** True if `apply` would write anything, be it only the ledger. */
export const hasWork = ({ plan, survey, entries, steps }: Planned): boolean =>
  steps.length > 0 || survey.ledger.writesFor(plan.stack, plan.env, entries).length > 0;

/**
 * Takes the lock, plans again, and writes.
 * @param first a plan without stops that was made before.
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
  const lock = await Lock.take(api, clock, lockWaitMs, () => applier.tick("Waiting for another apply", 0, 0));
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

async function write(api: Transport, planned: Planned, lock: Lock, tick: Tick): Promise<void> {
  const { plan, survey, steps, courses, entries } = planned;
  const writer = new StepWriter(api, survey.live, [lock.guard]);
  let [done, what] = [0, "the stack's ledger"];
  const record = async (ledger: Ledger, all: Entries): Promise<void> => {
    what = "the stack's ledger";
    for (const batch of batchesOf(ledger.writesFor(plan.stack, plan.env, all))) {
      await tick("Writing", done, steps.length);
      await writer.writeKeys(batch);
    }
  };
  try {
    // The ledger first allows every state on the way, so that a later run does not take one for a change by hand.
    const meanwhile = new Map([...survey.owned, ...entries]);
    for (const [id, course] of courses)
      meanwhile.set(id, { ...survey.owned.get(id), ...entries.get(id), Hashes: [...new Set(course)] });
    if (steps.length > 0) await record(survey.ledger, meanwhile);
    const keys = steps.filter(({ kind }) => kind === "key").map((step): Write => [step, survey.live.get(idOf(step))]);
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
    const ids = await readState(api, steps.filter(hasId), tick);
    await record(steps.length > 0 ? await Ledger.read(api) : survey.ledger, withIds(entries, ids));
  } catch (error) {
    const rest = `At least ${done} of ${steps.length} writes are done. Run the same command again to finish.`;
    throw new CliError(`Failed to write ${what}: ${errorText(error)}\n${rest}`, { cause: error });
  }
}

/** A server of another kind or version may take a write, and store less. */
async function verify({ api, startAgent, tick, clock }: Applier, { survey, steps, courses }: Planned): Promise<void> {
  const ids = [...new Set(steps.filter(({ kind }) => kind !== "key").map(idOf))];
  const named = survey.named.filter(({ kind }) => kind !== "key");
  let differing = ids;
  for (const pauseMs of [0, ...VERIFY_PAUSES_MS]) {
    if (differing.length === 0) return;
    await clock.sleep(pauseMs);
    const live = await readState(api, named, tick);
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
