// An agent's request routing, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogNode } from "../../../src/endpoint/catalog.ts";
import { kvPut } from "../../../src/endpoint/kv.ts";
import type { LocalServer, Upstream } from "../../../src/rpc/route/route-dependencies.ts";
import type { CallTerms } from "../../../src/rpc/link/liveness.ts";
import { PING_PATH } from "../../../src/rpc/servers/ping.ts";
import { ChangeSignal } from "../../../src/rpc/servers/change-signal.ts";
import { Gate } from "../../../src/rpc/acl-gate.ts";
import type { Peer, PeerClient } from "../../../src/rpc/wire/peer-calls.ts";
import { RequestIds } from "../../../src/rpc/forward/deduplicate-commands.ts";
import { RequestLimits } from "../../../src/rpc/rate-limits.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { Route } from "../../../src/rpc/route/route.ts";
import { ServerList } from "../../../src/rpc/servers/server-list.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Random } from "../../../src/util/random.ts";
import { VirtualTime } from "../../agent/local/local-fixture.ts";
import { testConfig } from "../../support/agent.ts";

test("RPC: a read times out if no server answers", async () => {
  const time = new VirtualTime();
  const { timers } = time;
  let calls = 0;
  const call = async (_peer: Peer, path: string, _body: Uint8Array, { workMs }: CallTerms): Promise<Uint8Array> => {
    if (path === PING_PATH) return new Uint8Array(0);
    calls += 1;
    await new Promise<void>((resolve) => void timers.after(workMs!, resolve));
    throw new OperationalError("timeout", "no answer in time");
  };
  const upstream = new ServerList({ timers, random: new Random(1), ping: async () => {} });
  upstream.update(["a", "b"].map((id) => ({ id, address: `${id}:8300` })));
  const route = new Route({
    server: null,
    upstream,
    topology: { datacenter: "dc1", datacenters: () => ["dc1"] },
    router: null,
    gate: new Gate(null),
    agent: null,
    limits: new RequestLimits(
      testConfig({}),
      () => 0,
      () => {},
    ),
    client: { cluster: () => "", call } as unknown as PeerClient,
    timers,
    now: () => time.now(),
    holdMs: 7000,
  });
  const answer = Promise.resolve(route.query(newRequest(catalogNode, "n", askedBy(""))));
  let ended = "";
  answer.then(
    () => (ended = "answered"),
    (error: OperationalError) => (ended = error.code),
  );
  await time.advance(600_000);
  assert.deepEqual([ended, calls], ["timeout", 2]);
});

test("a server abandons calls lost in a partition when it reconnects to the same leader", async () => {
  const time = new VirtualTime();
  const { timers } = time;
  const leader: Peer = { id: "b", address: "b:8300" };
  let isSilent = false;
  const changed = new ChangeSignal(timers);
  const upstream: Upstream & { peer: Peer | null } = {
    peer: leader,
    isLost: () => false,
    failed: () => {},
    doubt: () => {},
    ping: () => (isSilent ? timers.sleep(1000).then(() => Promise.reject(new Error("no answer"))) : Promise.resolve()),
    onChange: (listener) => changed.onChange(listener),
    untilChange: (timeoutMs) => changed.untilChange(timeoutMs),
  };
  const server = {
    leading: false,
    readable: false,
    alone: false,
    federation: { elsewhere: null },
  } as unknown as LocalServer;
  // Its answer never comes.
  const client = {
    cluster: () => "",
    call: () => new Promise(() => {}),
    requestIds: new RequestIds((length) => new Uint8Array(length)),
  };
  const route = new Route({
    server,
    upstream,
    topology: { datacenter: "dc1", datacenters: () => ["dc1"] },
    router: null,
    gate: new Gate(null),
    agent: null,
    limits: new RequestLimits(
      testConfig({}),
      () => 0,
      () => {},
    ),
    client: client as unknown as PeerClient,
    timers,
    now: () => time.now(),
    holdMs: 7000,
  });
  let ended = "";
  const write = { key: "a", value: new Uint8Array(1), flags: 0 };
  Promise.resolve(route.command(newRequest(kvPut, write, askedBy("")))).catch(
    (error: OperationalError) => (ended = error.code),
  );
  const see = (peer: Peer | null): void => {
    upstream.peer = peer;
    changed.tell();
  };
  await time.advance(3000);
  see(leader);
  await time.advance(3000);
  assert.equal(ended, "", "it was there all the time");
  see(null);
  see(leader);
  await time.advance(3000);
  assert.equal(ended, "", "its connection has survived");
  isSilent = true;
  see(null);
  await time.advance(100);
  see(leader);
  await time.advance(900);
  assert.equal(ended, "", "its answer may be on the way");
  await time.advance(200);
  assert.equal(ended, "outcome-unknown");
});
