// The limits of a request to Consul, on a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Agent } from "../../../../src/agent/agent.ts";
import type { ConsulCall } from "../../../../src/features/migration/agent-migration.ts";
import { type CallProgress, ConsulAdmin, ConsulLink } from "../../../../src/features/migration/live/consul-api.ts";
import { Timers } from "../../../../src/host/timers.ts";
import { unlessAborted } from "../../../../src/host/unless-aborted.ts";
import { VirtualClock } from "../../../host/virtual-clock.ts";

const LIST: ConsulCall = { method: "GET", target: "/v1/kv/?recurse" };

/** A link to a Consul that never finishes a reply. */
function slowConsul() {
  const clock = new VirtualClock();
  const timers = new Timers(clock);
  clock.wake = () => timers.wake();
  const agent = { timers, config: { nodeName: "s1" } } as Agent;
  const calls: CallProgress[] = [];
  const errors: string[] = [];
  const link = new ConsulLink(agent, (_call, _token, signal, progress) => {
    calls.push(progress!);
    return unlessAborted(new Promise(() => {}), signal);
  });
  const note = (error: Error & { code: string }) => errors.push(`${error.code}: ${error.message}`);
  /** Lets time pass, and does `each` with every call once a second. */
  async function pass(seconds: number, each: (call: CallProgress) => void = () => {}): Promise<void> {
    for (let at = 0; at < seconds; at++) {
      clock.advance(1000);
      for (const call of calls) each(call);
    }
    await new Promise((resolve) => setImmediate(resolve));
  }
  return { agent, link, errors, note, pass, send: (call: ConsulCall) => void link.send(call, "").catch(note) };
}

test("a reply may take an hour at the lowest rate, and ends when Consul falls silent", async () => {
  const { errors, pass, send } = slowConsul();
  send(LIST);
  await pass(3600, ({ received }) => received(2000));
  await pass(14);
  assert.deepEqual(errors, []);
  await pass(1);
  assert.deepEqual(errors, ["unreachable: Server s1 got no reply from Consul: timed out after 7200000 bytes of it"]);
});

test("a reply that trickles ends, unless others share the link with it", async () => {
  for (const [count, failures] of [
    [1, 1],
    [20, 0],
  ] as const) {
    const { errors, pass, send } = slowConsul();
    for (let at = 0; at < count; at++) send(LIST);
    await pass(60, ({ received }) => received(200));
    assert.equal(errors.length, failures);
  }
});

test("a write gets time for what the socket's buffer holds", async () => {
  const { errors, pass, send } = slowConsul();
  send({ method: "PUT", target: "/v1/kv/a", body: new Uint8Array(480_000) });
  await pass(1, ({ sent }) => sent(480_000));
  await pass(44);
  assert.deepEqual(errors, []);
  await pass(1);
  assert.deepEqual(errors, ["outcome-unknown: Server s1 got no reply from Consul: timed out"]);
});

test("a snapshot reports its progress, and is given up with its task", async () => {
  const { agent, link, errors, note, pass } = slowConsul();
  const task = new AbortController();
  void new ConsulAdmin(agent, link, task.signal).snapshot().catch(note);
  await pass(600, ({ received }) => received(30_000));
  assert.deepEqual([errors.length, link.transfer], [0, { Bytes: 18e6 }]);
  task.abort();
  await pass(0);
  assert.deepEqual([errors.length, link.transfer], [1, undefined]);
});
