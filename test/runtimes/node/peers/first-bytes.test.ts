// A listener reads the start of a connection before `node:http` gets it. The rest must not overtake that start.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { listenPeers } from "../../../../runtimes/node/peers.ts";
import { HUNG_MS } from "../../../support/eventually.ts";

const CHILD = fileURLToPath(new URL("large-calls-child.ts", import.meta.url));

test("a large call on a new connection is read in order", { timeout: HUNG_MS }, async () => {
  const body = Buffer.from(Uint32Array.from({ length: 300_000 }, (_, at) => at).buffer);
  const compare = async (_path: string, sent: Uint8Array) => Uint8Array.of(body.equals(sent) ? 1 : 0);
  const listener = await listenPeers(compare, { address: "127.0.0.1", port: 0 });
  const words = [...(process.versions.deno ? ["run", "-A"] : []), CHILD, `127.0.0.1:${listener.port}`];
  try {
    assert.equal((await promisify(execFile)(process.execPath, words)).stdout, "1\n");
  } finally {
    await listener.close();
  }
});

test("a body that arrives while the listener puts back the head does not overtake it", async (t) => {
  const admit = (socket: Socket) => {
    socket.once("data", () => caller.write("the body"));
    return true;
  };
  const listener = await listenPeers(async (_path, body) => body, { address: "127.0.0.1", port: 0, admit });
  t.after(() => listener.close());
  const caller = connect({ host: "127.0.0.1", port: listener.port, noDelay: true });
  let reply = "";
  caller.on("data", (chunk) => (reply += chunk));
  caller.write("POST /raft/1/snapshot HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 8\r\n\r\n");
  await once(caller, "close");
  assert.match(reply, /^HTTP\/1.1 200 .*the body$/s);
});
