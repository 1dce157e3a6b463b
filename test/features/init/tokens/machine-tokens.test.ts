import assert from "node:assert/strict";
import { test } from "node:test";
import { machineTokensOf, newToken } from "../../../../src/features/init/tokens/machine-tokens.ts";
import { Log } from "../../../state/fixtures.ts";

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
  const accessors = (tokens) => new Set(tokens.map(({ AccessorID }) => AccessorID));
  for (const formatVersion of [3, 4]) {
    const log = new Log();
    log.value({ type: "level.set", level: formatVersion });
    for (const token of [...others, ...own]) log.value({ type: "acl.token-set", token, isNew: true });
    assert.deepEqual(accessors(machineTokensOf(log.store, "WEB-1", "dc1")), accessors(own));
  }
});
