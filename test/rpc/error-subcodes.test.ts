import assert from "node:assert/strict";
import { test } from "node:test";
import { permissionDenied, UNRESOLVED_ACCESSOR } from "../../src/acl/permission-denied.ts";
import { toRead } from "../../src/acl/rights.ts";
import { encode } from "../../src/codec/value.ts";
import { decodeReply, encodeError } from "../../src/rpc/envelope.ts";
import { notCaughtUp } from "../../src/rpc/errors.ts";
import { OperationalError } from "../../src/types/error.ts";

const fromEarlierVersion = (code: string, message: string) => Uint8Array.of(0x50, 1, 1, ...encode({ code, message }));

test("a subcode reaches the caller, whatever the error's text", () => {
  const reply = encodeError(new OperationalError("unreachable", "later", { subcode: "not-caught-up" }));
  assert.throws(() => decodeReply(reply), { code: "unreachable", message: "later", subcode: "not-caught-up" });
});

test("an error from an earlier version gets the subcode that this version gives it", () => {
  const denied = "Permission denied: token with AccessorID 'unresolved' lacks permission 'operator:read'";
  for (const [{ code, subcode }, message] of [
    [permissionDenied(UNRESOLVED_ACCESSOR, toRead("operator")), denied],
    [notCaughtUp(), "No cluster leader: the server has not caught up since its start"],
  ] as const) {
    assert.notEqual(subcode, undefined);
    assert.throws(() => decodeReply(fromEarlierVersion(code, message)), { code, message, subcode });
  }
});

test("a service's name cannot make a refusal look like that of an unresolved token", () => {
  const error = permissionDenied("a", toRead("service", "token with AccessorID 'unresolved' "));
  assert.equal(error.subcode, undefined);
  assert.throws(() => decodeReply(encodeError(error)), { subcode: undefined });
  assert.throws(() => decodeReply(fromEarlierVersion(error.code, error.message)), { subcode: undefined });
});
