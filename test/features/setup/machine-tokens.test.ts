import assert from "node:assert/strict";
import { test } from "node:test";
import { machineTokensOf, newToken } from "../../../src/features/setup/machine-tokens.ts";

const host = { random: (length) => crypto.getRandomValues(new Uint8Array(length)), wall: () => 1 };
const INVITED = "invitation 0b0e5c1c-6f3a-4d0e-9a57-3c1f6f0f2a11";
const made = (kind, node, origin = "init", datacenter = "dc1") => newToken(kind, { node, datacenter, origin }, host);

test("a node's tokens are those that init and invitations made for it", () => {
  const own = [
    made("agent", "Web-1"),
    made("dns", "Web-1"),
    made("agent", "web-1", INVITED),
    made("dns", "web-1", INVITED),
  ];
  const others = [
    made("agent", "web-10"),
    made("dns", "web"),
    made("agent", "web-1", "init", "dc2"),
    made("replication", "web-1", INVITED),
    { ...made("agent", "web-1"), Description: "kept by hand" },
    { ...made("dns", "web-1"), Local: false },
  ];
  assert.deepEqual(machineTokensOf([...others, ...own], "WEB-1", "dc1"), own);
});
