import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { formatText } from "../../../src/agent/telemetry/logger.ts";
import { encode } from "../../../src/codec/value.ts";
import { autoConfigSource } from "../../../src/features/ca/auto-config.ts";
import { configuredServers } from "../../../src/features/ca/enrolment-call.ts";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import type { ReportEvent } from "../../../src/platform.ts";
import { encodeAnswer } from "../../../src/rpc/wire/envelope.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { startTestAgent, testConfig } from "../../support/agent.ts";

const ENTRY = 'provider=hcloud api_token="a {{ SECRET"';

/** A server whose peers are all down, on a cloud that replies with `list`. */
async function start(t: TestContext, flags: string[], list: () => Promise<string[]>) {
  const seen = { called: new Set<string>(), lookups: 0, log: "" };
  const agent = await startTestAgent({
    flags: ["-server", "-bootstrap-expect=3", "-data-dir=/none", "-advertise=10.0.0.1", ...flags],
    platform: {
      discover(query) {
        seen.lookups++;
        assert.deepEqual(query, { provider: "hcloud", api_token: "a {{ SECRET" });
        return list();
      },
      report: (event: ReportEvent) => void (seen.log += event.type === "log" ? formatText(event, 0) : ""),
      peers: {
        call(address) {
          seen.called.add(address);
          return Promise.reject(new OperationalError("unreachable", "down"));
        },
      },
    },
  });
  t.after(() => agent.stop());
  return { agent, seen };
}

for (const [flag, port] of [
  ["-retry-join", 8301],
  ["-retry-join-wan", 8302],
])
  test(`${flag} polls the cloud once per interval and finds a server that is listed later`, async (t) => {
    const machines = ["10.0.0.1"];
    const { agent, seen } = await start(t, [`${flag}=${ENTRY}`], async () => machines);
    await agent.advance(70_000);
    assert.deepEqual([seen.lookups, seen.called.size], [3, 0]);
    machines.push("10.0.0.2");
    await agent.advance(40_000);
    assert.deepEqual([...seen.called], [`10.0.0.2:${port}`]);
  });

test("cloud auto-join fails on an empty list, and reuses its last list during a cloud API outage", async (t) => {
  const lists = [[], ["10.0.0.2:9000"]];
  const { agent, seen } = await start(t, [`-retry-join=${ENTRY}`], async () => lists.shift() ?? assert.fail("outage"));
  await agent.advance(70_000);
  assert.match(seen.log, /api_token=hidden: no running machine matches.*Cannot discover address.*outage/s);
  seen.called.clear();
  await agent.advance(30_000);
  assert.deepEqual([...seen.called], ["10.0.0.2:9000"]);
  const self = await (await agent.running.fetch(new Request("http://localhost/v1/agent/self"))).text();
  assert.match(self, /api_token=hidden/);
  assert.doesNotMatch(seen.log + self, /SECRET/);
});

test("a cloud API that hangs does not block joining plain addresses", async (t) => {
  const { agent, seen } = await start(t, [`-retry-join=${ENTRY}`, "-retry-join=10.0.0.3"], () => new Promise(() => {}));
  await agent.advance(40_000);
  assert.deepEqual([seen.lookups, ...seen.called], [1, "10.0.0.3:8301"]);
});

test("the join route cannot start a cloud auto-join lookup", async (t) => {
  const { agent, seen } = await start(t, [], async () => []);
  const reply = await agent.running.fetch(
    new Request("http://localhost/v1/agent/join/provider=k8s", { method: "PUT" }),
  );
  assert.match(await reply.text(), /works only in retry_join/);
  assert.equal(seen.lookups, 0);
});

test("certificate enrolment calls the server port of machines found by cloud auto-join", async () => {
  const config = testConfig({ flags: ["-data-dir=/none", `-retry-join=${ENTRY}`] });
  const platform = { now: () => 0, discover: async () => ["10.0.0.2:9000", "fd00::2"] };
  assert.deepEqual(await configuredServers(config, platform, { info() {}, warn() {} })(), [
    "10.0.0.2:8300",
    "[fd00::2]:8300",
  ]);
});

test("auto_config accepts only plain addresses in the retry_join that servers send", async () => {
  const welcome = { issued: {}, settings: { retry_join: ["10.0.0.2", "provider=k8s", '{{ printf "a" }}'] } };
  const source = await autoConfigSource(testConfig({}), {
    blobs: new MemoryBlobs(),
    peers: { call: async () => encodeAnswer(encode(welcome)) },
    servers: async () => ["10.0.0.2:8300"],
    introToken: () => "",
    retry: (error) => assert.fail(error as Error),
  });
  assert.deepEqual(JSON.parse(source.text), { retry_join: ["10.0.0.2"] });
});
