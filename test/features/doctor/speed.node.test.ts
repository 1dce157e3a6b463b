// The check `speed` of `doctor`. test/system/slow-links/doctor-rows.ts has it on real links.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentFacts, Pace } from "../../../src/doctor/facts.ts";
import { Unknown } from "../../../src/doctor/facts.ts";
import { speed } from "../../../src/doctor/speed-check.ts";
import type { LinkFigures } from "../../../src/types/link-figures.ts";
import { Cluster } from "../../server/cluster.ts";
import { examine } from "./doctor-support.ts";

const link = (more: Partial<LinkFigures>): LinkFigures => ({
  From: "a",
  To: "b",
  BetweenVoters: true,
  ByUrl: false,
  RoundTripMs: 1,
  Sent: null,
  Received: null,
  ...more,
});
const THIN = link({ Sent: { BytesPerSecond: 250_000, AgoMs: 1000 }, EntriesBehind: 7 });
const STARVED = { PeriodMs: 30_000, TotalMs: 20_000, LongestMs: 900 };
const SLOW_DISK = { Writes: 10, TotalMs: 4000, LongestMs: 500, StuckMs: 0 };

function problems(a: Partial<Pace>, b: Partial<Pace> | null = {}): string[] {
  const Paces = [
    { Node: "a", Pace: { Links: [], ...a }, Error: "" },
    { Node: "b", Pace: b && { Links: [], ...b }, Error: b ? "" : "no answer", Code: "timeout" },
  ];
  return speed({ Paces, Datacenter: "dc1" } as AgentFacts)!.map((each) =>
    each instanceof Unknown ? `unknown: ${each.why}` : each.Problem,
  );
}

test("a thin link is named once, with its ends, its figures and what lags", () => {
  assert.deepEqual(problems({ Links: [THIN] }, { Links: [link({ From: "b", To: "a", RoundTripMs: 500 })] }), [
    "The link between a and b is thin: its round trip is 1 ms, and it carried 2 Mbit/s to b (1 s ago). Writes wait for this link whenever a majority needs it. b lacks 7 log entries.",
  ]);
});

test("an ocean, a wide link and a link that was thin long ago are no findings", () => {
  const Links = [
    link({ RoundTripMs: 320, Sent: { BytesPerSecond: 5e6, AgoMs: 0 } }),
    link({ To: "c", Sent: { BytesPerSecond: 1000, AgoMs: 301_000 } }),
    link({ To: "d", ByUrl: true, RoundTripMs: 900 }),
  ];
  assert.deepEqual(problems({ Links }), []);
});

test("a starved server explains its disk and its links, and a slow disk explains only itself", () => {
  assert.match(problems({ Links: [THIN] }, { Stalls: STARVED, Disk: SLOW_DISK }).join("|"), /^b is starved[^|]*$/);
  assert.match(problems({ Links: [THIN] }, { Disk: SLOW_DISK }).join("|"), /^The disk of b is slow.*\|The link/);
  assert.deepEqual(problems({}, { Disk: SLOW_DISK, Stalls: { ...STARVED, TotalMs: 2000 } }), []);
});

test("a server that does not answer is not called distant", () => {
  assert.deepEqual(problems({ Links: [link({ RoundTripMs: 3000 })] }, null), [
    "unknown: b did not report its speed: no answer",
  ]);
});

test("a server that was alone for a while is not starved when a second one joins", async (t) => {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  const first = await cluster.untilLeader();
  await cluster.advance(20_000);
  await cluster.join();
  await cluster.advance(3000);
  assert.equal(first.server.group.servers.length, 2);
  assert.ok((await examine(first)).Passed.includes("speed"));
});
