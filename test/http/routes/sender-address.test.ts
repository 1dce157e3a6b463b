import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeServiceDefinition } from "../../../src/config/definitions/service-definition.ts";
import { withSenderAddress } from "../../../src/http/routes/sender-address.ts";

function registered(body: object, sender: string): [address: string, warning: string] {
  const [{ address }, warning] = withSenderAddress(decodeServiceDefinition(body, { source: "http" }), sender);
  return [address, warning];
}

test("a service with a port and no address gets the sender's, and a warning", () => {
  for (const sender of ["203.0.113.7", "2001:db8::7"]) {
    const [address, warning] = registered({ Name: "web", Port: 80 }, sender);
    assert.equal(address, sender);
    assert.ok(warning.includes(`took the sender's, ${sender}`), warning);
  }
});

test("a sender that is no machine gives no address, and the warning says to set one", () => {
  for (const sender of ["127.0.0.1", "::1", "2a06:98c0:3600::103", "", "not an address"]) {
    const [address, warning] = registered({ Name: "web", Port: 80 }, sender);
    assert.equal(address, "");
    assert.match(warning, /cannot tell where it runs.*Set Address/);
  }
});

test("a service with an address, or without a port, stays as it is", () => {
  assert.deepEqual(registered({ Name: "web", Address: "a.example", Port: 80 }, "203.0.113.7"), ["a.example", ""]);
  assert.deepEqual(registered({ Name: "job" }, "203.0.113.7"), ["", ""]);
});
