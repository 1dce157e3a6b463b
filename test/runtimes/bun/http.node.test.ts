// The listener for Bun before 1.4. The bad-input suite covers the one for later versions.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { runtimeCommand } from "../../system/conformance/agent-process.ts";

const SCRIPT = `
import { listenNative } from ${JSON.stringify(new URL("../../../runtimes/bun/http.ts", import.meta.url).href)};
const echo = async (request) => ({ status: 201, headers: ["X-Target", request.target], body: await request.body(9) });
const listener = await listenNative(echo, { address: "127.0.0.1", port: 0, connectionsPerClientMax: 1 });
const reply = await fetch("http://127.0.0.1:" + listener.port + "/a?b", { method: "PUT", body: "c" });
console.log(reply.status, reply.headers.get("x-target"), await reply.text());
await listener.close();`;

test("the listener on Bun.serve passes a request to the agent, and sends its reply", async () => {
  const [bun] = runtimeCommand("bun");
  const { stdout } = await promisify(execFile)(bun, ["-e", SCRIPT], { env: { ...process.env, NO_COLOR: "1" } });
  assert.equal(stdout, "201 /a?b c\n");
});
