// A listener reads the start of a connection before `node:http` gets it. The rest must not overtake that start. Only a
// caller in another process sends while the listener reads.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { listenPeersOnSockets } from "../../../../runtimes/node/peers.ts";
import { HUNG_MS } from "../../../support/eventually.ts";

const CHILD = fileURLToPath(new URL("large-calls-child.ts", import.meta.url));

test("a large call on a new connection is read in order", { timeout: HUNG_MS }, async () => {
  const body = Buffer.from(Uint32Array.from({ length: 300_000 }, (_, at) => at).buffer);
  const compare = async (_path: string, sent: Uint8Array) => Uint8Array.of(body.equals(sent) ? 1 : 0);
  const listener = await listenPeersOnSockets(compare, { address: "127.0.0.1", port: 0 });
  const words = [...(process.versions.deno ? ["run", "-A"] : []), CHILD, `127.0.0.1:${listener.port}`];
  try {
    assert.equal((await promisify(execFile)(process.execPath, words)).stdout, "1\n");
  } finally {
    await listener.close();
  }
});
