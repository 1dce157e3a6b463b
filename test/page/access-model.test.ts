import assert from "node:assert/strict";
import { test } from "node:test";
import { changedFields, configFrom, configText, editable, mergeEdits } from "../../page/model/acl-edits.ts";
import { changeText, grantsOf } from "../../page/model/acl-words.ts";

test("web page: an ACL record keeps unknown fields, and loses its secret and indexes", () => {
  assert.deepEqual(editable({ AccessorID: "a", SecretID: "s", ModifyIndex: 3, Future: 1 }), {
    AccessorID: "a",
    Future: 1,
  });
  assert.deepEqual(changedFields({ Policies: [], Config: { a: 1, b: 2 } }, { Name: "", Config: { b: 2, a: 1 } }), []);
  assert.deepEqual(changedFields({ Name: "a", Local: true }, { Rules: "x", Local: true }), ["Name", "Rules"]);
});

test("web page: two edits of an ACL record merge only if they do not overlap", () => {
  const base = { Name: "a", Description: "old", Rules: "1\n2\n3" };
  const mine = { Name: "a", Description: undefined, Rules: "one\n2\n3" };
  assert.deepEqual(mergeEdits(base, mine, { ...base, Name: "b", Rules: "1\n2\nthree" }), {
    Name: "b",
    Description: undefined,
    Rules: "one\n2\nthree",
  });
  assert.equal(mergeEdits(base, mine, { ...base, Rules: "eins\n2\n3" }), null);
  assert.equal(mergeEdits(base, mine, { ...base, Description: "theirs" }), null);
});

test("web page: an auth method's secret is hidden and kept, and its mask is never saved", () => {
  const stored = { Host: "h", ServiceAccountJWT: "jwt" };
  const text = configText(stored);
  assert.doesNotMatch(text, /"jwt"/);
  assert.deepEqual(configFrom(text.replace('"h"', '"i"'), stored), { Host: "i", ServiceAccountJWT: "jwt" });
  assert.equal(configFrom(text.replace("<hidden>", "new"), stored).ServiceAccountJWT, "new");
  for (const masked of [null, { ServiceAccountJWT: "<hidden>" }])
    assert.throws(() => configFrom(text, masked), /Enter the real value of ServiceAccountJWT/);
  assert.throws(() => configFrom("{\n,}", stored), /line 2/);
  assert.throws(() => configFrom("[]", stored), /JSON object/);
});

test("web page: gains, losses and grants are whole phrases", () => {
  const said = (Resource, Name, IsPrefix, Before, After, Except = [], ExceptCount = 0) => {
    const { verb, what } = changeText({ Resource, Name, IsPrefix, Before, After, Except, ExceptCount });
    return `${verb} ${what}`;
  };
  assert.equal(said("key", "a/", true, "write", "read"), "Loses write access to keys that start with “a/”");
  assert.equal(said("key", "a", false, "read", "list"), "Gains list access to the key “a”");
  assert.equal(said("session", "", true, "write", "none"), "Loses read and write access to the sessions of all nodes");
  assert.equal(said("keyring", "", true, "none", "read"), "Gains read access to the gossip keys");
  assert.equal(
    said("query", "", true, "none", "read", [{ Name: "x", IsPrefix: true }], 5),
    "Gains read access to all queries, except “x…” and 4 more",
  );
  const TemplatedPolicies = [
    { TemplateName: "builtin/service", TemplateVariables: { name: "web" }, Datacenters: ["dc1", "dc2"] },
  ];
  assert.deepEqual(
    grantsOf({ TemplatedPolicies, Roles: [{ ID: "1", Name: "r" }] }).map(({ name, path }) => [name, path]),
    [
      ["r", "roles/1"],
      ["builtin/service for web in dc1, dc2", undefined],
    ],
  );
});
