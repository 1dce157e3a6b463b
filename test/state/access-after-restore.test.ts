// The rules of a merge that need a secondary datacenter or an auth method. test/features/init has the others.
import assert from "node:assert/strict";
import { test } from "node:test";
import { anonymousToken, builtinPolicies } from "../../src/acl/builtin-records.ts";
import { accessAfterRestore, accessRows } from "../../src/state/acl/access-after-restore.ts";
import { Log } from "./fixtures.ts";
import { tokenNumbered } from "./invitation-fixtures.ts";

const FROM_INIT = { owner: "", ownSecrets: [], isPrimary: true, isFromInit: true, datacenters: [] };

/** All have the same anonymous token, like the datacenters of one primary. */
function bootstrapped(): Log {
  const log = new Log();
  const management = { ...tokenNumbered(0), Local: false };
  log.value({ type: "level.set", level: 2 });
  log.value({ type: "acl.initialize", policies: builtinPolicies(), anonymous: anonymousToken(1), management });
  return log;
}

test("a secondary that was built again gets its local tokens back, and one that has deleted them does not", () => {
  const old = bootstrapped();
  const local = { ...tokenNumbered(1), Local: true };
  const global = { ...tokenNumbered(2), Local: false };
  for (const token of [local, global]) old.value({ type: "acl.token-set", token, isNew: true });
  const snapshot = accessRows(old.store);
  for (const { AccessorID } of [local, global]) old.value({ type: "acl.token-delete", id: AccessorID });
  const restored = ({ store }: Log): boolean[] => {
    const { rows } = accessAfterRestore(store, snapshot, { ...FROM_INIT, isPrimary: false });
    return [local, global].map(({ AccessorID }) => rows.aclTokens.has(AccessorID));
  };
  assert.deepEqual(restored(bootstrapped()), [true, false]);
  assert.deepEqual(restored(old), [false, false]);
});

test("a merge never attaches binding rules to an auth method of another issuer", () => {
  const withMethod = (BoundIssuer: string): Log => {
    const log = bootstrapped();
    log.value({ type: "acl.auth-method-set", method: { Name: "sso", Type: "jwt", Config: { BoundIssuer } } });
    return log;
  };
  const old = withMethod("a");
  const rule = { ID: "r", Description: "", AuthMethod: "sso", Selector: "", BindType: "role", BindName: "admin" };
  old.value({ type: "acl.binding-rule-set", rule, isNew: true });
  const merged = (issuer: string) =>
    accessAfterRestore(withMethod(issuer).store, accessRows(old.store), { ...FROM_INIT, mode: "merge" });
  assert.equal(merged("a").rows.aclBindingRules.size, 1);
  assert.equal(merged("b").rows.aclBindingRules.size, 0);
  assert.match(merged("b").report.Clashes.join(), /auth method "sso" and its binding rules are left out/);
});
