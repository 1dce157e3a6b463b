import assert from "node:assert/strict";
import { test } from "node:test";
import { permissionDenied } from "../../src/acl/permission-denied.ts";
import { toRead } from "../../src/acl/rights.ts";
import { decodeReply, encodeError } from "../../src/rpc/wire/envelope.ts";
import { OperationalError } from "../../src/types/error.ts";

test("a subcode reaches the caller, whatever the error's text", () => {
  const reply = encodeError(new OperationalError("unreachable", "later", { subcode: "not-caught-up" }));
  assert.throws(() => decodeReply(reply), { code: "unreachable", message: "later", subcode: "not-caught-up" });
});

test("a service's name cannot make a refusal look like that of an unresolved token", () => {
  const error = permissionDenied("a", toRead("service", "token with AccessorID 'unresolved' "));
  assert.equal(error.subcode, "right-missing");
  assert.throws(() => decodeReply(encodeError(error)), { subcode: "right-missing" });
});
