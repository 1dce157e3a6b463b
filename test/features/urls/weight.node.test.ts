// Many URLs that hang at once, on a leader with little memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { UrlTurns } from "../../../src/features/urls/check-turns.ts";
import type { Timers } from "../../../src/host/timers.ts";
import { startTestAgent } from "../../support/agent.ts";

/** A sixteenth of this holds 32 runs. */
const memoryBytes = 64 * 1024 * 1024;

test("hanging URLs stay within their share, all turn critical, and then leave room for the others", async (t) => {
  const web = { open: 0, most: 0, healthyCalls: 0 };
  const fetch = ({ url, signal }: Request): Promise<Response> => {
    if (url.endsWith("/healthy")) return Promise.resolve(new Response(String(++web.healthyCalls)));
    web.most = Math.max(web.most, ++web.open);
    return new Promise(() => signal.addEventListener("abort", () => web.open--));
  };
  const agent = await startTestAgent({ platform: { fetch, memoryBytes } });
  t.after(() => agent.stop());
  const add = async (Name: string, ID: string): Promise<void> => {
    const Check = { HTTP: `http://192.0.2.7/${ID}`, Interval: "2s", Timeout: "5s", Status: "passing" };
    const reply = await agent.fetch("PUT", "/v1/catalog/register-url", { ID, Name, Address: "192.0.2.7", Check });
    assert.equal(reply.status, 200, reply.text);
  };
  for (let at = 0; at < 50; at++) await add("hung", `hung-${at}`);
  await agent.advance(1000);
  assert.equal(web.most, 16, "one service has half of the places");
  for (let at = 50; at < 150; at++) await add(`hung-${at}`, `hung-${at}`);
  await add("healthy", "healthy");
  await agent.advance(40_000);
  assert.equal(web.most, 32);
  assert.equal((await agent.fetch("GET", "/v1/health/state/critical")).json().length, 150);
  assert.match(JSON.stringify(agent.platform.logs), /The checks of URLs run late/);
  web.healthyCalls = 0;
  await agent.advance(20_000);
  assert.equal(web.healthyCalls, 10);
});

test("a turn starts one run, and a long turn is followed by a rest", () => {
  const due: { ms: number; fire(): void }[] = [];
  const timers = { now: 0, after: (ms: number, fire: () => void) => due.push({ ms, fire }) };
  const turns = new UrlTurns(timers as unknown as Timers, { memoryBytes });
  let started = 0;
  const start = async (): Promise<void> => void started++;
  for (let at = 0; at < 10; at++) turns.add({ groups: [], start }, new AbortController().signal);
  const afterTurnOf = (ms: number): number[] => {
    timers.now += ms;
    due.shift()!.fire();
    return [started, ...due.map((each) => each.ms)];
  };
  assert.deepEqual([0, 1, 21, 40, 5000].map(afterTurnOf), [
    [1, 0],
    [2, 0],
    [2, 40],
    [3, 0],
    [3, 250],
  ]);
});
