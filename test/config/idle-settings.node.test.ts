// A setting that protects nothing is named by `validate` and `doctor`, as it is by the log.
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../src/util/bytes.ts";
import { run } from "../cli/fake-io.ts";
import { datacenter } from "../features/init/secured.ts";

const IDLE = /acl.default_policy does not protect the API, because ACLs are off: set acl.enabled = true/;

test("`validate` warns of a default policy without ACLs, and still passes", async () => {
  for (const enabled of [false, true]) {
    const file = utf8(`data_dir = "data"\nacl { enabled = ${enabled}, default_policy = "deny" }`);
    const { code, err } = await run("validate a.hcl", {}, (io) => void io.files.set("a.hcl", file));
    assert.deepEqual([code, IDLE.test(err)], [0, !enabled], err);
  }
});

test("`doctor` names it", async (t) => {
  const idle = await datacenter(t, "open", { settings: { acl: { default_policy: "deny" } } });
  assert.match((await idle.cli("doctor -format=json")).out, IDLE);
  assert.doesNotMatch((await (await datacenter(t, "by hand")).cli("doctor -format=json")).out, /idle-settings/);
});
