// Removes or replaces each field of every command. The result must either be refused before it is proposed, with the
// field's name, or apply without an exception, as must all later commands. An exception would stop every server.
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { decode, encode } from "../../../src/codec/value.ts";
import { checkCommand } from "../../../src/state/commands/form.ts";
import type { Command, CommandResult } from "../../../src/state/command.ts";
import { StateStore } from "../../../src/state/store.ts";
import type { TxnKVVerb, StoreTxnOutcome } from "../../../src/state/commands/txn.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { PreparedQuery } from "../../../src/types/records.ts";
import { ADDED_KV_VERBS } from "../../../src/types/txn-verbs.ts";
import { FORMAT_VERSIONS } from "../../../src/version.ts";
import { ACL_COMMANDS } from "../acl-fixtures.ts";
import { ALERT_COMMANDS } from "../alert-fixtures.ts";
import { CA_SET } from "../ca-fixtures.ts";
import { bytes, check, deregister, kv, node, op, query, register, service, session } from "../fixtures.ts";
import { INVITATION_COMMANDS } from "../invitation-fixtures.ts";
import { BEFORE_FORMAT_4_COMMANDS, FORMAT_4_COMMANDS } from "../format-4-fixtures.ts";
import { URL_COMMANDS } from "../url-fixtures.ts";

const LINK = "dc2\u0000two/\u0000two/";
const primary = { Datacenter: "dc2", Epoch: 3, From: "dc1", Family: "dc1" };
const rules = [
  { From: "dc2", Prefix: "two/", ToPrefix: "two/", Mode: "two-way" as const },
  { From: "dc3", Prefix: "one/", ToPrefix: "one/", Mode: "one-way" as const },
];
const web = service("web", {
  ID: "web",
  Node: "n1",
  Kind: "connect-proxy",
  Tags: ["v1"],
  Address: "10.1.0.1",
  TaggedAddresses: { lan: { Address: "10.1.0.1", Port: 80 } },
  Meta: { version: "1" },
  Ports: [{ Name: "http", Port: 80, Default: true }],
  Proxy: { DestinationServiceName: "db" },
  Locality: { Region: "r" },
});
const n1 = node("n1", { ID: "id-1", TaggedAddresses: { lan: "10.0.0.1" }, Meta: { rack: "1" } });
const c1 = check("c1", { Node: "n1", ServiceID: "web", ServiceTags: ["v1"], Definition: { HTTP: "http://a" } });
const held = check("held", { Node: "n1", Type: "session", Status: "critical", Definition: { SessionName: "leader" } });
const bound = { Checks: ["c1"], NodeChecks: ["c1"], ServiceChecks: [{ ID: "c1", Namespace: "" }], TTL: "10s" };
const find = query("q1", "find", {
  Session: "s1",
  Template: { Type: "name_prefix_match", Regexp: "", RemoveEmptyTags: false },
  Service: {
    ...query("", "").Service,
    Failover: { NearestN: 1, Datacenters: ["dc2"], Targets: [{ Peer: "", Datacenter: "dc2" }] },
    IgnoreCheckIDs: ["c1"],
    Tags: ["v1"],
    NodeMeta: { rack: "1" },
    ServiceMeta: { version: "1" },
  } satisfies PreparedQuery["Service"],
});
const defaults = { Kind: "service-defaults", Name: "web", Protocol: "http" };
const coordinate = { Node: "n1", Segment: "", Coord: { Vec: [0.1, 0.2], Error: 1.5, Adjustment: 0, Height: 1e-5 } };
const autopilot = {
  CleanupDeadServers: true,
  LastContactThreshold: 2e8,
  MaxTrailingLogs: 250,
  MinQuorum: 0,
  ServerStabilizationTime: 1e10,
};
const version = { Key: "two/a", Value: bytes("x"), Flags: 0, Ms: 2e12, Origin: "dc2", Seen: { dc2: 2e12 } };
const position = { Identity: "i", Phase: "follow" as const, Index: 5, After: "", Via: ["dc3"] };
const seen = { lockIndex: 1, holder: "s1" };
const VERBS: readonly TxnKVVerb[] = ["set", "cas", "lock", "check-session", "unlock", "get-or-empty", "delete-cas"];
/** The index of the command under test. */
const INDEX = 11;
// The indexes of the earlier commands that it refers to.
const REGISTERED = 3;
const SET = 5;
const CONFIGURED = 8;
const AUTOPILOT = 9;

const VALID: { readonly [T in Command["type"]]: Extract<Command, { type: T }> } = {
  "kv.set": { type: "kv.set", key: "two/a", value: bytes("1"), flags: 1 },
  "kv.cas": { type: "kv.cas", key: "new", value: bytes("1"), flags: 1, index: 0 },
  "kv.lock": { type: "kv.lock", key: "two/a", value: bytes("1"), flags: 1, session: "s1", seen },
  "kv.unlock": { type: "kv.unlock", key: "locked", value: bytes("1"), flags: 1, session: "s1" },
  "kv.delete": { type: "kv.delete", key: "two/a" },
  "kv.delete-cas": { type: "kv.delete-cas", key: "two/a", index: SET },
  "kv.delete-tree": { type: "kv.delete-tree", prefix: "two/" },
  "kv.set-expiring": { type: "kv.set-expiring", key: "new", value: bytes("1"), flags: 1, ttlMs: 1000, index: 0 },
  "kv.expire": { type: "kv.expire", limit: 9 },
  "idempotency.answer": { type: "idempotency.answer", answer: true },
  "idempotency.expire": { type: "idempotency.expire", limit: 9 },
  "lock-delay.checkpoint": { type: "lock-delay.checkpoint", delays: [{ id: "6.0", remainingMs: 9 }] },
  "catalog.register": register(n1, { service: { ...web, Port: 81 }, checks: [c1, held] }),
  "catalog.deregister": { type: "catalog.deregister", node: "n1", serviceId: "web", checkId: "c1" },
  "session.create": { type: "session.create", session: session("s2", "n1", { Name: "leader", ...bound }) },
  "session.destroy": { type: "session.destroy", id: "s1" },
  "session.expire": { type: "session.expire", id: "s1" },
  "query.set": { type: "query.set", query: find },
  "query.delete": { type: "query.delete", id: "q1" },
  "config.set": { type: "config.set", entry: defaults, cas: 0 },
  "config.delete": { type: "config.delete", kind: "service-defaults", name: "api", cas: CONFIGURED },
  "coordinate.update": { type: "coordinate.update", updates: [coordinate] },
  "autopilot.set": { type: "autopilot.set", config: { ...autopilot, MinQuorum: 3 }, cas: AUTOPILOT },
  txn: {
    type: "txn",
    operations: [
      ...VERBS.map((verb) => ({ ...op.kv(verb, "two/a", { value: "1", index: INDEX, session: "s1" }), seen })),
      op.node("cas", n1, REGISTERED),
      op.service("set", web),
      op.check("set", c1),
    ],
  },
  "tombstone.reap": { type: "tombstone.reap", index: 5, limit: 9 },
  "federation.set": { type: "federation.set", datacenter: "dc1", storeId: "id", primary, rules },
  replicate: {
    type: "replicate",
    epoch: 3,
    commands: [
      { type: "config.set", entry: defaults, cas: null },
      { type: "config.delete", kind: "service-defaults", name: "api", cas: null },
    ],
    primary: { ...primary, Datacenter: "dc3", Epoch: 4 },
  },
  "kv.replicate": { type: "kv.replicate", link: LINK, on: 0, position, versions: [version] },
  "kv.forget": { type: "kv.forget", beforeMs: 3e12 },
  ...ACL_COMMANDS,
  "ca.set": CA_SET,
  "virtual-ip.start": { type: "virtual-ip.start", cidr: "240.0.0.0/4" },
  "virtual-ip.assign": { type: "virtual-ip.assign", service: "web", addresses: ["10.0.0.1"] },
  "timeline.start": { type: "timeline.start", id: "0123456789ab" },
  ...INVITATION_COMMANDS,
  ...URL_COMMANDS,
  ...ALERT_COMMANDS,
  ...FORMAT_4_COMMANDS,
  "level.set": { type: "level.set", level: 2 },
};

const BEFORE: readonly Command[] = [
  { type: "federation.set", datacenter: "dc1", rules },
  register(n1, { service: web, checks: [c1, held] }),
  { type: "session.create", session: session("s1", "n1", { Name: "leader", ...bound }) },
  kv.set("two/a", "0"),
  kv.lock("locked", "s1"),
  { type: "query.set", query: query("q1", "find") },
  { type: "config.set", entry: { ...defaults, Name: "api" }, cas: null },
  { type: "autopilot.set", config: autopilot, cas: null },
];
/** If another datacenter is the primary, configuration can only come from there. */
const ELSEWHERE: Command = { type: "federation.set", datacenter: "dc1", primary };
/** These commands touch every record, to expose any that is unusable. */
const AFTER: readonly Command[] = [
  kv.set("two/a", "2"),
  register(n1, { service: { ...web, Port: 82 }, checks: [{ ...c1, Status: "critical" }, held] }),
  { type: "session.destroy", id: "s2" },
  deregister("n1"),
  kv.deleteTree(""),
  { type: "federation.set", datacenter: "dc1", rules: [] },
];

function commandsBefore({ type }: Command): readonly Command[] {
  if (type in FORMAT_4_COMMANDS) return BEFORE_FORMAT_4_COMMANDS;
  if (type === "kv.set-expiring") return [{ type: "level.set", level: 4 }];
  if (type === "kv.expire") return [{ type: "level.set", level: 4 }, VALID["kv.set-expiring"]];
  if (type === "idempotency.expire") {
    const idempotency = { id: "a", request: "r", sequence: 0, startMs: null };
    return [
      { type: "level.set", level: 5 },
      { ...VALID["idempotency.answer"], idempotency },
    ];
  }
  if (type === "lock-delay.checkpoint") {
    const holder: Command = { type: "session.create", session: session("s1", "n1", { LockDelay: 15e9 }) };
    return [{ type: "level.set", level: 6 }, register(n1), holder, kv.lock("locked", "s1"), VALID["session.destroy"]];
  }
  if (type === "ca.set") return [VALID["level.set"]];
  if (type === "virtual-ip.start") return [...BEFORE, VALID["level.set"]];
  if (type === "virtual-ip.assign") return [...BEFORE, VALID["level.set"], VALID["virtual-ip.start"]];
  if (type.startsWith("url.")) return [{ type: "level.set", level: 6 }, VALID["url.register"]];
  if (type === "timeline.start") return [VALID["level.set"]];
  if (type.startsWith("alert.")) return [{ type: "level.set", level: 3 }, VALID["alert.record"]];
  if (type === "invitation.create") return [{ type: "level.set", level: 3 }];
  if (type.startsWith("invitation.")) return [{ type: "level.set", level: 3 }, VALID["invitation.create"]];
  const at = Object.keys(ACL_COMMANDS).indexOf(type);
  if (at >= 0) return [VALID["level.set"], ...Object.values(ACL_COMMANDS).slice(0, at)];
  return type === "replicate" ? [...BEFORE, ELSEWHERE] : BEFORE;
}

/** Applies a command and returns its result. @throws whatever the store throws. */
function apply(command: Command): CommandResult {
  const store = new StateStore();
  const before = commandsBefore(command);
  for (const [at, each] of before.entries()) assert.ok(store.apply(2 + at, each).result.ok);
  const index = Math.max(INDEX, store.lastIndex + 1);
  const { result } = store.apply(
    index,
    /^(?:kv|idempotency)\.expire$/.test(command.type) ? { ...command, atMs: 2e12 } : command,
  );
  for (const [at, each] of AFTER.entries()) store.apply(index + 1 + at, each);
  return result;
}

const WRONG: readonly unknown[] = [
  null,
  true,
  -1,
  1.5,
  2 ** 60,
  "",
  "x",
  [],
  [null],
  {},
  { x: null },
  new Uint8Array(3),
];

/** Yields copies with one field, at any depth, removed or replaced, along with that field's path. */
function* damaged(value: unknown, path: string[] = []): Generator<[path: string, value: unknown]> {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return;
  for (const [name, field] of Object.entries(value)) {
    if (path.length === 0 && name === "type") continue;
    const at = [...path, name];
    const put = (other: unknown): unknown =>
      Array.isArray(value)
        ? value.map((item: unknown, i) => (String(i) === name ? other : item))
        : { ...value, [name]: other };
    for (const wrong of [undefined, ...WRONG]) yield [at.join("."), put(wrong)];
    for (const [inner, other] of damaged(field, at)) yield [inner, put(other)];
  }
}

for (const [type, valid] of Object.entries(VALID))
  test(`a damaged ${type} log command is either applied or refused with the field's name`, () => {
    checkCommand(valid, FORMAT_VERSIONS.max);
    const result = apply(valid);
    assert.ok(result.ok && result.value !== false, JSON.stringify(result));
    if (type === "txn") assert.equal((result.value as StoreTxnOutcome).Errors, null);
    let refused = 0;
    for (const [path, value] of damaged(valid)) {
      // Encode and decode it, as if it came from another agent.
      const command = decode(encode(value)) as Command;
      try {
        checkCommand(command, FORMAT_VERSIONS.max);
      } catch (error) {
        assert.ok(error instanceof OperationalError && error.code === "invalid-request", String(error));
        assert.ok(error.message.includes(`field ${path}`), `${path}: ${error.message}`);
        refused += 1;
        continue;
      }
      assert.doesNotThrow(() => apply(command), `${path} of ${JSON.stringify(command)}`);
    }
    assert.ok(refused > 0);
  });

test("a log command may have fields from newer versions, but unknown commands are refused", () => {
  const newer = { ...kv.set("a"), newer: 1 };
  checkCommand(newer, 1);
  for (const type of ["server.restore", "constructor", "", undefined])
    assert.throws(() => checkCommand({ ...newer, type } as never, 1), /field type is missing or of the wrong type/);
});

test("a new command type enters the Raft log only after every server supports it", () => {
  const command: Command = { type: "timeline.start", id: "a" };
  assert.throws(() => checkCommand(command, 1), {
    code: "refused",
    message: /does not know timeline\.start: upgrade all/,
  });
  checkCommand(command, 2);
});

test("a transaction with a verb that Consul lacks needs format 4, and below it fails as on an older server", () => {
  for (const verb of ADDED_KV_VERBS) {
    const command = { type: "txn", operations: [{ ...op.kv("set", "a"), verb, ttlMs: 1000, by: 1 }] } as Command;
    assert.throws(() => checkCommand(command, 3), /upgrade all/);
    checkCommand(command, 4);
    const Errors = [{ OpIndex: 0, What: `unknown KV operation: ${verb}` }];
    assert.deepEqual(new StateStore().apply(2, command).result, { ok: true, value: { Results: null, Errors } });
  }
});

test("a log entry from a newer version stops the server with advice that omits the entry's content", () => {
  const secret = "a user's secret";
  for (const entry of [
    { type: "kv.shred", key: secret },
    { type: "level.set", level: FORMAT_VERSIONS.max + 1 },
  ])
    assert.throws(
      () => new StateStore().apply(2, entry as never),
      (error: Error) =>
        /^an entry of the log was written by a newer version.*upgrade this server/.test(error.message) &&
        !inspect(error).includes(secret),
    );
});
