import assert from "node:assert/strict";
import { test } from "node:test";
import { cannotJoinAdvice } from "../../src/config/start-hints-and-warnings.ts";
import { built, warningsOf } from "./build.ts";

const BASE = ["-data-dir=/d", "-bind=10.0.0.1"];
const rows: readonly [flags: string, hcl: string, isReadReplica: boolean, warning: RegExp][] = [
  ["-server -read-replica", "", true, /^$/],
  ["-server -non-voting-server", "", true, /^$/],
  ["-server", "non_voting_server = true", true, /deprecated. Use the 'read_replica' field/],
  [
    "-server -bootstrap-expect=3",
    "read_replica = true",
    true,
    /^bootstrap_expect has no effect on a read replica[^\n]*$/,
  ],
  ["-read-replica", "", false, /no effect on a client agent/],
  ["-dev -read-replica", "", false, /no effect on a server that starts a group alone/],
  ["-server -bootstrap -read-replica", "", false, /no effect on a server that starts a group alone/],
  ["-server -bootstrap-expect=1 -read-replica", "", false, /no effect on a server that starts a group alone/],
];
for (const [flags, hcl, isReadReplica, warning] of rows)
  test(`the flags ${flags} ${hcl} start ${isReadReplica ? "a" : "no"} read replica`, () => {
    const given = { flags: [...BASE, ...flags.split(" ")], hcl };
    assert.equal(built(given).readReplica, isReadReplica);
    assert.match(warningsOf(given).join("\n"), warning);
  });

test("a read replica without retry_join gets a message about the missing setting", () => {
  const config = built({ flags: [...BASE, "-server", "-read-replica", "-bootstrap-expect=3"] });
  assert.match(cannotJoinAdvice(config) ?? "", /read replica knows no server.*-retry-join/);
});
