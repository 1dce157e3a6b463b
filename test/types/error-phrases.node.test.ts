import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { faultOf } from "../../src/features/doctor/call-fault.ts";
import { decodeReply, encodeError } from "../../src/rpc/wire/envelope.ts";
import { means } from "../../src/types/error-phrases.ts";
import { OperationalError } from "../../src/types/error.ts";

test("a subcode decides, and without one Consul's phrase does", () => {
  assert.ok(means("permission-denied/token-unknown", "reworded", "token-unknown"));
  assert.ok(means("no-leader/token-unchecked", "reworded", "no-leader"));
  assert.ok(!means("permission-denied/right-missing", 'on "ACL not found"', "token-unknown"));
  assert.ok(means(undefined, "rpc error: ACL not found", "token-unknown"));
  // An agent in front of Consul.
  assert.ok(means("permission-denied", "ACL not found", "token-unknown"));
  assert.ok(!means("permission-denied", "reworded", "token-unknown"));
});

test("a clock's offset travels as a number", () => {
  const fields = { subcode: "clock-skew", offsetMs: -90_000 } as const;
  const error = new OperationalError("refused", "reworded", fields);
  assert.throws(() => decodeReply(encodeError(error)), { subcode: "clock-skew", offsetMs: -90_000 });
  assert.equal(faultOf(new OperationalError("unreachable", "wrapped", { cause: error })), "clock");
});

/** A search for two words in a row, as a string or as a regular expression. */
const PHRASE =
  /(?:\.(?:includes|startsWith|endsWith)\(|(?:message|body|Reason|Error) [!=]== )["'`][^"'`]*[A-Za-z] [a-z]|(?:^|[(=[!&|?:,>]|return)\s*\/(?![/*> ])[^/]*[A-Za-z] [a-z][^/]*\/[a-z]*(?:\.test|\.exec|[,;)])/;

/**
 * How many lines of a file match a phrase. These read the texts of runtimes and other programs, stored texts, or the
 * output of a parser. The client has its own few phrases, because of its size. Add none for an error of ours.
 */
const ALLOWED: Record<string, number> = {
  "page/view/access/fields.tsx": 1,
  "runtimes/cloudflare/call-allowance.ts": 1,
  "runtimes/cloudflare/jurisdiction.ts": 1,
  "runtimes/cloudflare/quota/quota-error.ts": 1,
  "runtimes/cloudflare/storage/schema.ts": 1,
  "runtimes/node/cli/import-module.ts": 1,
  "runtimes/node/host/waiting-shell.ts": 1,
  "runtimes/node/sockets/descriptor-limit.ts": 1,
  "runtimes/testing/from-folder.ts": 1,
  "runtimes/unsupported-runtime.ts": 1,
  "src/agent/telemetry/sinks/otlp-format.ts": 1,
  "src/cli/error-text.ts": 6,
  "src/client/api/agent-admin.ts": 1,
  "src/client/call-fetch.ts": 3,
  "src/client/discovery/attempts.ts": 2,
  "src/client/kv/take.ts": 2,
  "src/client/kv/verbs.ts": 4,
  "src/client/locks/lock.ts": 1,
  "src/client/outage.ts": 5,
  "src/client/received.ts": 1,
  "src/client/registration/at-agent.ts": 1,
  "src/agent/pool/older-agents.ts": 1,
  "src/types/heartbeat-check.ts": 2,
  "src/client/routing/chain-transport.ts": 1,
  "src/client/send-once.ts": 1,
  "src/client/foreign-replies.ts": 3,
  "src/client/transport.ts": 1,
  "src/config/definitions/definition-decoder.ts": 1,
  "src/features/mesh/xds/resources/unobeyed.ts": 2,
  "src/features/mesh/xds/tracing-fallback.ts": 2,
  "src/features/page/access/check-rules.ts": 2,
  "src/features/init/adopt/adopted-tokens.ts": 1,
  "src/features/invited-worker/tunnel.ts": 1,
  "src/features/stack/order.ts": 1,
  "src/features/stack/plan.ts": 1,
  "src/http/routes/prepared-query.ts": 1,
  "src/rpc/wire/gateway-outgoing.ts": 1,
  "src/state/before-format-4.ts": 5,
  "src/util/shown-path.ts": 1,
};

test("no new code decides by the wording of a message: give the error a subcode, and use errorMeans", () => {
  const root = new URL("../../", import.meta.url);
  const found: Record<string, number> = {};
  for (const folder of ["page", "runtimes", "src"])
    for (const name of readdirSync(new URL(folder, root), { recursive: true, encoding: "utf8" }).sort()) {
      const path = `${folder}/${name.replaceAll("\\", "/")}`;
      if (!/\.tsx?$/.test(path) || path === "src/types/error-phrases.ts") continue;
      const lines = readFileSync(new URL(path, root), "utf8").split("\n");
      const count = lines.filter((line) => !/^\s*(?:\/\/|\/?\*)/.test(line) && PHRASE.test(line)).length;
      if (count > 0) found[path] = count;
    }
  assert.deepEqual(found, ALLOWED);
});
