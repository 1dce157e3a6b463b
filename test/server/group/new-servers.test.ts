// Which servers a leader adds to its group.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ConfigurationChange } from "../../../src/raft/types.ts";
import { NewServers, type ServerReport } from "../../../src/server/group/new-servers.ts";

/** The leader "a" of a group with "b", in the cluster "ours" at format version 6. */
function leader({ leading = true, address = "a:8300" } = {}) {
  const changes: ConfigurationChange[] = [];
  const warnings: string[] = [];
  const group = {
    servers: ["a", "b"].map((id) => ({ id, address: `${id}:8300`, voter: true })),
    recovery: { isDropped: (id: string) => id === "dropped", isUnchecked: (id: string) => id === "unchecked" },
    change: async (change: ConfigurationChange) => void changes.push(change),
  };
  const servers = new NewServers({
    server: { leading, raft: { id: "a" }, group },
    address,
    clusterId: () => "ours",
    formatVersion: () => 6,
    log: (level, message) => void (level === "warn" && warnings.push(message)),
  });
  return { servers, changes, warnings };
}

const report = (id: string, fields: Partial<ServerReport> = {}): ServerReport => ({
  member: { id, name: id },
  address: `${id}:8300`,
  state: "empty",
  cluster: "",
  levels: { max: 6 },
  ...fields,
});

for (const [what, other, isChanged, warning] of [
  ["an empty server", report("c"), true],
  ["a server with an older log of this cluster", report("c", { state: "working", cluster: "ours" }), true],
  ["a server that is only held at a lower format version", report("c", { levels: { max: 5, unheld: 6 } }), true],
  ["a listed server at a new address", report("b", { state: "working", address: "new:8300" }), true],
  ["a listed server at its address", report("b"), false],
  ["a server with the log of another cluster", report("c", { state: "working", cluster: "theirs" }), false],
  ["a server with a log of no known cluster", report("c", { state: "begun" }), false],
  ["a server that a recovery has yet to check", report("unchecked"), false],
  ["a server that a recovery left out", report("dropped"), false, /a recovery left its node ID out/],
  ["a server whose build is too old", report("c", { levels: { max: 5 } }), false, /too old/],
] as const)
  test(`${what} ${isChanged ? "changes the group" : "leaves the group as it is"}`, async () => {
    const { servers, changes, warnings } = leader();
    await servers.admit([other]);
    assert.deepEqual(changes, isChanged ? [{ kind: "add", id: other.member.id, address: other.address }] : []);
    await servers.admit([other]);
    assert.equal(warnings.length, warning === undefined ? 0 : 1);
    if (warning !== undefined) assert.match(warnings[0]!, warning);
  });

test("a leader records its own new address", async () => {
  const { servers, changes } = leader({ address: "new:8300" });
  await servers.admit([]);
  assert.deepEqual(changes, [{ kind: "add", id: "a", address: "new:8300" }]);
});

test("a follower changes nothing", async () => {
  const { servers, changes } = leader({ leading: false, address: "new:8300" });
  await servers.admit([report("c")]);
  assert.deepEqual(changes, []);
});
