// A client agent's write at a server that misses one ping, as in a garbage collection with little CPU time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Timers } from "../../../src/host/timers.ts";
import { whileUpstream } from "../../../src/rpc/route/forward-in-datacenter.ts";
import type { Upstream } from "../../../src/rpc/route/route-dependencies.ts";

for (const isBack of [true, false])
  test(`a write ${isBack ? "goes on if its server is heard again" : "fails if its server stays silent"}`, async () => {
    const state = { nowMs: 0, isLost: true, changed() {} };
    const timers = new Timers({ now: () => state.nowMs, wakeAt() {} });
    const peer = { id: "s1", address: "10.0.0.1:8300" };
    const onChange = (changed: () => void) => ((state.changed = changed), () => {});
    const upstream = { peer, onChange, isLost: () => state.isLost } as unknown as Upstream;
    const call = Promise.withResolvers<string>();
    const write = whileUpstream({ timers, upstream }, peer, true, call.promise);
    state.changed();
    state.isLost = !isBack;
    state.nowMs = 500;
    timers.wake();
    call.resolve("written");
    assert.equal(await write.catch(({ code }) => code), isBack ? "written" : "outcome-unknown");
  });
