// Table-driven tests of reconciliation, which maps a LAN member and the store to a catalog command, or to none.
import assert from "node:assert/strict";
import { test } from "node:test";
import { absentMembers, type PoolMember, reconcileMember } from "../../../src/server/leader/member-to-catalog.ts";
import type { Command } from "../../../src/state/command.ts";
import { StateStore } from "../../../src/state/store.ts";
import { toUserMap } from "../../../src/util/user-map.ts";

const client: PoolMember = {
  name: "c1",
  id: "00000001-1111-1111-1111-111111111111",
  address: "10.0.0.1",
  datacenter: "dc1",
  status: "alive",
  server: null,
};
const server: PoolMember = {
  ...client,
  name: "s1",
  id: "00000002-1111-1111-1111-111111111111",
  server: { port: 8300, meta: toUserMap([["version", "1"]]) },
};

/** A store after reconciling these members in order. */
function storeAfter(...members: PoolMember[]): StateStore {
  const state = new StateStore();
  let index = 0;
  for (const member of members) {
    const command = reconcileMember(member, state);
    if (command === null) continue;
    const { result } = state.apply((index += 1), command);
    assert.ok(result.ok, `the store refuses ${JSON.stringify(command)}`);
  }
  return state;
}

const health = (state: StateStore, node: string): string | undefined => state.check(node, "serfHealth").value?.Status;

test("the leader registers an alive member once with serfHealth, and adds the consul service for a server", () => {
  const state = storeAfter(client, server);
  assert.equal(state.node("c1").value?.Address, "10.0.0.1");
  assert.equal(health(state, "c1"), "passing");
  assert.deepEqual(state.nodeServices("c1").value?.Services, []);
  const [service] = state.nodeServices("s1").value?.Services ?? [];
  assert.equal(service?.ID, "consul");
  assert.equal(service?.Port, 8300);
  assert.equal(reconcileMember(client, state), null);
  assert.equal(reconcileMember(server, state), null);
});

test("an agent that rejoins with a new node ID keeps its name, but loses its sessions", () => {
  const state = storeAfter(client);
  const session = {
    ID: "00000009-1111-1111-1111-111111111111",
    Name: "",
    Node: "c1",
    Checks: ["serfHealth"],
    NodeChecks: ["serfHealth"],
    ServiceChecks: [],
    LockDelay: 0,
    Behavior: "release",
    TTL: "",
  } as const;
  assert.ok(state.apply(2, { type: "session.create", session } as unknown as Command).result.ok);
  const next = { ...client, id: "00000003-1111-1111-1111-111111111111" };
  const first = reconcileMember(next, state) as Command;
  assert.ok(state.apply(3, first).result.ok);
  assert.equal(health(state, "c1"), "critical");
  assert.equal(state.sessions().value.length, 0);
  assert.ok(state.apply(4, reconcileMember(next, state) as Command).result.ok);
  assert.deepEqual([state.node("c1").value?.ID, health(state, "c1")], [next.id, "passing"]);
  assert.equal(reconcileMember(next, state), null);
});

test("the leader updates the catalog when an alive member changes", () => {
  const state = storeAfter(client, server);
  assert.notEqual(reconcileMember({ ...client, address: "10.0.0.9" }, state), null);
  assert.notEqual(
    reconcileMember({ ...server, server: { port: 8300, meta: toUserMap([["version", "2"]]) } }, state),
    null,
  );
  assert.notEqual(
    reconcileMember({ ...server, server: { port: 8301, meta: toUserMap([["version", "1"]]) } }, state),
    null,
  );
});

test("the leader marks a failed member critical once, and passing after recovery", () => {
  const failed: PoolMember = { ...client, status: "failed" };
  const state = storeAfter(client, failed);
  assert.equal(health(state, "c1"), "critical");
  assert.equal(reconcileMember(failed, state), null);
  const command = reconcileMember(client, state);
  assert.ok(command !== null && state.apply(9, command).result.ok);
  assert.equal(health(state, "c1"), "passing");
});

test("the leader deregisters a member that has left, but keeps a member that is still leaving", () => {
  const state = storeAfter(client);
  assert.equal(reconcileMember({ ...client, status: "leaving" }, state), null);
  assert.deepEqual(reconcileMember({ ...client, status: "left" }, state), {
    type: "catalog.deregister",
    node: "c1",
    serviceId: "",
    checkId: "",
  });
  assert.equal(reconcileMember({ ...client, status: "left" }, new StateStore()), null);
});

test("a failed member keeps the node data that its agent registered", () => {
  const state = storeAfter(client);
  const node = state.node("c1").value;
  assert.ok(node !== null);
  const meta = toUserMap([["rack", "7"]]);
  const registered = state.apply(5, {
    type: "catalog.register",
    node: { ID: node.ID, Node: "c1", Address: node.Address, Datacenter: "dc1", TaggedAddresses: null, Meta: meta },
    service: null,
    checks: [],
    skipNodeUpdate: false,
  });
  assert.ok(registered.result.ok);
  const command = reconcileMember({ ...client, status: "failed" }, state);
  assert.ok(command !== null && state.apply(6, command).result.ok);
  assert.equal(state.node("c1").value?.Meta?.["rack"], "7");
});

test("the leader treats a catalog node missing from gossip as failed, unless it is an external node", () => {
  const state = storeAfter(client, server);
  const external = state.apply(7, {
    type: "catalog.register",
    node: { ID: "", Node: "db", Address: "10.0.0.7", Datacenter: "dc1", TaggedAddresses: null, Meta: null },
    service: null,
    checks: [],
    skipNodeUpdate: false,
  });
  assert.ok(external.result.ok);
  const absent = absentMembers([server], "dc1", state);
  assert.deepEqual(
    absent.map(({ name, status }) => [name, status]),
    [["c1", "failed"]],
  );
  assert.deepEqual(absentMembers([server, client], "dc1", state), []);
});

test("a member whose name is the start of another node's ID is not taken for that node", () => {
  const state = storeAfter({ ...server, id: "db000002-1111-1111-1111-111111111111" });
  assert.equal(reconcileMember({ ...client, name: "db", status: "left" }, state), null);
  assert.equal(reconcileMember({ ...client, name: "db", status: "failed" }, state), null);
});

test("a server that returns under another datacenter's name gets that name in the catalog", () => {
  const renamed = { ...server, datacenter: "east" };
  const state = storeAfter(server, renamed);
  assert.equal(state.node("s1").value?.Datacenter, "east");
  assert.equal(reconcileMember(renamed, state), null);
});
