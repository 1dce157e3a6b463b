import assert from "node:assert/strict";
import { test } from "node:test";
import { type MemberAdmission, vetoOf } from "../../src/gossip/admission.ts";
import type { MemberTable } from "../../src/gossip/member-table.ts";
import type { MemberRecord, MergeRule, ProtocolVersions } from "../../src/gossip/types.ts";

const versions: ProtocolVersions = {
  protocolMin: 1,
  protocolMax: 1,
  protocolCurrent: 1,
  delegateMin: 1,
  delegateMax: 1,
  delegateCurrent: 1,
};
const member = (name: string, role: string, cluster: string): MemberRecord => ({
  name,
  address: `${name}:1`,
  hub: null,
  versions,
  tags: { role, cluster, dc: "dc1" },
});
const rule: MergeRule = {
  type: "agree",
  tag: "cluster",
  within: "dc",
  by: { tag: "role", value: "host" },
  message: "{name} is not of {other}'s",
};
const pool = (...members: MemberRecord[]): MemberAdmission => ({
  versions,
  mergeRules: [rule],
  allowedNetworks: null,
  self: { record: { ...member("self", "guest", ""), tags: { dc: "dc1" } } },
  table: { all: members.map((record) => ({ state: "alive", record })) } as unknown as MemberTable,
});

test("a gossip merge rule always checks permanent members, but checks other members only when they join", () => {
  const host = member("host", "host", "a");
  const guest = member("guest", "guest", "a");
  const other = member("other", "host", "b");
  const stale = member("stale", "guest", "b");
  for (const [record, table, joiner, veto] of [
    [other, [host], "other", "other is not of host's"],
    [stale, [host], "stale", "stale is not of host's"],
    // The same case from the side of the member that asks to join.
    [host, [stale], "stale", "host is not of stale's"],
    // A guest causes no veto if another member is the one joining, or if it is already in the pool.
    [stale, [host], "newcomer", undefined],
    [member("newcomer", "host", "a"), [host, stale], "newcomer", undefined],
    [guest, [host, stale], "guest", undefined],
    [stale, [host], null, undefined],
  ] as const)
    assert.equal(vetoOf(record, pool(...table), [record], joiner)?.text, veto, `${record.name}, joined by ${joiner}`);
});
