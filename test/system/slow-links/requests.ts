// What the users of a scene do, through the HTTP API and DNS, and the outcomes that several rows check.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { Resolver } from "node:dns/promises";
import { eventually, pace, WAIT_MS_MAX } from "../../support/eventually.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { CROSSES_ONCE } from "./overhead.ts";

export const DNS_PORT = 8600;
/** The management token, where ACLs are on. Other agents ignore it. */
export const TOKEN = "11111111-2222-3333-4444-555555555555";
const FILL_VALUE_BYTES = 50_000;
const SMALL_CALL_PAUSE_MS = 250;

export const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** Load that outlasts a failed scene must end, because the scene's addresses are gone. */
const assertRunning = (agent: ServerProcess): void => assert.ok(agent.isRunning, `${agent.name} has ended`);

/** Returns a reply that has the status 200. @throws Error for any other */
export async function ask(
  agent: ServerProcess,
  method: string,
  path: string,
  body?: string | Uint8Array<ArrayBuffer>,
): Promise<Response> {
  assertRunning(agent);
  const reply = await fetch(`${agent.base}/v1/${path}`, {
    method,
    headers: { "X-Consul-Token": TOKEN },
    signal: AbortSignal.timeout(WAIT_MS_MAX),
    ...(body === undefined ? {} : { body }),
  });
  if (reply.status !== 200)
    throw new Error(`${method} ${path} at ${agent.name}: ${reply.status} ${await reply.text()}`);
  return reply;
}

export const get = async <T>(agent: ServerProcess, path: string): Promise<T> =>
  (await ask(agent, "GET", path)).json() as Promise<T>;

export const send = async <T>(agent: ServerProcess, path: string, body: unknown, method = "PUT"): Promise<T> =>
  (await ask(agent, method, path, JSON.stringify(body))).json() as Promise<T>;

export async function put(agent: ServerProcess, key: string, value: string | Uint8Array<ArrayBuffer>): Promise<true> {
  assert.equal(await (await ask(agent, "PUT", `kv/${key}`, value)).json(), true, `the write of ${key}`);
  return true;
}

/** Does `work` for each number below `count`, ten at a time. */
export async function inBatches(count: number, work: (at: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += 10)
    await Promise.all(times(Math.min(10, count - from), (at) => work(from + at)));
}

/** Writes random values under `fill/`, which no compression shrinks. Returns their number. */
export async function fill(agent: ServerProcess, bytes: number): Promise<number> {
  const count = bytes / FILL_VALUE_BYTES;
  await inBatches(count, (at) => put(agent, `fill/${at}`, randomBytes(FILL_VALUE_BYTES)));
  return count;
}

/** @throws Error for NXDOMAIN, an empty answer or none */
export function resolve(agent: ServerProcess, name: string): Promise<string[]> {
  assertRunning(agent);
  const resolver = new Resolver({ timeout: 30_000, tries: 1 });
  resolver.setServers([`${agent.host}:${DNS_PORT}`]);
  return resolver.resolve4(name);
}

export const raftFigure = async (server: ServerProcess, name: string): Promise<number> =>
  Number((await get<{ Stats: { raft: Record<string, string> } }>(server, "agent/self")).Stats.raft[name]);

/** Runs `work`, and checks that no server has begun a new term meanwhile. */
export async function withoutElection(servers: readonly ServerProcess[], work: () => Promise<void>): Promise<void> {
  const terms = (): Promise<number[]> => Promise.all(servers.map((server) => raftFigure(server, "term")));
  const before = Math.max(...(await terms()));
  await work();
  assert.equal(Math.max(...(await terms())), before, "there was an election");
}

/** Runs `work`, and repeats each of `calls` until it has ended. The first failure of any of them ends the test. */
export async function beside(calls: readonly (() => Promise<unknown>)[], work: () => Promise<unknown>): Promise<void> {
  let isOver = false;
  const repeat = async (call: () => Promise<unknown>): Promise<void> => {
    for (;;) {
      await call().catch((error: Error) => assert.fail(`a small call failed: ${error.message}`));
      if (isOver) return;
      await pace(SMALL_CALL_PAUSE_MS);
    }
  };
  await Promise.all([work().finally(() => (isOver = true)), ...calls.map(repeat)]).finally(() => (isOver = true));
}

/** Reads a count of bytes. */
type Meter = () => Promise<number>;

/**
 * Waits until a transfer has ended. It fails as soon as a link has carried more than twice the payload, so a transfer
 * that starts again and again does not use up the test's patience.
 */
export async function untilTransferred(
  what: string,
  payloadBytes: number,
  meters: readonly Meter[],
  hasArrived: () => boolean | Promise<boolean>,
): Promise<void> {
  let carried: number[] = [];
  await eventually(
    () => `${what}; bytes carried: ${carried.join(" and ")}`,
    async () => {
      const isDone = await hasArrived();
      carried = await Promise.all(meters.map((read) => read()));
      const most = Math.max(...carried);
      assert.ok(most <= CROSSES_ONCE * payloadBytes, `${what}: a link has carried ${most} bytes for ${payloadBytes}`);
      return isDone;
    },
  );
  // Otherwise the payload took another way, or was compressed, and the link was not put to the test.
  assert.ok(
    Math.min(...carried) >= payloadBytes / 2,
    `${what}: only ${carried.join(" and ")} of ${payloadBytes} bytes`,
  );
}

/** The same for a transfer that ends with `work`. */
export async function transfer(
  what: string,
  payloadBytes: number,
  meters: readonly Meter[],
  work: () => Promise<unknown>,
): Promise<void> {
  let isDone = false;
  await Promise.all([
    work().finally(() => (isDone = true)),
    untilTransferred(what, payloadBytes, meters, () => isDone),
  ]);
}

/** Lists what `fill` wrote, and checks that all of it is there. */
export async function listFilled(agent: ServerProcess, count: number, query = ""): Promise<void> {
  const entries = await get<{ Value: string }[]>(agent, `kv/fill/?recurse${query}`);
  assert.deepEqual(
    entries.map(({ Value }) => Buffer.byteLength(Value, "base64")),
    times(count, () => FILL_VALUE_BYTES),
  );
}
