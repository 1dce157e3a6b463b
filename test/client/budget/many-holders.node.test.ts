// A process with many locks and registrations, whose agent is far away.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import { lockFlags } from "../../../src/client/locks/lock.ts";
import { Random } from "../../../src/util/random.ts";
import { InstantClock } from "./instant-clock.ts";

const COUNT = 1_000;
const TTL_MS = 15_000;
const headers = new Headers({ "X-Consul-Index": "1", "X-Proconsul-Idempotency": "honoured" });

/** Grants all that it is asked for, after 150 ms. */
function distantAgent(clock: InstantClock) {
  const holders = new Map<string, string>();
  const beats = new Map<string, number[]>();
  const answer = (path: string, query: URLSearchParams, method?: string): unknown => {
    if (path === "session/create") return { ID: `${clock.random()}` };
    if (path.startsWith("session/renew/")) return [{}];
    if (path.startsWith("agent/check/update/")) beats.set(path, [...(beats.get(path) ?? []), clock.now()]);
    if (query.has("acquire")) holders.set(path, query.get("acquire")!);
    if (!path.startsWith("kv/") || method !== "GET") return path === "agent/services" ? {} : true;
    return holders.has(path) ? [{ Flags: Number(lockFlags), Session: holders.get(path), ModifyIndex: 1 }] : undefined;
  };
  const fetch = async (url: string, { method, signal }: RequestInit) => {
    const { pathname, searchParams: query } = new URL(url);
    await clock.sleep(150 + (query.has("index") ? Number.parseInt(query.get("wait")!, 10) : 0), signal!);
    const body = JSON.stringify(answer(pathname.replace(/^\/v1\/(once\/)?/, ""), query, method));
    return { status: body ? 200 : 404, ok: !!body, headers, text: async () => body ?? "" } as Response;
  };
  return { fetch, beats };
}

// An address on loopback may be a tunnel.
for (const where of [{ address: "127.0.0.1:8500" }, { addresses: ["a", "b", "c"] }])
  test(`1,000 locks and 1,000 registrations hold at a round trip of 150 ms: ${JSON.stringify(where)}`, async () => {
    const random = new Random(1);
    const clock = new InstantClock(() => random.float());
    const { fetch, beats } = distantAgent(clock);
    const client = createClient({ ...where, clock, fetch });
    const ids = Array.from({ length: COUNT }, (_, at) => `${at}`);
    const errors: unknown[] = [];
    const onError = (error: unknown) => void errors.push(error);
    const locks: AbortSignal[] = [];
    for (const ID of ids) {
      client.lock(`lock/${ID}`, { onError }).then(({ lost }) => locks.push(lost), onError);
      client.register({ Name: "web", ID, Address: "10.0.0.1" }, { ttlMs: TTL_MS, onError }).catch(onError);
    }
    await clock.advance(60_000);

    assert.deepEqual(errors.slice(0, 3), []);
    assert.deepEqual([locks.length, locks.filter((lost) => lost.aborted).length], [COUNT, 0]);
    const gaps = [...beats.values()].flatMap((times) => times.map((at, n) => (times[n + 1] ?? clock.now()) - at));
    assert.equal(beats.size, COUNT);
    assert.ok(Math.max(...gaps) < TTL_MS, `${Math.max(...gaps)} ms without a heartbeat`);
  });
