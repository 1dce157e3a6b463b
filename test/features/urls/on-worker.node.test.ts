// A Worker's agent writes the results of its URLs by its own right.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Sleeper } from "../../runtimes/cloudflare/sleeper.ts";
import { ROOT, URL } from "./datacenter.ts";

test("Worker: a URL fails and recovers after its token is deleted, but a service with heartbeats leaves", async () => {
  const object = new Sleeper();
  const tokens = { initial_management: ROOT, agent: ROOT };
  object.settings = { acl: { enabled: true, default_policy: "deny", tokens } };
  object.headers = { "x-consul-token": ROOT };
  const token = (await object.put("/v1/acl/token", { ServiceIdentities: [{ ServiceName: "api" }] })).json();
  for (const [ID, Check] of Object.entries({
    url: { HTTP: URL, Interval: "10s" },
    beating: { TTL: "40s", Status: "passing" },
  })) {
    const body = { ID, Name: "api", Address: "192.0.2.7", Check };
    const headers = { "x-consul-token": token.SecretID };
    assert.equal((await object.fetch("PUT", "/v1/agent/service/register?prefer-servers", body, headers)).status, 200);
  }
  const health = async (): Promise<string[]> =>
    (await object.get("/v1/health/checks/api")).map(({ ServiceID, Status }) => `${ServiceID} ${Status}`);
  await object.sleep(15_000);
  assert.deepEqual(await health(), ["beating passing", "url passing"]);
  await object.fetch("DELETE", `/v1/acl/token/${token.AccessorID}`);
  const { Unsynced } = await object.get("/v1/agent/doctor");
  assert.deepEqual(
    Unsynced.map(({ ID }) => ID),
    ["beating", "service:beating"],
  );
  object.probeStatus = 500;
  await object.sleep(60_000);
  assert.deepEqual(await health(), ["url critical"]);
  object.probeStatus = 200;
  await object.sleep(30_000);
  assert.deepEqual(await health(), ["url passing"]);
});
