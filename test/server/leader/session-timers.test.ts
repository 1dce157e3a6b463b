import assert from "node:assert/strict";
import { test } from "node:test";
import { Timers } from "../../../src/host/timers.ts";
import { SessionTimers } from "../../../src/server/leader/session-timers.ts";
import type { Session } from "../../../src/types/records.ts";
import { VirtualClock } from "../../host/virtual-clock.ts";

const session = (ID: string, TTL: string): Session => ({
  ID,
  TTL,
  Name: "",
  Node: "n1",
  LockDelay: 0,
  Behavior: "release",
  NodeChecks: null,
  ServiceChecks: null,
  CreateIndex: 1,
  ModifyIndex: 1,
});

function setUp(expire: (id: string) => Promise<unknown>): { clock: VirtualClock; sessions: SessionTimers } {
  const clock = new VirtualClock();
  const timers = new Timers(clock);
  clock.wake = () => timers.wake();
  return { clock, sessions: new SessionTimers(timers, expire) };
}

test("a session expires twice its TTL after the last renewal, or never if it has no TTL", () => {
  const ended: string[] = [];
  const { clock, sessions } = setUp(async (id) => ended.push(id));
  sessions.renew(session("a", "10s"));
  sessions.renew(session("b", ""));
  sessions.renew(session("c", "0s"));
  assert.equal(sessions.active, 1);
  clock.advance(15_000);
  sessions.renew(session("a", "10s"));
  clock.advance(19_999);
  assert.deepEqual(ended, []);
  clock.advance(1);
  assert.deepEqual(ended, ["a"]);
});

test("the leader expires sessions in batches, and spares a session that is renewed meanwhile", async () => {
  const ended: string[] = [];
  const { clock, sessions } = setUp(async (id) => ended.push(id));
  for (let i = 0; i < 1000; i++) sessions.renew(session(`s${i}`, "10s"));
  const { wake } = clock;
  const portions: number[] = [];
  clock.wake = () => {
    const before = ended.length;
    wake();
    portions.push(ended.length - before);
    if (portions.length === 1) sessions.renew(session("s999", "10s"));
  };
  clock.advance(20_000);
  assert.equal(Math.max(...portions), 64);
  assert.equal(ended.length, 999);
});

test("session timers are cancelled when a session is removed or leadership ends", () => {
  const { clock, sessions } = setUp(async () => assert.fail("expired"));
  sessions.renew(session("a", "10s"));
  sessions.renew(session("b", "10s"));
  sessions.remove("a");
  sessions.clear();
  assert.equal(sessions.active, 0);
  clock.advance(100_000);
});

test("the leader retries a failed session expiry with backoff, and keeps the locks held meanwhile", async () => {
  const tries: number[] = [];
  const ended: string[] = [];
  let isFull = true;
  const { clock, sessions } = setUp(async (id) => {
    tries.push(clock.at);
    if (isFull) throw new Error("the disk is full");
    ended.push(id);
  });
  const pass = async (minutes: number): Promise<void> => {
    for (let minute = 0; minute < minutes; minute++) {
      clock.advance(60_000);
      // The rejection is handled in a later microtask.
      await Promise.resolve();
      await Promise.resolve();
    }
  };
  sessions.renew(session("a", "10s"));
  await pass(120);
  assert.equal(tries[0], 20_000);
  for (let i = 2; i < 7; i++)
    assert.ok((tries[i] as number) - (tries[i - 1] as number) >= (tries[i - 1] as number) - (tries[i - 2] as number));
  assert.ok(tries.length < 20, `${tries.length} times in two hours`);
  isFull = false;
  await pass(12);
  assert.deepEqual(ended, ["a"]);
});

test("a stalled leader reads the renewals that wait for it, and then expires the other sessions", () => {
  const ended: string[] = [];
  const { clock, sessions } = setUp(async (id) => ended.push(id));
  for (const id of ["alive", "dead"]) sessions.renew(session(id, "10s"));
  clock.at += 60_000;
  clock.advance(1000);
  assert.equal(sessions.leftMs("dead"), 900);
  sessions.renew(session("alive", "10s"));
  clock.advance(1000);
  assert.deepEqual(ended, ["dead"]);
});
