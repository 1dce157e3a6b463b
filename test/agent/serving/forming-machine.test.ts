// The rules of the machine that forms a cluster, step by step and without an agent.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BootstrapPeer } from "../../../src/agent/serving/bootstrap-rule.ts";
import { FormingMachine } from "../../../src/agent/serving/forming-machine.ts";
import type { FormingEffect, FormingEvent, FormingPermission } from "../../../src/agent/serving/forming-types.ts";
import type { Hello } from "../../../src/agent/serving/server-hello.ts";
import { FORMAT_VERSIONS } from "../../../src/version.ts";

const ALL = ["a", "b", "c"];
const named = (ids: readonly string[]): BootstrapPeer[] => ids.map((id) => ({ id, name: id }));
const FIRST = { servers: ALL.map((id) => ({ id, address: `${id}:8300`, voter: true })), cluster: "id-a" };
const LEVELS = { ...FORMAT_VERSIONS, life: "1", group: 1 };

/** The hello of an empty server that expects three, and reaches the others. */
const hello = (id: string, fields: Partial<Hello> = {}): Hello => ({
  member: { id, name: id, address: id, datacenter: "dc1", status: "alive", server: null },
  address: `${id}:8300`,
  ownExpect: 3,
  state: "empty",
  configuration: { servers: [] },
  first: null,
  knows: [],
  reached: ALL,
  cluster: "",
  proposal: "",
  isDev: false,
  hasHadLeader: false,
  levels: LEVELS,
  ...fields,
});
const promising = (id: string, knows = ALL): Hello => hello(id, { knows, proposal: `id-${id}` });
const working = (id: string, fields: Partial<Hello> = {}): Hello =>
  hello(id, { state: "working", configuration: FIRST, first: FIRST, cluster: "id-a", hasHadLeader: true, ...fields });

const types = (effects: readonly FormingEffect[]): string[] => effects.map(({ type }) => type);
const messages = (effects: readonly FormingEffect[]): string =>
  effects.flatMap((effect) => (effect.type === "log" ? effect.message : [])).join("\n");

/** The server "a". The test plays its host, and sets the fields that the host would read. */
class Server {
  readonly machine = new FormingMachine();
  now = 0;
  own: Partial<Hello> = {};
  peers = ["b", "c"];
  seenEmpty: readonly string[] = [];
  promised: readonly string[] = [];
  isLogDurable = false;
  waitsFor: string | null = null;

  step(event: FormingEvent): FormingEffect[] {
    const own = this.promised.length > 0 ? promising("a", [...this.promised]) : hello("a");
    const local = {
      hello: { ...own, ...this.own },
      seenEmpty: new Set(this.seenEmpty),
      promisedPeers: named(this.promised),
      isLogDurable: this.isLogDurable,
      knowsLeader: false,
      peers: this.peers.map((id) => ({ id, address: `${id}:8300` })),
      waitsFor: this.waitsFor,
    };
    return this.machine.step(this.now, { ...event, local });
  }

  /** Gives the outcome of the call to each peer. */
  answer(...hellos: readonly (Hello | null)[]): FormingEffect[] {
    return hellos.flatMap((each, at) => this.step({ type: "answer", peerId: this.peers[at]!, hello: each }));
  }

  done(): FormingEffect[] {
    return this.step({ type: "done" });
  }

  timeout(): FormingEffect[] {
    this.now = this.machine.deadline!;
    return this.step({ type: "timeout" });
  }
}

function started(permission: FormingPermission, fields: Partial<Server> = {}): Server {
  const server = Object.assign(new Server(), fields);
  server.step({ type: "start", permission });
  return server;
}

/** The ids of the promise that the effects store, or null. */
function promiseIn(effects: readonly FormingEffect[]): string[] | null {
  const task = effects.find((effect) => effect.type === "save-promise");
  assert.ok(task !== undefined);
  return task.promisedPeers?.map(({ id }) => id).sort() ?? null;
}

test("a server promises once all have answered, and does nothing more until that is durable", () => {
  const server = started("expect");
  assert.deepEqual(server.answer(promising("b")), []);
  assert.deepEqual(server.step({ type: "answer", peerId: "c", hello: promising("c") }), [
    { type: "save-promise", seenEmpty: ["b", "c"], promisedPeers: named(ALL) },
  ]);
  assert.deepEqual(server.step({ type: "poll" }), []);
  assert.deepEqual(types(server.timeout()), []);
});

test("Raft gets the first configuration only after it is durable, with the smallest proposal as its ID", () => {
  const server = started("expect", { promised: ALL });
  server.answer(promising("b"), promising("c"));
  assert.deepEqual(server.done(), [{ type: "save-first", first: FIRST, clusterId: "id-a" }]);
  assert.deepEqual(server.done().at(-1), { type: "bootstrap", first: FIRST, clusterId: "id-a" });
  server.own = { state: "begun" };
  assert.deepEqual(types(server.done()), ["polled"]);
});

for (const [what, writesDone] of [
  ["promise", 0],
  ["first configuration", 1],
] as const) {
  const writing = (): Server => {
    const server = started("expect", { promised: ALL });
    server.answer(promising("b"), promising("c"));
    if (writesDone > 0) server.done();
    return server;
  };
  test(`if the ${what} cannot be stored, the round ends without a bootstrap, and another follows`, () => {
    const server = writing();
    assert.deepEqual(types(server.step({ type: "failed" })), ["polled"]);
    assert.deepEqual(types(server.timeout()), ["ask"]);
  });
  test(`a server that gets a log while it stores the ${what} does not bootstrap`, () => {
    const server = writing();
    server.own = { state: "working" };
    assert.deepEqual(types(server.done()), ["polled"]);
  });
}

for (const [what, third] of [
  ["does not answer", null],
  ["has a log", working("c", { configuration: { servers: [] }, first: null })],
  ["expects more servers than there are", hello("c", { ownExpect: 5 })],
  ["cannot call the others", hello("c", { reached: [] })],
] as const)
  test(`a server makes no promise while the third ${what}`, () =>
    assert.equal(promiseIn(started("expect").answer(hello("b"), third)), null));

test("a silent server prevents a promise even if the others are enough", () => {
  const server = started("expect", { peers: ["b", "c", "d"] });
  assert.equal(promiseIn(server.answer(hello("b"), hello("c"), null)), null);
});

for (const [what, knows] of [
  ["none", []],
  ["a larger one", [...ALL, "d"]],
] as const)
  test(`a server that has promised does not bootstrap while another has promised ${what}`, () => {
    const server = started("expect", { promised: ALL });
    server.answer(promising("b"), promising("c", [...knows]));
    assert.deepEqual(types(server.done()), ["polled"]);
  });

test("a promise keeps the servers that have gone out of sight", () => {
  const server = started("expect", { promised: ALL, peers: ["d", "e"] });
  const reached = ["a", "d", "e"];
  assert.deepEqual(promiseIn(server.answer(hello("d", { reached }), hello("e", { reached }))), [...ALL, "d", "e"]);
});

test("a server of another cluster no longer counts", () => {
  const server = started("expect");
  server.step({ type: "hello", hello: hello("c") });
  assert.ok(server.machine.hellos.has("c"));
  server.step({ type: "foreign", id: "c" });
  assert.ok(!server.machine.hellos.has("c"));
});

test("the ID stays out of the first configuration if a server is held at format version 5", () => {
  const server = started("expect", { promised: ALL });
  server.answer(promising("b"), { ...promising("c"), levels: { ...LEVELS, max: 5 } });
  assert.deepEqual(server.done(), [{ type: "save-first", first: { servers: FIRST.servers }, clusterId: "id-a" }]);
});

for (const [atStart, atEnd, promise] of [
  ["join", "join", null],
  ["join", "expect", null],
  ["expect", "join", null],
  ["expect", "expect", ALL],
] as const)
  test(`a round that begins with "${atStart}" and ends with "${atEnd}" makes ${promise === null ? "no" : "a"} promise`, () => {
    const server = started(atStart);
    server.step({ type: "permit", permission: atEnd });
    assert.deepEqual(promiseIn(server.answer(hello("b"), hello("c"))), promise);
  });

test("a server that may only join still keeps a promise that it has made", () => {
  const server = started("join", { promised: ALL });
  server.answer(promising("b"), promising("c"));
  assert.deepEqual(types(server.done()), ["save-first"]);
});

test("a server that missed the bootstrap copies the first configuration", () => {
  const server = started("expect", { promised: ALL, seenEmpty: ["b", "c"] });
  assert.equal(messages(server.answer(working("b"), working("c"))), "");
  assert.deepEqual(server.done(), [{ type: "save-first", first: FIRST, clusterId: "id-a" }]);
});

for (const seenEmpty of [[], ["b"]])
  test(`an empty voter that saw only ${seenEmpty.length} of the others empty has lost its data, says so once, and waits`, () => {
    const server = started("expect", { seenEmpty });
    assert.equal(messages(server.answer(working("b"), working("c"))).match(/its data was lost/g)?.length, 1);
    assert.ok(server.machine.wasLogLost);
    assert.deepEqual(types(server.done()), ["polled"]);
  });

test("a server forgets its promise only once its log is durable", () => {
  const server = started("expect", { promised: ALL, own: { state: "begun" } });
  assert.deepEqual(types(server.answer(hello("b"), hello("c"))), ["polled"]);
  server.isLogDurable = true;
  server.timeout();
  assert.deepEqual(types(server.answer(hello("b"), hello("c"))), ["forget"]);
});

test('"alone" starts a cluster at once, unless there is a log, and a lone server then needs no deadline', () => {
  for (const [state, effects] of [
    ["empty", ["bootstrap-alone"]],
    ["working", ["polled"]],
  ] as const) {
    const server = Object.assign(new Server(), { own: { state }, peers: [] });
    assert.deepEqual(types(server.step({ type: "start", permission: "alone" })), effects);
    assert.equal(server.machine.deadline, null);
  }
});

for (const [what, permission, fields, isAlone] of [
  ["a search that finds nobody", "search", {}, true],
  ["a search beside a member that goes first", "search", { waitsFor: "b" }, false],
  ["a search by a server that has promised", "search", { promised: ALL }, false],
  ['"expect" without other servers', "expect", {}, false],
  ['"join" without other servers', "join", {}, false],
] as const)
  test(`${what} ${isAlone ? "ends in a" : "starts no"} cluster of one`, () => {
    const server = started(permission, { ...fields, peers: [] });
    assert.equal(types(server.timeout()).includes("bootstrap-alone"), isAlone);
    assert.equal(server.now, 5000);
  });

test("a search goes on until its reason to wait has gone, and ends when the server has been added", () => {
  for (const [state, isAlone] of [
    ["empty", true],
    ["working", false],
  ] as const) {
    const server = started("search", { waitsFor: "b", peers: [] });
    assert.match(messages(server.timeout()), /waits for the cluster of another member/);
    assert.equal(messages(server.timeout()), "");
    Object.assign(server, { waitsFor: null, own: { state } });
    assert.equal(types(server.timeout()).includes("bootstrap-alone"), isAlone);
    assert.ok(!server.machine.isSearching);
  }
});

test("a server that joins the pool during a lone server's round is asked in the next", () => {
  const server = started("expect", { peers: [] });
  server.step({ type: "poll" });
  assert.deepEqual(types(server.timeout()), ["save-promise"]);
  server.peers = ["b"];
  server.step({ type: "poll" });
  server.done();
  assert.deepEqual(types(server.timeout()), ["ask"]);
  assert.equal(server.now, 250);
});

test("outcomes that belong to no call or task are dropped", () => {
  const server = started("expect", { promised: ALL });
  assert.deepEqual(server.done(), []);
  server.answer(promising("b"), hello("c"));
  assert.deepEqual(server.answer(promising("b"), promising("c")), []);
  assert.deepEqual(types(server.done()), ["polled"]);
  assert.deepEqual(server.done(), []);
});
