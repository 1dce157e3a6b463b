import assert from "node:assert/strict";
import { test } from "node:test";
import { KINDS, type Offer, usesOf } from "../../../../src/features/mesh/xds/offer.ts";
import type { ResourceKind } from "../../../../src/features/mesh/xds/resources/source.ts";
import {
  CLIENT_TIMEOUT_MS,
  MISSING_TIMEOUT_MS,
  NAME_TIMEOUT_MS,
  type StreamInput,
  StreamMachine,
  type StreamRequest,
} from "../../../../src/features/mesh/xds/stream-machine.ts";
import { Random } from "../../../../src/util/random.ts";
import { ModelEnvoy, offerOf, type Response } from "./model-envoy.ts";

/** Each method returns what the machine sent, as "cluster: a 1, b 2", and its other effects except "subscribed". */
function stream() {
  const machine = new StreamMachine();
  const names = new Map<ResourceKind, readonly string[]>();
  let nowMs = 0;
  const step = (input: StreamInput | null) =>
    machine.step(nowMs, input).flatMap((effect) => {
      if (effect.type !== "send") return effect.type === "subscribed" ? [] : effect.type;
      return `${effect.kind}: ${effect.items.map(({ json }) => json.split(" ").slice(1, 3).join(" ")).join(", ")}`;
    });
  const ask = (kind: ResourceKind, given: readonly string[], more: Partial<StreamRequest> = {}) => {
    names.set(kind, given);
    const { nonce } = machine.subscriptions[kind];
    return step({ type: "request", kind, names: given, version: "", nonce, rejection: null, ...more });
  };
  return {
    machine,
    step,
    ask,
    accept: (kind: ResourceKind) => ask(kind, names.get(kind)!),
    reject: (kind: ResourceKind) => ask(kind, names.get(kind)!, { rejection: "no" }),
    offer: (texts: string[], more?: Partial<Offer>) => step({ type: "offer", offer: offerOf(texts, more) }),
    /** Waits for the deadline, which must be this far away. */
    wait(ms: number) {
      assert.equal(machine.deadline, (nowMs += ms));
      return step(null);
    },
  };
}

const sidecar = (cluster: string, revision = 1) => [
  `cluster ${cluster} ${revision} endpoints:${cluster}`,
  `endpoints ${cluster} 1`,
  "listener l 1 route:r",
  `route r ${cluster} cluster:${cluster}`,
];

/** An Envoy that has accepted `sidecar("a")`. */
function settled() {
  const s = stream();
  s.offer(sidecar("a"));
  const asked = { cluster: [], endpoints: ["a"], listener: [], route: ["r"] };
  for (const [kind, names] of Object.entries(asked) as [ResourceKind, string[]][]) {
    assert.equal(s.ask(kind, names).length, 1);
    assert.deepEqual(s.accept(kind), []);
  }
  return s;
}

test("an empty list is a wildcard only for clusters and listeners, and only until a name was given", () => {
  const s = stream();
  s.offer(["cluster a 1", "cluster b 1", "endpoints a 1"]);
  assert.deepEqual(s.ask("endpoints", []), []);
  assert.deepEqual(s.ask("cluster", []), ["cluster: a 1, b 1"]);
  assert.deepEqual(s.ask("cluster", ["*", "a"]), ["cluster: a 1, b 1"], "a new name is sent again");
  assert.deepEqual(s.ask("cluster", ["a"]), []);
  assert.deepEqual(s.ask("cluster", []), []);
  assert.deepEqual(s.offer(["cluster a 2", "cluster b 2"]), []);
  assert.deepEqual(s.ask("cluster", ["*"]), ["cluster: a 2, b 2"]);
});

test("a version depends on the content alone, and only what has changed is sent", () => {
  const one = stream();
  const other = stream();
  one.offer(["endpoints a 1", "endpoints b 1"]);
  one.ask("endpoints", ["a", "b"]);
  const first = one.machine.subscriptions.endpoints.version;
  one.accept("endpoints");
  assert.deepEqual(one.offer(["endpoints a 1", "endpoints b 1"]), []);
  assert.deepEqual(one.offer(["endpoints a 1", "endpoints b 2"]), ["endpoints: b 2"]);
  other.offer(["endpoints b 2", "endpoints a 1"]);
  other.ask("endpoints", ["b", "a"]);
  assert.equal(one.machine.subscriptions.endpoints.version, other.machine.subscriptions.endpoints.version);
  assert.notEqual(one.machine.subscriptions.endpoints.version, first);
});

test("a client that has not answered, or whose connection is full, gets only the latest", () => {
  const s = stream();
  s.ask("endpoints", ["a"]);
  assert.deepEqual(s.offer(["endpoints a 1"]), ["endpoints: a 1"]);
  assert.deepEqual([...s.offer(["endpoints a 2"]), ...s.offer(["endpoints a 3"])], []);
  assert.deepEqual(s.accept("endpoints"), ["endpoints: a 3"]);
  s.offer(["endpoints a 4"]);
  assert.deepEqual(s.wait(CLIENT_TIMEOUT_MS), ["endpoints: a 4"]);
  s.step({ type: "pause" });
  assert.deepEqual([...s.accept("endpoints"), ...s.offer(["endpoints a 5"]), ...s.offer(["endpoints a 6"])], []);
  assert.deepEqual(s.step({ type: "resume" }), ["endpoints: a 6"]);
});

test("a stale nonce answers nothing, but its names count", () => {
  const s = stream();
  s.offer(["route a 1", "route b 1"]);
  assert.deepEqual(s.ask("route", ["a"], { nonce: "from an earlier stream", rejection: "old" }), ["route: a 1"]);
  assert.deepEqual(s.ask("route", ["b"], { nonce: "", rejection: "old" }), []);
  assert.deepEqual(s.ask("route", ["a", "b"]), ["route: a 1, b 1"], "it dropped `a` in between");
});

test("a rejection is reported once, is not sent again, and stands until its resource is replaced", () => {
  const s = stream();
  const { route } = s.machine.subscriptions;
  s.offer(["route a 1"]);
  s.ask("route", ["a", "b"]);
  assert.deepEqual(s.reject("route"), ["rejected"]);
  assert.deepEqual([...s.reject("route"), ...s.offer(["route a 1"])], []);
  assert.deepEqual(s.offer(["route a 1", "route b 1"]), ["route: b 1"]);
  s.accept("route");
  assert.equal(route.rejection, "no");
  s.offer(["route a 2", "route b 1"]);
  s.accept("route");
  assert.equal(route.rejection, null);
});

test("a route moves to a new cluster only when that is warm, and the old one goes last", () => {
  const s = settled();
  assert.deepEqual(s.offer(sidecar("b")), ["cluster: b 1, a 1"]);
  assert.deepEqual(s.ask("endpoints", ["a", "b"]), ["endpoints: b 1"]);
  assert.deepEqual(s.accept("endpoints"), []);
  assert.deepEqual(s.accept("cluster"), ["route: r b"]);
  assert.deepEqual(s.accept("route"), ["cluster: b 1"]);
});

test("a cluster stays while the client has rejected the route that replaces it", () => {
  const s = settled();
  s.offer(sidecar("b"));
  s.ask("endpoints", ["a", "b"]);
  s.accept("endpoints");
  s.accept("cluster");
  assert.deepEqual(s.reject("route"), ["rejected"]);
});

test("a cluster that the client never warms holds up only its own route, and not for ever", () => {
  const s = settled();
  s.ask("extension", ["rbac"]);
  assert.deepEqual(s.offer([...sidecar("b"), "listener in 1", "extension rbac 1"]), [
    "cluster: b 1, a 1",
    "listener: l 1, in 1",
    "extension: rbac 1",
  ]);
  assert.deepEqual(s.wait(CLIENT_TIMEOUT_MS), ["route: r b"]);
});

const UNREAD: Record<string, [string[], Partial<Offer>?]> = {
  loading: [sidecar("b").toSpliced(1, 1)],
  "a stand-in": [sidecar("b").with(1, "endpoints b stand-in")],
  incomplete: [sidecar("b").with(1, "endpoints b incomplete")],
  "out of date": [sidecar("b").with(1, "endpoints b 0"), { behind: new Set(["b"]) }],
};
for (const [how, unread] of Object.entries(UNREAD)) {
  test(`a route waits without a limit while its new endpoints are ${how}`, () => {
    const s = settled();
    assert.deepEqual(s.offer(...unread), ["cluster: b 1, a 1"]);
    s.ask("endpoints", ["a", "b"]);
    assert.deepEqual([...s.accept("endpoints"), ...s.accept("cluster"), s.machine.deadline], [null]);
    const sent = [...s.offer(sidecar("b")), ...s.accept("endpoints")];
    assert.deepEqual(sent, ["endpoints: b 1", "route: r b"]);
  });

  test(`so does that of a client that asks for clusters by name, while they are ${how}`, () => {
    const s = stream();
    s.offer(sidecar("a"));
    assert.deepEqual([...s.ask("route", ["r"]), ...s.accept("route")], ["route: r a"]);
    assert.deepEqual([...s.offer(...unread), s.machine.deadline], [null]);
    assert.deepEqual(s.offer(sidecar("b")), ["route: r b"]);
  });
}

test("an Envoy that reconnects keeps its clusters, listeners and routes while new endpoints are loading", () => {
  const s = stream();
  s.offer([...sidecar("b").toSpliced(1, 1), "listener tcp 1 cluster:b"]);
  const asked = { cluster: [], endpoints: ["a"], listener: [], route: ["r"] };
  for (const [kind, names] of Object.entries(asked) as [ResourceKind, string[]][])
    assert.deepEqual(s.ask(kind, names, { version: "v" }), []);
  assert.equal(s.machine.deadline, null);
  assert.deepEqual(s.offer([...sidecar("b"), "listener tcp 1 cluster:b"]), ["cluster: b 1"]);
});

test("secrets follow the endpoints of a changed cluster, and secrets and intentions a changed listener", () => {
  const s = stream();
  const offer = (cluster: number, listener: number) =>
    s.offer([
      `cluster a ${cluster} secret:out endpoints:a`,
      `listener l ${listener} secret:in extension:rbac`,
      ..."endpoints a 1,secret in 1,secret out 1,extension rbac 1".split(","),
    ]);
  offer(1, 1);
  const asked = { cluster: [], endpoints: ["a"], listener: [], secret: ["in", "out"], extension: ["rbac"] };
  for (const [kind, names] of Object.entries(asked) as [ResourceKind, string[]][]) {
    s.ask(kind, names);
    if (kind !== "endpoints") s.accept(kind);
  }
  assert.deepEqual(offer(2, 1), ["cluster: a 2"]);
  assert.deepEqual(s.accept("endpoints"), ["endpoints: a 1", "secret: out 1"]);
  s.accept("secret");
  assert.deepEqual(offer(2, 2), ["listener: l 2", "extension: rbac 1", "secret: in 1"]);
});

test("endpoints follow a changed cluster, and routes a changed listener", () => {
  const s = settled();
  assert.deepEqual(s.offer(sidecar("a", 2).with(2, "listener l 2 route:r")), [
    "cluster: a 2",
    "endpoints: a 1",
    "listener: l 2",
    "route: r a",
  ]);
});

test("a client that reconnects is sent no set that lacks a name which is still loading", () => {
  const s = stream();
  assert.deepEqual([...s.ask("listener", ["a", "b"]), ...s.ask("cluster", [])], []);
  assert.deepEqual(s.offer(["listener a 1"], { whole: "loading" }), []);
  assert.equal(s.machine.deadline, null);
  assert.deepEqual(s.offer(["listener a 1", "listener b 1"], { whole: "loading" }), ["listener: a 1, b 1"]);
  s.accept("listener");
  assert.deepEqual(s.offer(["listener a 2"], { whole: "loading" }), ["listener: a 2, b 1"]);
});

test("a name that is absent, broken or slow does not hold up the others for ever", () => {
  const s = stream();
  const lacking = (why: "absent" | "broken") => ({ lacking: [{ kind: "listener", name: "b", why }] as const });
  s.ask("listener", ["b"]);
  assert.deepEqual(s.offer([], lacking("broken")), [], "an empty set would only delete it");
  assert.equal(s.machine.deadline, null);
  s.ask("listener", ["a", "b"]);
  assert.deepEqual(s.offer(["listener a 1"], lacking("broken")), []);
  assert.deepEqual(s.wait(NAME_TIMEOUT_MS), ["listener: a 1"]);
  s.accept("listener");
  assert.deepEqual(s.offer(["listener a 2"], lacking("absent")), ["listener: a 2"]);
  s.ask("listener", ["a", "slow"]);
  s.offer(["listener a 3"]);
  assert.deepEqual(s.wait(NAME_TIMEOUT_MS), ["listener: a 3"]);
});

test("without a proxy, a new sidecar waits, and one that has listeners loses them", () => {
  const fresh = stream();
  const back = stream();
  const running = settled();
  fresh.ask("listener", []);
  assert.deepEqual(fresh.offer([], { whole: "missing" }), []);
  assert.equal(fresh.machine.deadline, null);
  back.ask("listener", [], { version: "v" });
  assert.deepEqual(back.offer([], { whole: "missing" }), []);
  assert.deepEqual(back.wait(MISSING_TIMEOUT_MS), ["listener: "]);
  assert.deepEqual(running.offer([], { whole: "missing" }), ["listener: "]);
  running.accept("listener");
  assert.deepEqual(running.ask("route", []), ["cluster: "]);
});

test("a stand-in lets a new cluster get warm, and never replaces what the client may have", () => {
  const fresh = stream();
  const back = stream();
  const running = settled();
  const offer = sidecar("a").with(1, "endpoints a stand-in");
  fresh.offer(offer);
  assert.deepEqual(fresh.ask("endpoints", ["a"]), ["endpoints: a stand-in"]);
  assert.deepEqual(running.offer(offer), []);
  back.offer(offer);
  assert.deepEqual(back.ask("endpoints", ["a"], { version: "v" }), []);
  back.ask("route", ["r"], { version: "v" });
  back.accept("route");
  back.ask("cluster", [], { version: "v" });
  back.accept("cluster");
  assert.deepEqual(back.offer([...offer, "listener tcp 1 cluster:a"]), []);
  assert.deepEqual(back.ask("listener", []), ["listener: l 1, tcp 1", "route: r a"]);
  assert.deepEqual(back.offer([...sidecar("a"), "listener tcp 1 cluster:a"]), ["endpoints: a 1"]);
});

test("incomplete endpoints replace those that were sent, but not those from an earlier stream", () => {
  const back = stream();
  const running = settled();
  const offer = sidecar("a").with(1, "endpoints a incomplete");
  assert.deepEqual(running.offer(offer), ["endpoints: a incomplete"]);
  back.offer(offer);
  assert.deepEqual(back.ask("endpoints", ["a"], { version: "v" }), []);
  assert.deepEqual(back.offer(sidecar("a")), ["endpoints: a 1"]);
});

test("too many names, or too long a one, end the stream", () => {
  const names = Array.from({ length: 10_001 }, (_, at) => `n${at}`);
  assert.deepEqual(stream().ask("route", names.slice(1)), []);
  for (const bad of [names, ["n".repeat(1025)]]) {
    const s = stream();
    s.ask("route", ["a"]);
    assert.deepEqual(s.ask("cluster", bad), ["exhausted"]);
    assert.deepEqual(s.offer(["route a 1"]), []);
  }
});

test("the names that a resource uses are found at any depth", () => {
  const tls = { tls_certificate_sds_secret_configs: [{ name: "leaf", sds_config: {} }] };
  const names = (kind: ResourceKind, body: Record<string, unknown>) =>
    usesOf({ kind, name: "own", body }).map((used) => `${used.kind}:${used.name}`);
  assert.deepEqual(names("cluster", { eds_cluster_config: {}, tls }), ["secret:leaf", "endpoints:own"]);
  const routes = [{ route: { cluster: "a" } }, { route: { weighted_clusters: { clusters: [{ name: "b" }] } } }];
  assert.deepEqual(names("route", { virtual_hosts: [{ routes }] }), ["cluster:a", "cluster:b"]);
  const filters = [{ name: "rbac", config_discovery: {} }, { typed_config: { rds: { route_config_name: "r" } } }];
  assert.deepEqual(names("listener", { filters }), ["extension:rbac", "route:r"]);
});

function randomOffer(random: Random): Offer {
  const pick = (count: number) => random.next() % count;
  const texts: string[] = [];
  const clusters = new Set<string>();
  const cluster = () => {
    const name = `c${pick(5)}`;
    clusters.add(name);
    return `cluster:${name}`;
  };
  for (const name of ["l0", "l1", "l2"]) {
    const form = pick(4);
    const route = `${name}-r${pick(2)}`;
    if (form === 1) texts.push(`listener ${name} ${pick(2)} ${cluster()}`);
    if (form > 1)
      texts.push(`listener ${name} ${pick(2)} route:${route}`, `route ${route} 1 ${cluster()} ${cluster()}`);
  }
  for (const name of clusters)
    texts.push(`cluster ${name} ${pick(2)} endpoints:${name}`, `endpoints ${name} ${pick(2)}`);
  return offerOf(texts);
}

test("under random changes and delays, Envoy never has a path to a missing cluster, and ends up with the offer", () => {
  for (let seed = 200; seed < 260; seed++) {
    const random = new Random(seed);
    const machine = new StreamMachine();
    const envoy = new ModelEnvoy();
    const inbox: Response[] = [];
    // The clock stands still, so no timeout can hide a deadlock.
    const step = (input: StreamInput) => inbox.push(...machine.step(0, input).filter((each) => each.type === "send"));
    let offer = offerOf([]);
    for (let turn = 0; turn < 120 || inbox.length + envoy.outbox.length > 0; turn++) {
      assert.ok(turn < 1000, `seed ${seed} does not come to rest`);
      const choice = turn === 119 ? 1 : turn < 119 ? random.next() % 12 : 2 + (random.next() % 10);
      if (choice === 0) step({ type: "offer", offer: (offer = randomOffer(random)) });
      else if (choice === 1) step({ type: turn < 119 && random.next() % 3 === 0 ? "pause" : "resume" });
      else if (choice < 7 && envoy.outbox.length > 0) step({ type: "request", ...envoy.outbox.shift()! });
      else if (inbox.length > 0) envoy.take(inbox.shift()!);
      assert.deepEqual(envoy.brokenPaths, [], `seed ${seed}, turn ${turn}`);
    }
    const texts = (of: Offer["items"]) =>
      KINDS.flatMap((kind) => [...of[kind].values()].map(({ json }) => json)).sort();
    assert.deepEqual([texts(envoy.active), texts(envoy.warming)], [texts(offer.items), []], `seed ${seed}`);
    assert.equal(machine.deadline, null);
  }
});
