import assert from "node:assert/strict";
import { test } from "node:test";
import { Gossip } from "../../src/gossip/gossip.ts";
import { LAMPORT_TIME_MAX } from "../../src/gossip/lamport.ts";
import { isAnswer } from "../../src/gossip/message-check.ts";
import { checkOptions, GOSSIP_LIMITS, LAN_TIMINGS, WAN_TIMINGS } from "../../src/gossip/options.ts";
import type {
  GossipAnswer,
  GossipInput,
  GossipLimits,
  GossipOptions,
  GossipTimings,
  MemberRecord,
  Request,
  Update,
  ProtocolVersions,
} from "../../src/gossip/types.ts";
import { AssertionError } from "../../src/util/assert.ts";
import { Random } from "../../src/util/random.ts";
import { optionsOf } from "./network.ts";
import { recordOf } from "./transcript.ts";

// Invalid messages and host mistakes are dropped, counted or answered. They never cause an exception.

function machine(...members: string[]): Gossip {
  const gossip = new Gossip(optionsOf("me"));
  gossip.step(0, { type: "start" });
  for (const name of members)
    request(gossip, {
      type: "rumours",
      from: name,
      updates: [{ type: "alive", incarnation: 1, member: recordOf(name) }],
    });
  return gossip;
}

let lastRequest = 0;
function request(gossip: Gossip, message: Request): GossipAnswer {
  lastRequest += 1;
  const answers = gossip
    .step(0, { type: "request", id: lastRequest, from: "x:1", message })
    .flatMap((effect) => (effect.type === "respond" ? [effect] : []));
  assert.equal(answers.length, 1, "answered once");
  assert.equal(answers[0]!.id, lastRequest);
  return answers[0]!.message;
}

const wrong = (message: object): Request => message as unknown as Request;
const record = (change: object): MemberRecord => ({ ...recordOf("b"), ...change });

test("gossip: malformed requests are refused", () => {
  const state = { members: [], time: 1, eventTime: 1, events: [] };
  const row = { member: recordOf("b"), incarnation: 1, state: "alive", leaving: false, time: 0 };
  const rows: [string, object][] = [
    ["unknown type", { type: "steal", from: "b" }],
    ["no sender", { type: "rumours", updates: [] }],
    ["empty sender", { type: "rumours", from: "", updates: [] }],
    ["long sender", { type: "rumours", from: "x".repeat(129), updates: [] }],
    ["no updates", { type: "rumours", from: "b" }],
    ["too many updates", { type: "rumours", from: "b", updates: Array.from({ length: 5000 }, () => ({})) }],
    ["no target", { type: "ping", from: "b", updates: [], received: 0 }],
    ["received no count", { type: "ping", from: "b", target: "me", updates: [], received: -1 }],
    ["endless help", { type: "indirect-ping", from: "b", target: "c", updates: [], timeoutMs: Infinity }],
    ["no help", { type: "indirect-ping", from: "b", target: "c", updates: [], timeoutMs: 0 }],
    ["no state", { type: "push-pull", from: "b", join: false }],
    ["no members", { type: "push-pull", from: "b", join: false, state: { ...state, members: {} } }],
    [
      "strange state",
      { type: "push-pull", from: "b", join: false, state: { ...state, members: [{ ...row, state: "great" }] } },
    ],
    [
      "time beyond all",
      { type: "push-pull", from: "b", join: false, state: { ...state, time: Number.MAX_SAFE_INTEGER } },
    ],
    [
      "an event that is none",
      {
        type: "push-pull",
        from: "b",
        join: false,
        state: { ...state, events: [{ type: "dead", name: "b", incarnation: 1, from: "b" }] },
      },
    ],
  ];
  for (const [what, message] of rows) {
    const gossip = machine();
    const answer = request(gossip, wrong(message));
    assert.equal(answer.type === "refused" && answer.reason, "malformed", what);
    assert.equal(gossip.dropped.malformed, 1, what);
    assert.equal(gossip.counts.alive, 1, what);
  }
});

test("gossip drops invalid updates but applies valid updates from the same message", () => {
  const event = { type: "user-event", time: 5, name: "e", payload: new Uint8Array(), coalesce: false };
  const rows: [string, unknown][] = [
    ["nothing", null],
    ["a word", "alive"],
    ["unknown type", { type: "undead", name: "b" }],
    ["negative incarnation", { type: "alive", incarnation: -1, member: recordOf("b") }],
    ["incarnation that leaves no room", { type: "alive", incarnation: Number.MAX_SAFE_INTEGER, member: recordOf("b") }],
    ["fraction", { type: "suspect", name: "me", incarnation: 1.5, from: "c" }],
    ["no record", { type: "alive", incarnation: 1 }],
    ["neither address nor hub", { type: "alive", incarnation: 1, member: record({ address: "" }) }],
    ["address and hub", { type: "alive", incarnation: 1, member: record({ hub: "c" }) }],
    ["tag that is no text", { type: "alive", incarnation: 1, member: record({ tags: { a: 1 } }) }],
    ["large tags", { type: "alive", incarnation: 1, member: record({ tags: { a: "x".repeat(3000) } }) }],
    ["no versions", { type: "alive", incarnation: 1, member: record({ versions: null }) }],
    ["nobody", { type: "dead", name: "", incarnation: 1, from: "c" }],
    ["far future", { type: "join-intent", name: "b", time: 2 ** 50 }],
    ["prune unsaid", { type: "leave-intent", name: "b", time: 5 }],
    ["large event", { ...event, payload: new Uint8Array(600) }],
    ["event without bytes", { ...event, payload: "text" }],
  ];
  for (const [what, update] of rows) {
    const gossip = machine();
    const good: Update = { type: "alive", incarnation: 1, member: recordOf("good") };
    request(gossip, { type: "rumours", from: "b", updates: [update as Update, good] });
    assert.equal(gossip.dropped.malformed, 1, what);
    assert.deepEqual(
      gossip.members.map(({ name }) => name),
      ["good", "me"],
      what,
    );
    assert.equal(gossip.self.incarnation, 1, what);
  }
});

test('gossip treats names and tags such as "constructor" as ordinary strings', () => {
  const gossip = machine("constructor", "__proto__");
  assert.equal(gossip.counts.alive, 3);
  assert.equal(gossip.member("toString"), null);
  assert.equal(gossip.member("__proto__")?.status, "alive");
});

test("gossip ignores malformed and unsolicited answers", () => {
  const answers: unknown[] = [
    null,
    { type: "ack" },
    {
      type: "ack",
      from: "b",
      updates: [],
      sequence: 0,
      coordinate: { Vec: ["x"], Error: 1, Adjustment: 0, Height: 0 },
    },
    { type: "push-pull-answer", from: "b", state: {} },
    { type: "holder", from: "b", address: 5 },
    { type: "refused" },
    { type: "yes", from: "b" },
  ];
  for (const message of answers) {
    const gossip = machine("b");
    gossip.step(0, { type: "join", ref: 1, addresses: ["z:1"], ignoreOld: false });
    const effects = gossip.step(0, { type: "reply", id: 1, message: message as GossipAnswer });
    assert.equal(gossip.dropped.malformed, 1, JSON.stringify(message));
    assert.deepEqual(
      effects.map(({ type }) => type),
      ["joined"],
      JSON.stringify(message),
    );
    gossip.step(0, { type: "reply", id: 1, message: { type: "nack", from: "b", updates: [] } });
    gossip.step(0, { type: "failed", id: 99, reason: "timeout" });
    assert.equal(gossip.dropped.unexpected, 2);
  }
});

test("gossip treats a well-formed answer of the wrong type as a missing answer", () => {
  const gossip = machine("b");
  gossip.step(0, { type: "join", ref: 1, addresses: ["z:1"], ignoreOld: false });
  const [joined] = gossip.step(0, { type: "reply", id: 1, message: { type: "nack", from: "b", updates: [] } });
  assert.deepEqual(joined, {
    type: "joined",
    ref: 1,
    contacted: 0,
    failures: [{ address: "z:1", reason: "malformed", text: "" }],
  });
});

test("gossip: invalid inputs are dropped", () => {
  const early = new Gossip(optionsOf("me"));
  assert.deepEqual(early.step(0, { type: "timeout" }), []);
  assert.equal(early.dropped.unexpected, 1);
  const gossip = machine("b");
  const before = gossip.members;
  for (const input of [
    { type: "start" },
    { type: "heard", name: "nobody" },
    { type: "loop-delay", ms: Number.NaN },
    { type: "timeout" },
    { type: "timeout" },
  ] as GossipInput[]) {
    assert.deepEqual(gossip.step(0, input), [], input.type);
  }
  assert.deepEqual(gossip.members, before);
  assert.equal(gossip.healthScore, 0);
});

test("gossip relays a limited number of indirect probes, and nacks the excess", () => {
  const gossip = machine("b", "c");
  let calls = 0;
  let nacks = 0;
  for (let i = 0; i < 1000; i += 1) {
    for (const effect of gossip.step(0, {
      type: "request",
      id: i,
      from: "x:1",
      message: { type: "indirect-ping", from: "b", target: "c", timeoutMs: 1000, updates: [] },
    })) {
      if (effect.type === "call") calls += 1;
      else if (effect.type === "respond" && effect.message.type === "nack") nacks += 1;
    }
  }
  assert.deepEqual([calls, nacks], [GOSSIP_LIMITS.relays, 1000 - GOSSIP_LIMITS.relays]);
  assert.equal(gossip.dropped.overload, nacks);
});

test("gossip limits and expires the buffered intents for unknown members", () => {
  const gossip = machine("b");
  for (let i = 0; i < 5000; i += 1) {
    request(gossip, { type: "rumours", from: "b", updates: [{ type: "join-intent", name: `n${i}`, time: 5 }] });
  }
  assert.equal(gossip.dropped.overload, 5000 - 4096);
});

test("gossip: a message with the maximum Lamport time does not block later joins", () => {
  const gossip = machine("b");
  const last: Update = { type: "join-intent", name: "nobody", time: LAMPORT_TIME_MAX };
  request(gossip, {
    type: "rumours",
    from: "b",
    updates: [last, { ...last, type: "leave-intent", name: "me", prune: false }],
  });
  const state = { members: [], time: 1, eventTime: 1, events: [] };
  const answer = request(gossip, { type: "push-pull", from: "c", join: true, state });
  assert.ok(isAnswer(answer, GOSSIP_LIMITS), "what it knows is taken for right");
});

test("gossip answers every random message of the right types without throwing", () => {
  const random = new Random(7);
  const names = ["me", "b", "c", "d", "spoke"];
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
  const update = (): Update => {
    const name = pick(names);
    const incarnation = random.below(6);
    switch (random.below(6)) {
      case 0:
        return {
          type: "alive",
          incarnation,
          member:
            name === "spoke"
              ? { ...recordOf(name), address: "", hub: pick(names) }
              : { ...recordOf(name), address: pick([`${name}:8301`, "other:1"]) },
        };
      case 1:
        return { type: "suspect", name, incarnation, from: pick(names) };
      case 2:
        return { type: "dead", name, incarnation, from: pick(names) };
      case 3:
        return { type: "join-intent", name, time: random.below(50) };
      case 4:
        return { type: "leave-intent", name, time: random.below(50), prune: random.below(4) === 0 };
      default:
        return { type: "user-event", time: random.below(50), name: "e", payload: new Uint8Array(), coalesce: false };
    }
  };
  const updates = (): Update[] => Array.from({ length: random.below(4) }, update);
  const message = (): Request => {
    const from = pick(names);
    switch (random.below(5)) {
      case 0:
        return { type: "ping", from, target: pick(["me", "x"]), updates: updates(), received: random.below(3) };
      case 1:
        return { type: "indirect-ping", from, target: pick(names), timeoutMs: 100, updates: updates() };
      case 2:
        return { type: "rumours", from, updates: updates() };
      case 3:
        return { type: "who-holds", from, name: pick(names) };
      default:
        return {
          type: "push-pull",
          from,
          join: random.below(2) === 0,
          state: {
            time: random.below(50),
            eventTime: random.below(50),
            events: [],
            members: [
              {
                member: { ...recordOf("d") },
                incarnation: random.below(6),
                state: pick(["alive", "suspect", "dead", "left"] as const),
                leaving: random.below(2) === 0,
                time: random.below(50),
              },
            ],
          },
        };
    }
  };
  for (const address of ["me:8301", ""]) {
    const gossip = new Gossip(optionsOf("me", { address, seed: 3 }));
    let now = 0;
    gossip.step(now, { type: "start" });
    const open: number[] = [];
    const waiting = new Set<number>();
    for (let i = 0; i < 20_000; i += 1) {
      now += random.below(40);
      const draw = random.below(10);
      let input: GossipInput = { type: "timeout" };
      if (draw < 5) {
        input = { type: "request", id: i, from: "x:1", message: message() };
        waiting.add(i);
      } else if (draw < 8 && open.length > 0) {
        const id = open.splice(random.below(open.length), 1)[0]!;
        const answers: GossipAnswer[] = [
          { type: "ack", from: pick(names), updates: updates(), coordinate: null, sequence: 0 },
          { type: "nack", from: pick(names), updates: updates() },
          { type: "holder", from: pick(names), address: "other:1" },
          { type: "refused", reason: "left", text: "" },
        ];
        input =
          random.below(3) === 0
            ? { type: "failed", id, reason: "timeout" }
            : { type: "reply", id, message: pick(answers) };
      } else if (random.below(200) === 0) {
        input = { type: "join", ref: i, addresses: ["b:8301", "other:1"], ignoreOld: false };
      }
      for (const effect of gossip.step(now, input)) {
        if (effect.type === "call") open.push(effect.id);
        if (effect.type === "respond") assert.ok(waiting.delete(effect.id), "answered once");
      }
      const counts = gossip.counts;
      assert.equal(counts.alive + counts.leaving + counts.left + counts.failed, gossip.members.length);
      assert.equal(gossip.self.status, "alive");
    }
    for (const id of open) {
      for (const effect of gossip.step(now, { type: "failed", id, reason: "unreachable" })) {
        if (effect.type === "respond") waiting.delete(effect.id);
      }
    }
    assert.equal(waiting.size, 0, "all are answered once the helpers' calls have ended");
    assert.equal(gossip.dropped.malformed, 0);
  }
});

test("gossip options have the right defaults, and contradictory options are refused", () => {
  for (const timings of [LAN_TIMINGS, WAN_TIMINGS]) checkOptions(optionsOf("me", { timings }));
  const timings = (change: Partial<GossipTimings>): Partial<GossipOptions> => ({
    timings: { ...LAN_TIMINGS, ...change },
  });
  const limits = (change: Partial<GossipLimits>): Partial<GossipOptions> => ({
    limits: { ...GOSSIP_LIMITS, ...change },
  });
  const versions = (change: Partial<ProtocolVersions>): Partial<GossipOptions> => ({
    versions: { ...optionsOf("me").versions, ...change },
  });
  const rows: [why: string, ...changes: Partial<GossipOptions>[]][] = [
    ["a member needs a name", { name: "" }, { name: "x".repeat(129) }],
    ["the tags are larger", { tags: { a: "x".repeat(5000) } }],
    ["probeTimeoutMs must be positive", timings({ probeTimeoutMs: 0 })],
    ["must be longer than probeTimeoutMs", timings({ probeTimeoutMs: 1000 })],
    [
      "gossip needs an interval and at least one recipient",
      timings({ gossipIntervalMs: 0 }),
      timings({ gossipNodes: 0 }),
    ],
    ["multipliers must be", timings({ suspicionMult: 0 }), timings({ retransmitMult: 0 })],
    ["suspicionMaxTimeoutMult must be", timings({ suspicionMaxTimeoutMult: 0 })],
    ["awarenessMaxMultiplier must be", timings({ awarenessMaxMultiplier: 0 })],
    ["pushPullIntervalMs must be", timings({ pushPullIntervalMs: 0 })],
    ["intervals must be positive", timings({ reapIntervalMs: 0 }), timings({ reconnectIntervalMs: 0 })],
    ["limits must be positive", limits({ piggybackBytes: 0 }), limits({ eventBuffer: 0 }), limits({ queueDepth: 0 })],
    ["versions must be in order", versions({ protocolCurrent: 9 }), versions({ protocolMin: 3 })],
  ];
  for (const [why, ...changes] of rows)
    for (const change of changes)
      assert.throws(
        () => new Gossip(optionsOf("me", change)),
        (error) => error instanceof AssertionError && error.message.includes(why),
        `${why}: ${JSON.stringify(change)}`,
      );
  assert.equal(WAN_TIMINGS.probeIntervalMs, 5000);
  assert.equal(WAN_TIMINGS.gossipNodes, 3, "as Consul has it, not as memberlist's WAN profile");
});
