// What a server keeps when names come and go.
// Runner: own process
import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;
const MIB = 1024 * 1024;
const ROOT = "7b0c1f6e-52a4-4d0b-9c55-0e1d2f3a4b5c";

/** Follows objects without keeping them alive. */
class Traces {
  readonly #traces: WeakRef<object>[] = [];

  add(kept: object): void {
    this.#traces.push(new WeakRef(kept));
  }

  async alive(agent: TestAgent): Promise<number> {
    await agent.settle();
    collect();
    return this.#traces.filter((trace) => trace.deref() !== undefined).length;
  }
}

async function read(agent: TestAgent, path: string, replies: Traces, headers = {}): Promise<void> {
  const reply = await agent.running.handle(agent.request("GET", path, undefined, headers));
  assert.equal(reply.status, 200, path);
  replies.add(reply);
}

function question(name: string): Uint8Array {
  const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]);
  return Uint8Array.of(0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...labels, 0, 0, 1, 0, 1);
}

test("the replies, rows and rights of deleted names are let go", async (t) => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, default: ROOT } };
  const agent = await startTestAgent({ settings: { acl } });
  t.after(() => agent.stop());
  const put = async (path: string, body?: object | string) => (await agent.fetch("PUT", `/v1/${path}`, body)).json();
  const traces = { replies: new Traces(), nodes: new Traces(), rights: new Traces() };
  const useName = async (name: string): Promise<void> => {
    const token = await put("acl/token", { ServiceIdentities: [{ ServiceName: name }] });
    const Service = { Service: name };
    const Check = { CheckID: name, Name: name, Status: "passing" };
    await put("catalog/register", { Node: name, Address: "10.0.0.1", Service, Check });
    const session = await put("session/create", { Node: name, NodeChecks: [name] });
    await put(`kv/${name}`, "value");
    for (const path of [`kv/${name}`, `health/node/${name}`, `catalog/node/${name}`, `session/info/${session.ID}`])
      for (const query of ["", "?pretty", "?stale"]) await read(agent, `/v1/${path}${query}`, traces.replies);
    await read(agent, `/v1/health/service/${name}`, traces.replies, { "X-Consul-Token": token.SecretID });
    assert.equal((await agent.running.dns(question(`${name}.node.consul`), "udp", "127.0.0.1"))?.[7], 1);
    traces.nodes.add(agent.agent.role.server!.state.node(name).value!);
    traces.rights.add(agent.agent.gate.peek(token.SecretID)!);
    await agent.fetch("DELETE", `/v1/kv/${name}`);
    await put("catalog/deregister", { Node: name });
    await agent.fetch("DELETE", `/v1/acl/token/${token.AccessorID}`);
  };
  for (let number = 0; number < 200; number++) await useName(`name-${number}`);
  for (const [kind, each] of Object.entries(traces)) {
    const alive = await each.alive(agent);
    assert.ok(alive <= 30, `${alive} ${kind} of 200 names are kept`);
  }
});

test("current replies in many forms stay within the platform's bytes for caches", async (t) => {
  const agent = await startTestAgent({ platform: { cacheBytes: 16 * MIB } });
  t.after(() => agent.stop());
  const replies = new Traces();
  for (let number = 0; number < 100; number++) {
    await agent.fetch("PUT", `/v1/kv/${number}`, new Uint8Array(75_000));
    for (const query of ["", "stale", "consistent", "pretty", "pretty&stale", "pretty&consistent"])
      await read(agent, `/v1/kv/${number}?${query}`, replies);
  }
  // Each has 100 KB. Answers and replies get 7 MiB together.
  const alive = await replies.alive(agent);
  assert.ok(alive >= 6 && alive <= 73, `${alive} of 600 replies are kept`);
});
