// Small behaviours that a comparison with a running Consul showed, and that no recording covers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { hostFacts, runtimeFacts } from "../../runtimes/node/host/facts.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../support/agent.ts";

function withAgent(name: string, options: TestAgentOptions, run: (agent: TestAgent) => Promise<void>) {
  test(name, async () => {
    const agent = await startTestAgent(options);
    await run(agent).finally(agent.stop);
  });
}

withAgent("?pretty ends JSON with one newline, and leaves raw values alone", {}, async ({ fetch }) => {
  for (const value of ["x", "x".repeat(70_000)]) {
    await fetch("PUT", "/v1/kv/a", value);
    for (let read = 0; read < 3; read++) assert.equal((await fetch("GET", "/v1/kv/a?pretty")).text.slice(-2), "]\n");
    assert.equal((await fetch("GET", "/v1/kv/a")).text.at(-1), "]");
    assert.equal((await fetch("GET", "/v1/kv/a?raw&pretty")).text, value);
  }
});

withAgent(
  "a read for a peer, a sameness group or a segment never returns local data instead",
  {},
  async ({ fetch, advance }) => {
    await advance(2000);
    for (const [path, status] of Object.entries({
      "health/service/consul?sg=a": 500,
      "health/connect/consul?sameness-group=a": 500,
      "health/service/consul?sg=a&peer=b": 400,
      "internal/ui/exported-services": 500,
      "internal/ui/node/n1": 200,
      "internal/ui/node/n1?peer=b": 404,
      "coordinate/node/n1?segment=": 200,
      "coordinate/node/n1?segment=a": 404,
    }))
      assert.equal((await fetch("GET", `/v1/${path}`)).status, status, path);
    assert.deepEqual((await fetch("GET", "/v1/internal/ui/services?peer=b")).json(), []);
  },
);

withAgent(
  "null checks disable a session's default check, and the lock delay is shown as given",
  {},
  async ({ fetch }) => {
    for (const field of ["Checks", "NodeChecks"]) {
      const { ID } = (await fetch("PUT", "/v1/session/create", { [field]: null, LockDelay: "90s" })).json();
      const [{ NodeChecks, LockDelay }] = (await fetch("GET", `/v1/session/info/${ID}`)).json();
      assert.deepEqual([NodeChecks, LockDelay], [[], 90e9]);
    }
  },
);

withAgent("a peer name of the wrong type gets a type error", {}, async ({ fetch }) => {
  const { text } = await fetch("PUT", "/v1/catalog/deregister", { Node: "n1", PeerName: {} });
  assert.match(text, /object into field PeerName of type string/);
});

withAgent(
  "with disable_coordinates, reads of coordinates are refused",
  { settings: { disable_coordinates: true } },
  async ({ fetch }) => {
    for (const path of ["datacenters", "nodes", "node/n1"])
      assert.equal((await fetch("GET", `/v1/coordinate/${path}`)).status, 401);
  },
);

withAgent(
  "with translate_wan_addrs, every reply has the header that says so",
  { settings: { translate_wan_addrs: true } },
  async ({ fetch }) => {
    for (const path of ["kv/none", "status/leader", "catalog/nodes"])
      assert.equal((await fetch("GET", `/v1/${path}`)).header("x-consul-translate-addresses"), "true");
  },
);

test("the host information includes the disk, memory details and the runtime", () => {
  const { Disk, Memory } = hostFacts() as { Disk: { total: number; free: number }; Memory: { active: number } };
  assert.ok(Disk.total > Disk.free);
  if (process.platform === "linux") assert.ok(Memory.active > 0);
  assert.match(String(runtimeFacts().version), /^(node|bun|deno)\d/);
});
