// Which endpoints other agents can reach, on the server port and through a gateway.
import assert from "node:assert/strict";
import { test } from "node:test";
import { localCheckRegister } from "../../../src/agent/actions/checks.ts";
import { recoveryRun } from "../../../src/agent/actions/recover-quorum.ts";
import { callableEndpoints } from "../../../scripts/whole-api.ts";
import { agentLeave, agentSelf } from "../../../src/agent/actions/self.ts";
import { encode } from "../../../src/codec/value.ts";
import { FORWARD_PATH } from "../../../src/rpc/forward/forward-request.ts";
import { decodeReply, encodeRequestHead } from "../../../src/rpc/wire/envelope.ts";
import { concat } from "../../../src/util/bytes.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";

async function call({ running }: TestAgent, by: "port" | "gateway", request: object) {
  const head = encodeRequestHead({ datacenter: "dc1", from: "another", address: "", to: "", path: FORWARD_PATH });
  const bytes = concat([head, encode(request)]);
  return decodeReply(
    await (by === "port"
      ? running.peer(FORWARD_PATH, bytes, "127.0.0.1")
      : running.gateway.handle(FORWARD_PATH, bytes, "127.0.0.1")),
  );
}

test("RPC: an agent refuses calls to its local-only actions from other agents", async () => {
  const agent = await startTestAgent();
  for (const { name } of [agentSelf, agentLeave, localCheckRegister, recoveryRun])
    await assert.rejects(call(agent, "port", { name, args: null, local: true }), { code: "unsupported" });
  const local = [...callableEndpoints.values()].filter((each) => each.kind === "action" && each.at === "agent");
  assert.deepEqual(local, []);
  await agent.stop();
});

test("RPC: a gateway gives access to the gossip keys of its own datacenter only", async () => {
  const agent = await startTestAgent();
  const list = { args: { operation: "list", key: "", relayFactor: 0 }, local: true };
  await call(agent, "gateway", { ...list, name: "keyring.lan-pool", datacenter: "dc1" });
  for (const target of [{ name: "keyring.lan-pool", datacenter: "dc2" }, { name: "keyring.all-pools" }])
    await assert.rejects(call(agent, "gateway", { ...list, ...target }), /cannot be called through a gateway/);
  await agent.stop();
});

test("RPC: an action call with a malformed token or arguments is refused as invalid", async () => {
  const agent = await startTestAgent();
  for (const request of [
    { name: "datacenter.list", args: null, token: 7 },
    { name: "event.fire", args: { Name: 7 } },
    { name: "snapshot.restore", args: "text" },
  ])
    await assert.rejects(call(agent, "port", request), { code: "invalid-request" });
  await agent.stop();
});
