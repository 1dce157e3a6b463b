// A single-server Node datacenter and a Worker's datacenter forward requests to each other through their gateways.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { encode } from "../../../src/codec/value.ts";
import { FORWARD_PATH } from "../../../src/rpc/forward/forward-request.ts";
import { decodeReply, encodeRequestHead } from "../../../src/rpc/wire/envelope.ts";
import { RequestIds } from "../../../src/rpc/forward/deduplicate-commands.ts";
import { concat } from "../../../src/util/bytes.ts";
import { eventually, eventuallyWorks } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { type AgentProcess, startAgentProcess, toolCommand } from "../../support/process.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

const TOKEN = "a-token-of-the-worker";
const GATEWAY_TOKEN = "a-token-of-the-gateway";

/** Starts "edge" on a Worker and "home" on Node. `config` applies to both. `remote` extends home's entry for edge. */
async function edgeAndHome(
  t: TestContext,
  config: Record<string, unknown> = {},
  remote: Record<string, unknown> = {},
): Promise<{ worker: LocalWorker; agent: AgentProcess }> {
  const [port] = (await freePorts(1)) as [number];
  const home = { name: "home", address: `http://127.0.0.1:${port}`, token: GATEWAY_TOKEN };
  const worker = await LocalWorker.start({
    code: await bundle(HARNESS),
    bindings: {
      DATACENTERS: "edge",
      PROCONSUL_TOKEN: TOKEN,
      CONFIG: JSON.stringify({ ...config, remote_datacenters: [home] }),
    },
  });
  t.after(() => worker.stop());
  const agent = await startAgentProcess(toolCommand("node"), {
    dc: "home",
    config: {
      ports: { gateway: port },
      gateway_token: GATEWAY_TOKEN,
      ...config,
      remote_datacenters: [{ name: "edge", address: worker.base, token: TOKEN, ...remote }],
    },
  });
  t.after(() => agent.stop());
  // Warm both up. On a busy machine, their first replies can exceed the call timeout.
  const isThere = async (): Promise<boolean> => (await fetch(`${agent.base}/v1/kv/none?dc=edge`)).status === 404;
  await eventuallyWorks("edge answers home", isThere);
  return { worker, agent };
}

test("?dc= works both ways between Node and a Worker over HTTP, and needs the right token", async (t) => {
  const { worker, agent } = await edgeAndHome(t);
  const headers = { "X-Consul-Token": TOKEN };

  const put = await fetch(`${agent.base}/v1/kv/a?dc=edge`, { method: "PUT", body: "from home" });
  assert.equal(await put.text(), "true");
  assert.equal(await worker.text("/v1/kv/a?raw", { headers }), "from home");
  const back = await worker.fetch("/v1/kv/b?dc=home", { method: "PUT", body: "from the edge", headers });
  assert.equal(await back.text(), "true");
  assert.equal(await (await fetch(`${agent.base}/v1/kv/b?raw`)).text(), "from the edge");
  assert.deepEqual(await worker.json("/v1/catalog/datacenters", { headers }), ["edge", "home"]);

  const refused = await worker.fetch("/rpc/1/forward", {
    method: "POST",
    body: "x",
    headers: { Authorization: "Bearer no" },
  });
  assert.equal(refused.status, 403);
});

test("a Worker's gateway enforces http_config, without blocking writes between the Worker's own datacenters", async (t) => {
  const http_config = { block_endpoints: ["/v1/kv/secret"], allow_write_http_from: ["192.0.2.1/32"] };
  const CONFIG = JSON.stringify({ http_config, primary_datacenter: "edge" });
  const bindings = { DATACENTERS: "edge,second", PROCONSUL_TOKEN: TOKEN, CONFIG };
  const worker = await LocalWorker.start({ code: await bundle(HARNESS), bindings });
  t.after(() => worker.stop());
  const from = (address: string) => ({ Authorization: `Bearer ${TOKEN}`, "CF-Connecting-IP": address });
  const put = async (key: string, address: string): Promise<Uint8Array> => {
    const head = encodeRequestHead({ datacenter: "edge", from: "a", address: "", to: "", path: FORWARD_PATH });
    const id = new RequestIds((length) => crypto.getRandomValues(new Uint8Array(length))).next();
    const call = encode({ name: "kv.put", args: { key, value: new Uint8Array(1), flags: 0 }, id });
    const body = concat([head, call]) as Uint8Array<ArrayBuffer>;
    const reply = await worker.fetch(FORWARD_PATH, { method: "POST", body, headers: from(address) });
    return decodeReply(new Uint8Array(await reply.arrayBuffer()));
  };
  await put("a", "192.0.2.1");
  await assert.rejects(put("a", "192.0.2.2"), /Access is restricted/);
  await assert.rejects(put("secret", "192.0.2.1"), /Endpoint is blocked/);
  // The primary takes this write from the other object.
  const body = JSON.stringify({ Kind: "service-defaults", Name: "web" });
  const entry = await worker.fetch("/v1/config?dc=second", { method: "PUT", body, headers: from("192.0.2.1") });
  assert.equal(await entry.text(), "true");
});

test("a federated Worker datacenter still sleeps, and reports its replication lag", async (t) => {
  const { worker, agent } = await edgeAndHome(t, { primary_datacenter: "home" }, { sleeps: true });
  const headers = { "X-Consul-Token": TOKEN };
  interface Link {
    Kind: string;
    State: string;
    LagMs: number | null;
  }
  const links = async (): Promise<Link[]> =>
    (await worker.json<{ Links: Link[] }>("/v1/operator/replication", { headers })).Links;

  const written = { Kind: "service-defaults", Name: "web", Protocol: "http" };
  const put = await fetch(`${agent.base}/v1/config`, { method: "PUT", body: JSON.stringify(written) });
  assert.equal(await put.text(), "true");
  // Each status request triggers a refresh, which the next one sees.
  await eventually("all links follow", async () => !(await links()).some(({ State }) => State !== "following"));
  await eventually("the entry is replicated", async () => {
    if ((await worker.fetch("/v1/config/service-defaults/web", { headers })).status === 200) return true;
    await links();
    return false;
  });

  await sleep(2000);
  const idleMs = 14_000;
  await worker.sleepThrough({ name: "edge", ms: idleMs, headers });
  const [first] = (await links()).map(({ LagMs }) => LagMs ?? 0);
  assert.ok((first as number) >= idleMs, `${first} ms: what happened since it asked is not known`);
  const { at } = await worker.json<{ at: number | null }>("/test/alarm", { headers });
  assert.ok(at !== null && at - Date.now() > 60_000, "it is woken to ask, minutes later");

  // Requests establish contact by themselves, in both directions.
  const there = await fetch(`${agent.base}/v1/kv/a?dc=edge`, { method: "PUT", body: "x" });
  assert.equal(await there.text(), "true");
  assert.equal(await worker.text("/v1/kv/a?dc=edge&raw", { headers }), "x");
  assert.equal((await worker.fetch("/v1/kv/none?dc=home", { headers })).status, 404);
  const late = { ...written, Protocol: "grpc" };
  await fetch(`${agent.base}/v1/config`, { method: "PUT", body: JSON.stringify(late) });
  await links();
  const protocol = async (): Promise<string> =>
    (await worker.json<{ Protocol: string }>("/v1/config/service-defaults/web", { headers })).Protocol;
  await eventually("the protocol is gRPC", async () => (await protocol()) === "grpc");
});
