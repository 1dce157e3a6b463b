// What an operator is told when a port cannot be opened.
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { test } from "node:test";
import { listen } from "../../../../runtimes/node/sockets/open-port.ts";

test("an address that the machine lacks is named, with advice", async (t) => {
  // RFC 5737 reserves it for documentation.
  const opening = listen(createServer(), { address: "203.0.113.77", port: 0 });
  t.after(() => opening.then((port) => port.close()).catch(() => {}));
  await assert.rejects(opening, /listen 203\.0\.113\.77:0: this machine has no such address; if it has a new one/);
});
