// What changes above 200 members. One or two real machines know a few hundred members that never answer.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeAnswer, decodeRequest, encodeAnswer, encodeRequest } from "../../src/codec/gossip-message.ts";
import { Gossip } from "../../src/gossip/gossip.ts";
import { LAN_TIMINGS } from "../../src/gossip/options.ts";
import type {
  GossipAnswer,
  GossipEffect,
  GossipOptions,
  MemberRecord,
  MemberRow,
  Request,
  Update,
} from "../../src/gossip/types.ts";
import { utf8 } from "../../src/util/bytes.ts";
import { optionsOf } from "./network.ts";
import { printUpdate } from "./print.ts";
import { recordOf } from "./transcript.ts";

type Call = GossipEffect & { type: "call" };

const OTHERS = Array.from({ length: 400 }, (_, at) => `m${at}`);
/** Only push-pull's timer fires. */
const NEVER_MS = 1e12;
const TIMINGS = {
  ...LAN_TIMINGS,
  probeIntervalMs: NEVER_MS,
  gossipIntervalMs: NEVER_MS,
  reconnectIntervalMs: NEVER_MS,
};

const alive = (name: string, incarnation = 1): Update => ({ type: "alive", incarnation, member: recordOf(name) });
const dead = (name: string, from = "m0"): Update => ({ type: "dead", name, incarnation: 1, from });
const event = (name: string): Update => ({ type: "user-event", time: 5, name, payload: utf8("x"), coalesce: false });
/** Spokes fill the table, but are never called. */
const spoke = (name: string): MemberRecord => ({ ...recordOf(name), address: "", hub: "far" });

class Member {
  readonly gossip: Gossip;
  now = 0;

  constructor(name: string, change: Partial<GossipOptions> = {}) {
    this.gossip = new Gossip(optionsOf(name, { timings: TIMINGS, ...change }));
    this.gossip.step(0, { type: "start" });
  }

  get queued(): number {
    return this.gossip.queueDepths.members + this.gossip.queueDepths.intents;
  }

  answer(message: Request): GossipAnswer {
    const effects = this.gossip.step(this.now, { type: "request", id: 1, from: "x", message });
    return effects.find((effect) => effect.type === "respond")!.message;
  }

  hear(...updates: Update[]): void {
    this.answer({ type: "rumours", from: "m0", updates });
  }

  merge(records: readonly MemberRecord[], state: MemberRow["state"] = "alive"): void {
    const members = records.map((member) => ({ member, incarnation: 1, state, leaving: false, time: 0 }));
    this.answer({ type: "push-pull", from: "m0", join: false, state: { members, time: 0, eventTime: 0, events: [] } });
  }

  /** Advances time to the next call. */
  nextCall(): Call {
    for (;;) {
      this.now = this.gossip.deadline!;
      const call = this.gossip.step(this.now, { type: "timeout" }).find((effect) => effect.type === "call");
      if (call !== undefined) return call;
    }
  }

  /** Carries the next call, and those that follow from it, to `other`. Returns their types and total size. */
  exchange(other: Member): { types: string[]; bytes: number } {
    const types: string[] = [];
    let bytes = 0;
    for (let call: Call | undefined = this.nextCall(); call !== undefined;) {
      const request = encodeRequest(call.message);
      const answer = encodeAnswer(other.answer(decodeRequest(request)!));
      types.push(call.message.type);
      bytes += request.length + answer.length;
      const effects = this.gossip.step(this.now, { type: "reply", id: call.id, message: decodeAnswer(answer)! });
      call = effects.find((effect) => effect.type === "call");
    }
    return { types, bytes };
  }
}

/** Two members that know each other and the same others. */
function pair(others = OTHERS): [Member, Member] {
  const a = new Member("a");
  const b = new Member("b");
  a.merge([recordOf("b"), ...others.map(spoke)]);
  b.merge([...others.map(spoke).reverse(), recordOf("a")]);
  return [a, b];
}

const spokeAlive = (name: string, incarnation = 1): Update => ({ type: "alive", incarnation, member: spoke(name) });
const listed = ({ gossip }: Member): string[] => gossip.members.map((m) => `${m.name}@${m.incarnation} ${m.status}`);

test("gossip: in-sync members of a large pool exchange a digest 40 times smaller than their full state", () => {
  const [a, b] = pair();
  const digest = a.exchange(b);
  assert.deepEqual(digest.types, ["digest"]);
  // A push-pull carries the whole state in each direction.
  const state = { members: [], time: 0, eventTime: 0, events: [] };
  const whole = 2 * encodeAnswer(b.answer({ type: "push-pull", from: "a", join: false, state })).length;
  assert.ok(digest.bytes < whole / 40, `${digest.bytes} of ${whole} bytes`);
});

test("gossip: the reply to a join leaves out the large state that came with it", () => {
  const [a] = pair();
  const b = new Member("c");
  const join = { type: "join", ref: 1, addresses: [recordOf("c").address], ignoreOld: false } as const;
  const call = a.gossip.step(0, join).find((effect) => effect.type === "call")!;
  const answer = b.answer(call.message);
  assert.ok(answer.type === "push-pull-answer");
  assert.deepEqual(
    answer.state.members.map(({ member }) => member.name),
    ["c"],
  );
  a.gossip.step(0, { type: "reply", id: call.id, message: answer });
  assert.deepEqual(listed(a), listed(b));
});

test("gossip: members of a 200-member pool exchange full states instead of digests", () => {
  const [a, b] = pair(OTHERS.slice(0, 198));
  assert.deepEqual(a.exchange(b).types, ["push-pull"]);
});

for (const [what, updates, check] of [
  ["a new member", [spokeAlive("new")], (one) => one.member("new")?.status === "alive"],
  ["a newer incarnation", [spokeAlive("m7", 2)], (one) => one.member("m7")?.incarnation === 2],
  ["a suspicion", [{ type: "suspect", name: "m7", incarnation: 1, from: "m0" }], (one) => one.states.suspect === 1],
  ["a death, as a suspicion", [dead("m7")], (one) => one.states.suspect === 1],
  [
    "an intent",
    [{ type: "leave-intent", name: "m7", time: 9, prune: false }],
    (one) => one.member("m7")?.status === "leaving",
  ],
  ["a dead member's leave", [dead("m9", "m9")], (one) => one.member("m9")?.status === "left"],
] as [string, Update[], (one: Gossip) => boolean][])
  test(`gossip: a digest exchange syncs ${what} in either direction`, () => {
    for (const knower of [0, 1]) {
      const both = pair();
      for (const one of both) one.hear(dead("m9"));
      both[knower]!.hear(...updates);
      assert.ok(!check(both[1 - knower]!.gossip));
      const { types, bytes } = both[0].exchange(both[1]);
      assert.ok(check(both[1 - knower]!.gossip), `known to ${knower}`);
      assert.ok(types.every((type) => type === "digest") && bytes < 1500, `${types.join()}: ${bytes} bytes`);
    }
  });

test("gossip: a digest exchange syncs user events in both directions", () => {
  const [a, b] = pair();
  a.hear(event("from-a"));
  b.hear(event("from-b"));
  a.exchange(b);
  for (const one of [a, b]) {
    const stale = one.gossip.dropped.stale;
    one.hear(event("from-a"), event("from-b"));
    assert.equal(one.gossip.dropped.stale, stale + 2);
  }
});

test("gossip: departed members that only one side knows do not cause a digest mismatch", () => {
  const [a, b] = pair();
  const { bytes } = a.exchange(b);
  for (let at = 0; at < 100; at += 1) b.hear(spokeAlive(`gone${at}`), dead(`gone${at}`, `gone${at}`));
  assert.ok(a.exchange(b).bytes < bytes + 20);
});

test("gossip: a digest exchange makes a restarted member refute its outdated tags", () => {
  for (const stale of [0, 1]) {
    const both = [new Member("a"), new Member("b")] as const;
    const tagsOf = (at: number): Record<string, string> => (at === stale ? { run: "earlier" } : {});
    both[0].merge([{ ...recordOf("b"), tags: tagsOf(1) }, ...OTHERS.map(spoke)]);
    both[1].merge([{ ...recordOf("a"), tags: tagsOf(0) }, ...OTHERS.map(spoke)]);
    both[0].exchange(both[1]);
    assert.equal(both[stale]!.gossip.self.incarnation, 2);
  }
});

test("gossip: a digest from an unknown member falls back to a full push-pull", () => {
  const [a] = pair();
  const restarted = new Member("b");
  assert.deepEqual(a.exchange(restarted).types, ["digest", "push-pull"]);
  assert.deepEqual(listed(restarted), listed(a));
});

test("gossip: a digest with too few or too many hashes is refused", () => {
  const [a, b] = pair();
  const { message } = a.nextCall();
  assert.ok(message.type === "digest");
  for (const hashes of [[1], [1, 2], [1, 2, -3], Array.from({ length: 4097 }, () => 1)])
    assert.deepEqual(b.answer({ ...message, hashes }), {
      type: "refused",
      reason: "malformed",
      text: "malformed request",
    });
});

test("gossip: a new member of a large pool repeats push-pull with backoff instead of rebroadcasting the pool", () => {
  const [a] = pair();
  assert.equal(a.queued, 0);
  const times = Array.from({ length: 8 }, () => (a.nextCall(), a.now));
  assert.ok(times[0]! <= 4500, `${times[0]} ms`);
  const gapsS = times.slice(1).map((time, at) => Math.round((time - times[at]!) / 1000));
  assert.deepEqual(gapsS, [6, 12, 24, 48, 96, 150, 150]);
  a.merge(["x", "y"].map(spoke));
  assert.equal(a.queued, 2, "a little news is still broadcast");
});

test("gossip: merging after a partition broadcasts the member's own refutation, but not suspicions of other members", () => {
  const [a] = pair();
  a.merge([...OTHERS.map(spoke), recordOf("a")], "dead");
  assert.equal(a.gossip.states.suspect, OTHERS.length);
  const answer = a.answer({ type: "rumours", from: "b", updates: [] });
  assert.deepEqual(answer.type === "ack" && answer.updates.map(printUpdate), ["alive:a@2"]);
});

test("gossip: a burst of joins leaves room in the broadcast queue for a suspicion", () => {
  const [a] = pair();
  for (let at = 0; at < 1000; at += 1) a.hear(alive(`n${at}`), { type: "join-intent", name: `n${at}`, time: 2 });
  assert.deepEqual([a.gossip.size, a.queued], [1402, 128]);
  a.hear({ type: "suspect", name: "n900", incarnation: 1, from: "m0" });
  assert.equal(a.queued, 129);
});

test("gossip: a hub forwards members learned by push-pull to its spoke members", () => {
  const a = new Member("a");
  a.merge([{ ...spoke("own"), hub: "a" }]);
  a.merge(OTHERS.map(spoke));
  const answer = a.answer({ type: "ping", from: "own", target: "a", updates: [], received: 0 });
  assert.equal(answer.type === "ack" && answer.updates.length, 1 + OTHERS.length);
});

test("gossip: a large state is sent to a failed member only after that member responds", () => {
  const timings = { ...TIMINGS, reconnectIntervalMs: 1000, probeIntervalMs: 100, probeTimeoutMs: 50 };
  const a = new Member("a", { timings });
  const b = new Member("b");
  a.merge([recordOf("b"), ...OTHERS.map(spoke)]);
  a.hear(dead("b"), ...OTHERS.map((name) => dead(name)));
  while (a.gossip.member("b")?.status !== "failed") a.gossip.step((a.now = a.gossip.deadline!), { type: "timeout" });
  const call = a.nextCall();
  assert.deepEqual([call.to, call.message.type], ["b:8301", "who-holds"]);
  assert.deepEqual(a.gossip.step(a.now, { type: "failed", id: call.id, reason: "timeout" }), []);
  assert.deepEqual(a.exchange(b).types, ["who-holds", "push-pull"]);
  assert.equal(a.gossip.member("b")?.status, "alive");
});
