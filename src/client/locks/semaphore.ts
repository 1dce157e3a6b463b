// Semaphores built on keys and sessions. They use the same recipe as Consul's clients, so both can share a prefix:
// https://developer.hashicorp.com/consul/tutorials/developer-configuration/distributed-semaphore
import { inLane } from "../budget/budget.ts";
import { text } from "../kv/codec.ts";
import { parseJson, stringifyJson } from "../json.ts";
import type { Lock, LockClient, LockOptions, PatientLockOptions } from "./lock.ts";
import { acquire, LockConflict } from "./lock.ts";
import type { KeyValue } from "../types.ts";
import { checkedPrefix } from "../kv/prefix.ts";

/** The flags that mark a key as part of a semaphore; the same in every client. */
export const semaphoreFlags = 0xe0f69a2baa414de0n;

/** Waits indefinitely for one of `limit` slots at `prefix`. @throws LockConflict, ClientError */
export function acquireSemaphore(
  client: LockClient,
  prefix: string,
  limit: number,
  options?: PatientLockOptions,
): Promise<Lock>;
/**
 * Waits for one of `limit` slots at `prefix`. Returns null after `tryForMs`, an abort or the client's `close`.
 * @throws LockConflict (also if the semaphore has a different limit), ClientError
 */
export function acquireSemaphore(
  client: LockClient,
  prefix: string,
  limit: number,
  options?: LockOptions,
): Promise<Lock | null>;
/** Implements both overloads. */
export async function acquireSemaphore(
  client: LockClient,
  prefix: string,
  limit: number,
  options: LockOptions = {},
): Promise<Lock | null> {
  const { kv } = client;
  const base = checkedPrefix(prefix).replace(/\/+$/, "");
  const lockKey = `${base}/.lock`;
  const contender = (session: string): string => `${base}/${session}`;
  // The servers' lock delay guards a key, but not a slot of a semaphore. So with `takeoverMs`, a dead holder keeps its
  // slot until the lock delay of its contender key is over.
  const awaitsDelays = options.takeoverMs !== undefined;
  const slots = (entries: KeyValue[]): { index: number; limit: number; holders: Set<string>; dead: string[] } => {
    const entry = entries.find(({ Key }) => Key === lockKey);
    if (entry !== undefined && Number(entry.Flags) !== Number(semaphoreFlags))
      throw new LockConflict("Existing key does not match semaphore use");
    if (entry === undefined || entry.Value.length === 0)
      return { index: entry?.ModifyIndex ?? 0, limit, holders: new Set(), dead: [] };
    const stored = Object(parseJson(text.decode(entry.Value))) as {
      Limit: number;
      Holders?: Record<string, boolean> | null;
    };
    // A holder is dead if its session no longer holds a contender key.
    const alive = new Set(entries.map(({ Session }) => Session));
    const listed = Object.keys(stored.Holders ?? {});
    const holders = new Set(listed.filter((session) => alive.has(session)));
    const dead = awaitsDelays ? listed.filter((session) => !alive.has(session)) : [];
    return { index: entry.ModifyIndex, limit: stored.Limit, holders, dead };
  };
  /** Deletes a dead holder's key. False while its delay runs, which shows only in that nobody can lock it. */
  const bury = async (dead: string, session: string, signal: AbortSignal): Promise<boolean> =>
    (await kv.put(contender(dead), "", inLane("background", { acquire: session, flags: semaphoreFlags, signal }))) &&
    kv.delete(contender(dead), inLane("background", { signal }));
  const store = (index: number, holders: Set<string>, signal: AbortSignal): Promise<boolean> => {
    const Holders = Object.fromEntries([...holders].map((session) => [session, true]));
    return kv.put(
      lockKey,
      stringifyJson({ Limit: limit, Holders }),
      inLane("background", { cas: index, flags: semaphoreFlags, signal }),
    );
  };
  return acquire(client, options, "Consul API Semaphore", {
    async key(session, signal) {
      const entered = await kv.put(
        contender(session),
        options.value ?? "",
        inLane("background", { acquire: session, flags: semaphoreFlags, signal }),
      );
      if (!entered) throw new LockConflict("Failed to make contender entry");
      return contender(session);
    },
    read: (wait) => kv.list(`${base}/`, inLane("background", wait)),
    async attempt(entries, session, timed) {
      const found = slots(entries);
      if (found.limit !== limit)
        throw new LockConflict(`Semaphore limit conflict: the key says ${found.limit}, ${limit} was asked for`);
      // The reply to an earlier attempt was lost.
      if (found.holders.has(session)) return "ours";
      if (found.holders.size >= limit) return "taken";
      for (const dead of found.dead)
        if (!(await timed((signal) => bury(dead, session, signal)))) found.holders.add(dead);
      if (found.holders.size >= limit) return "refused";
      return (await timed((signal) => store(found.index, found.holders.add(session), signal))) ? "ours" : "again";
    },
    // The key that lists the holders is the one written last.
    fence: (entries, session) =>
      slots(entries).holders.has(session) && entries.reduce((most, { ModifyIndex }) => Math.max(most, ModifyIndex), 0),
    async release(session, signal) {
      for (;;) {
        const found = slots((await kv.list(`${base}/`, inLane("background", { signal }))).value);
        for (const dead of found.dead) found.holders.add(dead);
        if (!found.holders.delete(session) || (await store(found.index, found.holders, signal))) break;
      }
      await kv.delete(contender(session), inLane("background", { signal }));
    },
    leave: (session, signal) => kv.delete(contender(session), inLane("background", { signal })),
    async cleanUp() {
      const found = slots((await kv.list(`${base}/`)).value);
      if (found.index === 0) return true;
      return found.holders.size + found.dead.length === 0 && kv.delete(lockKey, { cas: found.index });
    },
  });
}
