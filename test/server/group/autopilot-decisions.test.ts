import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupHealth, ServerHealth } from "../../../src/endpoint/server-group.ts";
import { type MembershipSettings, nextChange } from "../../../src/server/group/autopilot.ts";

const SETTINGS: MembershipSettings = { cleanupDeadServers: true, minQuorum: 0, stabilizationMs: 10_000 };

function server(id: string, more: Partial<ServerHealth> = {}): ServerHealth {
  return {
    id,
    name: id,
    address: `${id}:8300`,
    memberStatus: "alive",
    version: "1",
    meta: {},
    voter: true,
    witness: id === "w",
    readReplica: id.startsWith("r"),
    leader: id === "a",
    lastContactMs: 0,
    lastTerm: 1,
    lastIndex: 1,
    healthy: true,
    diverged: false,
    stableSinceMs: 0,
    stableMs: 100_000,
    ...more,
  };
}

const of = (...servers: ServerHealth[]): GroupHealth => ({ servers, healthy: true, failureTolerance: 0 });
const failed = (id: string, more: Partial<ServerHealth> = {}): ServerHealth =>
  server(id, { memberStatus: "failed", healthy: false, ...more });
const left = (id: string): ServerHealth => server(id, { memberStatus: "left", healthy: false });
const sick = (id: string): ServerHealth => server(id, { healthy: false });
const replica = (id: string): ServerHealth => server(id, { voter: false });

type Row = [name: string, health: GroupHealth, settings: Partial<MembershipSettings>, wanted: string];
const rows: readonly Row[] = [
  ["all servers are healthy", of(server("a"), server("b"), server("c")), {}, ""],
  ["a non-voter is stable", of(server("a"), server("b", { voter: false })), {}, "promote b"],
  ["a read replica is stable", of(server("a"), replica("r")), {}, ""],
  ["a read replica has failed", of(server("a"), failed("r", { voter: false })), {}, "remove r"],
  ["a read replica is a voter", of(server("a"), server("b"), server("r")), {}, "demote r"],
  ["a read replica is the leader", of(server("b"), server("r", { leader: true })), {}, "demote r"],
  ["two read replicas are voters", of(server("b"), server("r1", { leader: true }), server("r2")), {}, "demote r2"],
  ["a read replica is the only voter", of(server("r", { leader: true })), {}, ""],
  ["all voters are read replicas", of(server("r1", { leader: true }), server("r2"), server("r3")), {}, ""],
  [
    "the only voters are read replicas and a witness",
    of(server("r1", { leader: true }), server("r2"), server("w")),
    {},
    "",
  ],
  ["the quorum needs a read replica", of(server("a"), sick("b"), server("r")), {}, ""],
  ["MinQuorum needs a read replica", of(server("a"), server("b"), server("r")), { minQuorum: 3 }, ""],
  [
    "a read replica is a voter, and a non-voter awaits promotion",
    of(server("a"), server("r"), replica("b")),
    {},
    "promote b",
  ],
  ["two servers have a witness and a read replica", of(server("a"), server("b"), server("w"), replica("r")), {}, ""],
  ["a non-voter is not yet stable", of(server("a"), server("b", { voter: false, stableMs: 9999 })), {}, ""],
  ["a non-voter is unhealthy", of(server("a"), server("b", { voter: false, healthy: false })), {}, ""],
  [
    "a non-voter meets a shorter stabilization time",
    of(server("a"), server("b", { voter: false, stableMs: 3000 })),
    { stabilizationMs: 3000 },
    "promote b",
  ],
  [
    "two servers have a new witness",
    of(server("a"), server("b"), server("w", { voter: false, stableMs: 0 })),
    {},
    "promote w",
  ],
  ["a new witness does not respond", of(server("a"), server("b"), failed("w", { voter: false })), {}, ""],
  ["two servers and their witness are healthy", of(server("a"), server("b"), server("w")), {}, ""],
  [
    "a witness has been silent for a long time",
    of(server("a"), server("b"), failed("w", { memberStatus: "none", lastContactMs: 1e9 })),
    {},
    "",
  ],
  ["one of two servers with a witness has failed", of(server("a"), failed("b"), server("w")), {}, ""],
  ["one of two servers with a witness has left", of(server("a"), left("b"), server("w")), {}, "remove b"],
  ["a single server has a witness", of(server("a"), server("w")), {}, "remove w"],
  ["three servers have a witness", of(server("a"), server("b"), server("c"), server("w")), {}, "remove w"],
  [
    "one of three servers with a witness failed long ago",
    of(server("a"), failed("b"), server("c"), server("w")),
    {},
    "remove b",
  ],
  [
    "one of three servers with a witness has just failed",
    of(server("a"), failed("b", { stableMs: 0 }), server("c"), server("w")),
    {},
    "",
  ],
  ["one of three servers has failed", of(server("a"), server("b"), failed("c")), {}, ""],
  ["one of four servers has failed", of(server("a"), server("b"), failed("c"), server("d")), {}, "remove c"],
  [
    "a server has failed, with cleanup off",
    of(server("a"), server("b"), failed("c")),
    { cleanupDeadServers: false },
    "",
  ],
  ["one of two servers has failed", of(server("a"), failed("b")), {}, ""],
  ["two of three servers have failed", of(server("a"), failed("b"), failed("c")), {}, ""],
  [
    "two of five servers have failed",
    of(server("a"), server("b"), server("c"), failed("d"), failed("e")),
    {},
    "remove d",
  ],
  ["two of four servers have failed", of(server("a"), server("b"), failed("c"), failed("d")), {}, ""],
  [
    "one of three servers has failed, with min_quorum 3",
    of(server("a"), server("b"), failed("c")),
    { minQuorum: 3 },
    "",
  ],
  [
    "one of four servers has failed, with min_quorum 3",
    of(server("a"), server("b"), server("c"), failed("d")),
    { minQuorum: 3 },
    "remove d",
  ],
  [
    "a server has left, with min_quorum 3 and cleanup off",
    of(server("a"), server("b"), left("c")),
    { minQuorum: 3, cleanupDeadServers: false },
    "remove c",
  ],
  ["one of two servers has left", of(server("a"), left("b")), {}, "remove b"],
  ["two of four servers have left", of(server("a"), server("b"), left("c"), left("d")), {}, "remove c"],
  ["two of three servers have left", of(server("a"), left("b"), left("c")), {}, ""],
  [
    "min_quorum keeps a failed server, and another has left",
    of(server("a"), server("b"), server("e"), failed("c"), left("d")),
    { minQuorum: 5 },
    "remove d",
  ],
  [
    "a non-voter and one of two voters have failed",
    of(server("a"), failed("b"), failed("c", { voter: false })),
    {},
    "remove c",
  ],
  [
    "a server has failed and its replacement is stable",
    of(server("a"), server("b"), failed("c"), server("d", { voter: false })),
    {},
    "promote d",
  ],
  [
    "a new ID has a server's address, with min_quorum 3 and cleanup off",
    of(
      server("a"),
      server("b"),
      server("c", { memberStatus: "none", healthy: false, stableMs: 0 }),
      server("d", { address: "c:8300", voter: false, stableMs: 0 }),
    ),
    { minQuorum: 3, cleanupDeadServers: false },
    "remove c",
  ],
  ["the leader is marked as failed", of(failed("a"), server("b"), server("c")), {}, ""],
  [
    "a server is unknown to gossip and silent for a minute",
    of(
      server("a"),
      server("b"),
      server("c", { memberStatus: "none", healthy: false, lastContactMs: 60_000 }),
      server("d"),
    ),
    {},
    "remove c",
  ],
  [
    "a server is unknown to gossip just after a leader change",
    of(
      server("a"),
      server("b"),
      server("c", { memberStatus: "none", healthy: false, lastContactMs: Infinity, stableMs: 2000 }),
    ),
    {},
    "",
  ],
  [
    "a server is unknown to gossip but responds",
    of(server("a"), server("b"), server("c", { memberStatus: "none", healthy: false })),
    {},
    "",
  ],
];
for (const [name, health, settings, wanted] of rows) {
  test(`autopilot: ${name} (action: ${wanted || "none"})`, () => {
    const change = nextChange(health, { ...SETTINGS, ...settings });
    assert.equal(change === null ? "" : `${change.kind} ${change.id}`, wanted);
  });
}
