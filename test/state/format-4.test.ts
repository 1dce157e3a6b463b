// The conversion to format 4, and what edits and restores do to its records. The descriptions are those of 0.3.0.
import assert from "node:assert/strict";
import { test } from "node:test";
import { savedMark } from "../../src/features/rebuild/saved-mark.ts";
import { accessAfterRestore, accessRows } from "../../src/state/acl/access-after-restore.ts";
import { markAccessor } from "../../src/state/before-format-4.ts";
import { ALERT } from "./alert-fixtures.ts";
import { Log, node, register } from "./fixtures.ts";
import { INVITATION_COMMANDS, tokenNumbered } from "./invitation-fixtures.ts";

const TOKENS = [
  { Description: 'Agent token of node "Web", from init', NodeIdentities: [{ NodeName: "Web", Datacenter: "dc1" }] },
  { Description: 'DNS token of node "old", from init; node gone: day 3 of 90 on 2030-01-02' },
  { Description: 'Replication token of datacenter "dc2", from invitation x', Local: false },
  { Description: "Management token, made when s3 was locked out", Local: false },
  { Description: 'Replication token of datacenter "dc2"', Local: false },
  { Description: "a person's" },
].map((fields, at) => ({ ...tokenNumbered(at + 1), ...fields }));
const PURPOSES = [
  "agent web dc1",
  "dns old 3 2030-01-02",
  "replication dc2 IsCompromised",
  "lock-out s3",
  "replication dc2",
];

const purposes = ({ store }: Log): string[] =>
  store.purposedTokens().map(({ AccessorID: _id, token: _token, Purpose, ...rest }) => {
    const words = Object.entries(rest).flatMap(([name, value]) => (value === true ? name : value || []));
    return [Purpose, ...words].join(" ");
  });

function at(formatVersion: number, tokens: readonly (typeof TOKENS)[number][] = TOKENS): Log {
  const log = new Log();
  log.value({ type: "level.set", level: formatVersion });
  for (const token of tokens) log.value({ type: "acl.token-set", token, isNew: true });
  return log;
}

/** Gives each token the description of the next. */
function relabel(log: Log): Log {
  for (const [place, old] of TOKENS.entries()) {
    const token = { ...old, Description: TOKENS[(place + 1) % TOKENS.length]!.Description };
    log.value({ type: "acl.token-set", token, isNew: false });
  }
  return log;
}

for (const formatVersion of [3, 4])
  test(`tokens from format version ${formatVersion} keep their purposes at format 4, whatever their descriptions become`, () => {
    const log = at(formatVersion);
    assert.deepEqual(purposes(log), PURPOSES);
    log.value({ type: "level.set", level: 4 });
    assert.deepEqual(purposes(relabel(log)), PURPOSES);
    log.value({ type: "acl.token-delete", id: TOKENS[3]!.AccessorID });
    assert.deepEqual(purposes(log), PURPOSES.toSpliced(3, 1));
    assert.equal([...log.store.rowsOf("tokenPurposes")].length, 4);
  });

test("tokens that were relabelled before format 4 are found by their invitation, and still do not expire", () => {
  const log = at(3, []);
  log.value(INVITATION_COMMANDS["invitation.create"]);
  log.value({ ...INVITATION_COMMANDS["invitation.use"], tokens: [tokenNumbered(0), tokenNumbered(1)] });
  log.value({ type: "level.set", level: 4 });
  log.value(INVITATION_COMMANDS["invitation.delete"]);
  assert.deepEqual(purposes(log), ["agent new IsExempt", "dns new IsExempt"]);
});

test("the conversion takes the recovery file out of its token, and a service's end out of its instances", () => {
  const Description = "Without rights. Notes that the recovery file was saved at 1970-01-01T00:00:05.000Z: ab-cd";
  const log = at(3, [{ ...tokenNumbered(0), AccessorID: markAccessor("dc1"), Description }]);
  log.value(register(node("s1", { Datacenter: "dc1" })));
  log.value({ type: "alert.record", alerts: [{ ...ALERT, Instances: [["", "", "7000"]] }], messages: [] });
  log.value({ type: "level.set", level: 4 });
  assert.deepEqual(savedMark(log.store, "dc1"), { savedMs: 5000, fingerprint: "ab-cd" });
  assert.deepEqual([log.store.aclTokenCount(), log.store.alerts()], [0, [{ ...ALERT, Instances: [], GoneMs: 7000 }]]);
});

test("a snapshot of format 3 is converted when it replaces a store of format 4", () => {
  const log = at(3);
  log.store.restored(++log.index, at(4, []).store.lasting());
  assert.deepEqual(purposes(relabel(log)), PURPOSES);
});

test("a restore brings the purposes of the tokens that it adds, and keeps the datacenter's own facts", () => {
  const ours = at(4, []);
  for (const id of ["ours", "later"]) ours.value({ type: "setup.set-facts", id });
  const expected = accessRows(at(4).store).tokenPurposes;
  for (const theirs of [at(3), relabel(at(4))])
    for (const mode of ["keep", "merge", "replace"] as const) {
      const request = { owner: "", ownSecrets: [], isPrimary: true, isFromInit: true, datacenters: [], mode };
      const { rows } = accessAfterRestore(ours.store, accessRows(theirs.store), request);
      assert.deepEqual(rows.tokenPurposes, mode === "keep" ? new Map() : expected);
      assert.deepEqual(rows.datacenterFacts.get(""), { ID: "ours", HasImported: mode !== "keep", RecoveryFile: null });
    }
});

test("a replication token that a stolen server knew is marked, also if it returns or is copied late", () => {
  const old = TOKENS[2]!;
  const lockOut = TOKENS[3]!;
  const ours = at(4, [lockOut]);
  const request = {
    owner: "",
    ownSecrets: [],
    isPrimary: true,
    isFromInit: true,
    datacenters: [],
    mode: "merge",
  } as const;
  const { rows } = accessAfterRestore(ours.store, accessRows(at(4, [old]).store), request);
  assert.equal(rows.tokenPurposes.get(old.AccessorID)?.IsCompromised, true);
  ours.value({ type: "acl.replicate", epoch: 0, changes: { table: "aclTokens", rows: [old], deleted: [] } });
  assert.deepEqual(purposes(ours), PURPOSES.slice(2, 4));
});

test("only the latest 256 retirements are kept", () => {
  const log = at(4, []);
  for (let nowMs = 0; nowMs < 300; nowMs++) log.value({ type: "alert.retire", service: `s${nowMs}`, nowMs });
  const kept = new Map(log.store.rowsOf("retirements"));
  assert.deepEqual([kept.size, kept.has("s43"), kept.has("s44")], [256, false, true]);
});

test("without its invitation, a relabelled DNS token is found by the agent token that was made with it", () => {
  const dns = { TemplatedPolicies: [{ TemplateID: "", TemplateName: "builtin/dns" }] };
  const log = at(3, [{ ...tokenNumbered(2), ...dns }]);
  const tokens = [
    { ...tokenNumbered(0), NodeIdentities: [{ NodeName: "new", Datacenter: "dc1" }] },
    { ...tokenNumbered(1), ...dns },
  ];
  log.value(INVITATION_COMMANDS["invitation.create"]);
  log.value({ ...INVITATION_COMMANDS["invitation.use"], tokens });
  log.value(INVITATION_COMMANDS["invitation.delete"]);
  log.value({ type: "level.set", level: 4 });
  assert.deepEqual(purposes(log), ["dns new IsExempt"]);
});
