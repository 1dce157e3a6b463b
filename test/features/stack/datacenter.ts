// A datacenter for the tests of `plan` and `apply`, and the properties that must hold against any server.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { startMemoryAgent } from "../../../runtimes/testing/memory-agent.ts";
import type { Transport } from "../../../src/client/transport.ts";
import { apply } from "../../../src/features/stack/apply.ts";
import { dumpOf } from "../../../src/features/stack/dump.ts";
import { readFolder } from "../../../src/features/stack/folder/read.ts";
import { filesOf } from "../../../src/features/stack/folder/write.ts";
import { hasWork, makePlan, type Planned } from "../../../src/features/stack/plan.ts";
import { readState } from "../../../src/features/stack/state.ts";
import { idOf, type Stack, type WantedRecord } from "../../../src/features/stack/types.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { randomRecords } from "./random-stacks.ts";

const WAIVERS = { overwrite: false, deleteAll: true };
const tick = async (): Promise<void> => {};
const clock = {
  now: () => performance.now(),
  sleep: (ms: number) => new Promise<void>((done) => setTimeout(done, Math.min(ms, 50))),
};

export async function datacenter(t: TestContext): Promise<Transport> {
  const agent = await startMemoryAgent("dc1");
  t.after(() => agent.close());
  return agent.transport;
}

export const stackOf = (records: readonly WantedRecord[], name = "infra"): Stack => ({ name, env: "", records });

const applierOf = (api: Transport) => ({ api, startAgent: startMemoryAgent, tick, clock, lockWaitMs: 120_000 });

export const planOf = (api: Transport, stack: Stack): Promise<Planned> => makePlan(applierOf(api), stack, WAIVERS);

export async function applied(api: Transport, stack: Stack): Promise<Planned> {
  const accept = ({ plan }: Planned): void => assert.deepEqual(plan.stops, []);
  const first = await planOf(api, stack);
  accept(first);
  return hasWork(first) ? apply(applierOf(api), stack, WAIVERS, first, accept) : first;
}

export async function assertNothingToDo(api: Transport, stack: Stack, what: string): Promise<void> {
  const planned = await planOf(api, stack);
  assert.deepEqual([planned.plan.changes, planned.plan.stops, hasWork(planned)], [[], [], false], what);
}

/** All settings, with their indexes, by ID. */
export async function everything(api: Transport): Promise<Map<string, unknown>> {
  const state = await readState(api, null, tick);
  return new Map(Array.from(state, ([id, { body, stored }]) => [id, [body, stored.ModifyIndex]]));
}

async function addStrangers(api: Transport): Promise<void> {
  await api.write("PUT", "kv/a/stranger", {}, {}, { a: 1 });
  await api.write("PUT", "config", {}, {}, { Kind: "service-defaults", Name: "stranger", Protocol: "http" });
  await api.write("PUT", "acl/policy", {}, {}, { Name: "stranger", Rules: 'node "a" { policy = "read" }' });
  await api.write(
    "PUT",
    "catalog/register",
    {},
    {},
    { Node: "stranger", Address: "10.9.9.9", Service: { Service: "web" } },
  );
  await api.write("POST", "query", {}, {}, { Name: "stranger", Service: { Service: "web" } });
}

async function dumped(api: Transport): Promise<Stack> {
  const io = new FakeIo([]);
  for (const [path, content] of filesOf((await dumpOf(api, "infra", tick)).records))
    io.files.set(`infra/${path}`, content);
  const { stack, problems } = await readFolder(io, "infra", { env: "", variables: {} });
  assert.deepEqual(problems, []);
  return stackOf(stack.records);
}

/** Applies one random stack over the other, in a datacenter with ACLs that also has records of others. */
export async function assertProperties(api: Transport, seeds: readonly number[], isOld = false): Promise<void> {
  await addStrangers(api);
  const strangers = await everything(api);
  for (const seed of seeds) {
    const stack = stackOf(randomRecords(seed, isOld));
    await applied(api, stack);
    await assertNothingToDo(api, stack, `seed ${seed}: after apply`);
    const now = await everything(api);
    assert.deepEqual([...now.keys()].sort(), [...strangers.keys(), ...stack.records.map(idOf)].sort(), `seed ${seed}`);
    for (const [id, record] of strangers) assert.deepEqual(now.get(id), record, `seed ${seed}: ${id}`);
    const { plan, steps } = await planOf(api, await dumped(api));
    assert.deepEqual([steps, plan.stops], [[], []], `seed ${seed}: after dump`);
  }
  await applied(api, stackOf([]));
  assert.deepEqual(await everything(api), strangers);
  assert.deepEqual((await api.read("kv/proconsul/", {}, { keys: true }, [])).value, []);
}

export const seedsFrom = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, at) => first + at);
