// The watches of a configuration, in a whole agent: each type, its handlers, what fires them and what does not.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ExecOptions, ExecResult } from "../../../src/platform.ts";
import { text, utf8 } from "../../../src/util/bytes.ts";
import { Cluster } from "../../server/cluster.ts";
import { startTestAgent, testConfig, type TestAgent } from "../../support/agent.ts";
import { PAGE, pagedBody } from "../../support/paged-body.ts";

interface Call {
  args: readonly string[];
  index: string;
  // oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
  value: any;
}

const done = (output = "", exitCode: number | null = 0): ExecResult => ({
  exitCode,
  timedOut: false,
  output: utf8(output),
  outputTotal: output.length,
});

/** Records the requested programs without running them. */
class Programs {
  readonly calls: Call[] = [];
  result: (call: Call) => ExecResult | Promise<ExecResult> = () => done();
  readonly run = async (args: readonly string[], { stdin, env, outputBytes }: ExecOptions): Promise<ExecResult> => {
    const json = text(stdin as Uint8Array);
    assert.ok(json.endsWith("\n"));
    assert.equal(outputBytes, 4096);
    const call = { args, index: env?.["CONSUL_INDEX"] ?? "", value: JSON.parse(json) as unknown };
    this.calls.push(call);
    return this.result(call);
  };
  /** Returns the values passed since the last call. */
  take(): unknown[] {
    return this.calls.splice(0).map(({ value }) => value);
  }
}

/** An agent with these watches, each with a program for its handler. */
async function watching(programs: Programs, ...watches: object[]): Promise<TestAgent> {
  const settings = { watches: watches.map((watch, at) => ({ args: [`handler${at}`], ...watch })) };
  const agent = await startTestAgent({ settings, platform: { exec: programs } });
  // Let the agent register itself before the test starts.
  await agent.advance(0);
  return agent;
}

async function withAgent(
  watches: object[],
  body: (agent: TestAgent, programs: Programs) => Promise<void>,
): Promise<void> {
  const programs = new Programs();
  const agent = await watching(programs, ...watches);
  try {
    await body(agent, programs);
  } finally {
    await agent.stop();
  }
}

test("a key watch's handler gets the current value, then each change of that key only", () =>
  withAgent([{ type: "key", key: "a" }], async (agent, programs) => {
    assert.deepEqual(programs.take(), [null]);
    await agent.fetch("PUT", "/v1/kv/a?flags=7", "hello");
    await agent.settle();
    const [{ args, index, value }] = programs.calls as [Call];
    assert.deepEqual(args, ["handler0"]);
    assert.equal(index, String(value.ModifyIndex));
    assert.deepEqual(Object.keys(value), [
      "Key",
      "CreateIndex",
      "ModifyIndex",
      "LockIndex",
      "Flags",
      "Value",
      "Session",
    ]);
    assert.deepEqual([value.Key, value.Flags, value.Value, value.Session], ["a", 7, "aGVsbG8=", ""]);
    programs.take();
    await agent.fetch("PUT", "/v1/kv/b", "other");
    await agent.advance(600_000);
    assert.deepEqual(programs.take(), []);
    await agent.fetch("DELETE", "/v1/kv/a");
    await agent.settle();
    assert.deepEqual(programs.take(), [null]);
  }));

test("a keyprefix watch's handler gets the entries under the prefix, or null if there are none", () =>
  withAgent([{ type: "keyprefix", prefix: "p/" }], async (agent, programs) => {
    assert.deepEqual(programs.take(), [null]);
    await agent.fetch("PUT", "/v1/kv/p/1", "x");
    await agent.settle();
    const [entries] = programs.take() as [{ Key: string }[]];
    assert.deepEqual(
      entries.map(({ Key }) => Key),
      ["p/1"],
    );
    await agent.fetch("PUT", "/v1/kv/q", "x");
    await agent.settle();
    assert.deepEqual(programs.take(), []);
  }));

test("services, nodes, service and checks watches pass catalog data to their handlers", () =>
  withAgent(
    [
      { type: "services" },
      { type: "nodes", filter: 'Node == "n2"' },
      { type: "service", service: "web", tag: ["v1"], passingonly: true },
      { type: "checks", service: "web" },
      { type: "checks", state: "critical" },
    ],
    async (agent, programs) => {
      await agent.settle();
      programs.take();
      const register = (status: string, tags: string[]) => ({
        Node: "n2",
        Address: "10.0.0.2",
        Service: { Service: "web", Port: 80, Tags: tags },
        Check: { CheckID: "c", Name: "c", ServiceID: "web", Status: status },
      });
      await agent.fetch("PUT", "/v1/catalog/register", register("passing", ["v1"]));
      await agent.settle();
      const seen = new Map(programs.calls.map(({ args, value }) => [args[0], value]));
      programs.take();
      assert.deepEqual(seen.get("handler0"), { consul: [], web: ["v1"] });
      assert.deepEqual(
        seen.get("handler1").map(({ Node }: { Node: string }) => Node),
        ["n2"],
      );
      assert.deepEqual(
        seen.get("handler2").map((row: { Service: { Port: number } }) => row.Service.Port),
        [80],
      );
      assert.deepEqual(
        seen.get("handler3").map(({ CheckID }: { CheckID: string }) => CheckID),
        ["c"],
      );
      assert.ok(!seen.has("handler4"), "nothing is critical, as before");
      await agent.fetch("PUT", "/v1/catalog/register", register("critical", ["v1"]));
      await agent.settle();
      const then = new Map(programs.calls.map(({ args, value }) => [args[0], value]));
      assert.deepEqual(then.get("handler2"), [], "it passes no more");
      assert.deepEqual(
        then.get("handler4").map(({ CheckID }: { CheckID: string }) => CheckID),
        ["c"],
      );
      assert.ok(!then.has("handler0"), "the services are what they were");
    },
  ));

test("an event watch's handler gets only new events with the requested name", () =>
  withAgent([{ type: "event", name: "deploy" }], async (agent, programs) => {
    assert.deepEqual(programs.take(), [[]]);
    const fire = async (name: string, payload: string): Promise<void> => {
      await agent.fetch("PUT", `/v1/event/fire/${name}`, payload);
      await agent.settle();
    };
    const payloads = (): unknown[] =>
      (programs.take() as { Payload: string }[][]).map((list) => list.map(({ Payload }) => Payload));
    await fire("deploy", "1");
    assert.deepEqual(payloads(), [["MQ=="]]);
    await fire("other", "2");
    assert.deepEqual(payloads(), []);
    for (const payload of ["3", "4", "5"]) await fire("deploy", payload);
    assert.deepEqual(payloads(), [["Mw=="], ["NA=="], ["NQ=="]]);
  }));

test("an event watch that starts late first receives the agent's buffered events", () =>
  withAgent([], async (agent, programs) => {
    const fire = async (payload: string): Promise<void> => {
      await agent.fetch("PUT", "/v1/event/fire/deploy", payload);
      await agent.settle();
    };
    for (const payload of ["1", "2"]) await fire(payload);
    agent.agent.reload(testConfig({ settings: { watches: [{ type: "event", name: "deploy", args: ["new"] }] } }));
    await agent.settle();
    await fire("3");
    const payloads = (programs.take() as { Payload: string }[][]).map((list) => list.map(({ Payload }) => Payload));
    assert.deepEqual(payloads, [["MQ==", "Mg=="], ["Mw=="]]);
  }));

test("events that arrive while a watch's handler runs are delivered together afterwards", () =>
  withAgent([{ type: "event" }], async (agent, programs) => {
    programs.take();
    let release: () => void = () => {};
    programs.result = () => new Promise((resolve) => (release = () => resolve(done())));
    for (const name of ["a", "b", "c"]) await agent.fetch("PUT", `/v1/event/fire/${name}`, "");
    await agent.settle();
    const names = (): unknown[] =>
      (programs.take() as { Name: string }[][]).map((list) => list.map(({ Name }) => Name));
    assert.deepEqual(names(), [["a"]]);
    release();
    await agent.settle();
    assert.deepEqual(names(), [["b", "c"]]);
  }));

test("an agent_service watch runs its handler when the local service's definition changes", () =>
  withAgent([{ type: "agent_service", service_id: "web" }], async (agent, programs) => {
    assert.deepEqual(programs.take(), [], "there is no such service yet");
    await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web", Port: 1 });
    await agent.advance(5000);
    await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web", Port: 1, Check: { TTL: "1m" } });
    await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web", Port: 2 });
    await agent.settle();
    assert.deepEqual(
      (programs.take() as { Port: number }[]).map(({ Port }) => Port),
      [1, 2],
    );
  }));

test("a watch retries a failed read with a backoff from 5 seconds up to 3 minutes", () =>
  withAgent([{ type: "agent_service", service_id: "none" }], async (agent) => {
    const retries = (): unknown[] =>
      agent.platform.logs.filter(({ message }) => message === "Watch errored").map(({ fields }) => fields?.["retry"]);
    await agent.advance(5000 + 20_000 + 45_000 + 80_000 + 125_000 + 180_000 + 180_000);
    assert.deepEqual(retries(), ["5s", "20s", "45s", "80s", "125s", "180s", "180s", "180s"]);
    const [event] = agent.platform.logs.filter(({ message }) => message === "Watch errored");
    assert.equal(event?.fields?.["error"], "unknown service ID: none");
    assert.equal(event?.level, "error");
  }));

test("the agent warns once if ACLs hide results from a watch that names no token", async (t) => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  const watches = [
    { type: "nodes", args: ["blind"] },
    { type: "nodes", args: ["seeing"], token: "root" },
  ];
  const agent = await startTestAgent({ settings: { acl, watches }, platform: { exec: new Programs() } });
  t.after(() => agent.stop());
  for (const Node of ["a", "b"]) {
    await agent.fetch("PUT", "/v1/catalog/register?token=root", { Node, Address: "10.0.0.9" });
    await agent.advance(10_000);
  }
  const warnings = agent.platform.logs.filter(({ message }) => message.startsWith("ACLs hide results"));
  assert.deepEqual(
    warnings.map(({ fields }) => fields?.["watch_handler"]),
    ["blind"],
  );
});

test("a watch of an unknown datacenter logs an error and runs no handler", () =>
  withAgent([{ type: "nodes", datacenter: "dc9" }], async (agent, programs) => {
    assert.deepEqual(programs.calls, []);
    assert.ok(agent.platform.logs.some(({ fields }) => fields?.["error"] === "No path to datacenter"));
  }));

test("a stale watch needs no leader", async () => {
  const programs = new Programs();
  const { watches } = testConfig({
    settings: {
      watches: [
        { type: "key", key: "a", args: ["usual"] },
        { type: "key", key: "a", stale: true, args: ["stale"] },
      ],
    },
  });
  const cluster = await Cluster.startByJoin(3, {
    configOf: (node) => (node.kind === "client" ? { watches } : {}),
    platformOf: () => ({ exec: programs }),
  });
  try {
    const leader = await cluster.untilLeader();
    await cluster.run(leader.fetch("PUT", "/v1/kv/a", "1"));
    await cluster.untilEqual();
    for (const server of cluster.servers.slice(1)) await server.crash();
    await cluster.until(() => cluster.servers[0].server.leader === null, "the leader is lost");
    await cluster.join("client");
    await cluster.advance(60_000);
    assert.deepEqual(
      programs.calls.map(({ args, value }) => [args, value.Value]),
      [[["stale"], btoa("1")]],
    );
  } finally {
    await cluster.stop();
  }
});

test("a server that never had a leader does not give a watch an empty result", async () => {
  const programs = new Programs();
  const agent = await startTestAgent({
    flags: ["-server", "-bootstrap-expect=3", "-data-dir=/none"],
    settings: { watches: [{ type: "nodes", stale: true, args: ["stale"] }] },
    platform: { exec: programs },
  });
  await agent.advance(60_000);
  assert.deepEqual(programs.calls, []);
  await agent.stop();
});

test("a watch logs its handler's output and failures, and keeps running", () =>
  withAgent([{ type: "key", key: "a" }], async (agent, programs) => {
    const logged = (level: string): unknown[] =>
      agent.platform.logs
        .filter((event) => event.level === level && event.fields?.["watch_handler"] === "handler0")
        .map(({ fields }) => fields?.["output"] ?? fields?.["error"]);
    programs.result = () => ({ exitCode: 0, timedOut: false, output: utf8("the end"), outputTotal: 5000 });
    await agent.fetch("PUT", "/v1/kv/a", "1");
    await agent.settle();
    assert.deepEqual(logged("debug").slice(1), ["Captured 7 of 5000 bytes\n...\nthe end"]);
    programs.result = () => done("oops", 3);
    await agent.fetch("PUT", "/v1/kv/a", "2");
    await agent.settle();
    programs.result = () => Promise.reject(new Error("exec: no such file"));
    await agent.fetch("PUT", "/v1/kv/a", "3");
    await agent.settle();
    assert.deepEqual(logged("error"), ["exit status 3: oops", "exec: no such file"]);
    programs.take();
    programs.result = () => done();
    await agent.fetch("PUT", "/v1/kv/a", "4");
    await agent.settle();
    assert.equal(programs.take().length, 1);
  }));

test("a watch handler that is a command line runs in the shell", () =>
  withAgent(
    [{ type: "nodes", args: undefined, handler: "cat > /dev/null; echo $CONSUL_INDEX" }],
    async (_agent, programs) => {
      assert.deepEqual(programs.calls[0]?.args, ["/bin/sh", "-c", "cat > /dev/null; echo $CONSUL_INDEX"]);
    },
  ));

test("a watch sends the value and its index to an HTTP handler", async () => {
  const sent: { url: string; method: string; headers: Headers; body: string }[] = [];
  let status = 200;
  const agent = await startTestAgent({
    settings: {
      watches: [
        {
          type: "key",
          key: "a",
          handler_type: "http",
          http_handler_config: {
            path: "http://hook.test/a",
            method: "PUT",
            header: { "X-A": ["1", "2"] },
            timeout: "3s",
          },
        },
      ],
    },
    platform: {
      fetch: async (request) => {
        sent.push({ url: request.url, method: request.method, headers: request.headers, body: await request.text() });
        if (status === 0) return new Promise(() => {});
        return new Response("thanks", { status });
      },
    },
  });
  try {
    await agent.fetch("PUT", "/v1/kv/a", "x");
    await agent.settle();
    const last = sent.at(-1);
    assert.deepEqual([last?.url, last?.method], ["http://hook.test/a", "PUT"]);
    assert.equal(last?.headers.get("x-a"), "1, 2");
    assert.equal(last?.headers.get("content-type"), "application/json");
    const value = JSON.parse(last?.body ?? "") as { Value: string; ModifyIndex: number };
    assert.equal(value.Value, "eA==");
    assert.equal(last?.headers.get("x-consul-index"), String(value.ModifyIndex));
    const errors = (): unknown[] =>
      agent.platform.logs
        .filter(({ message }) => message === "Failed to run watch handler")
        .map(({ fields }) => fields?.["error"]);
    status = 503;
    await agent.fetch("PUT", "/v1/kv/a", "y");
    await agent.settle();
    status = 0;
    await agent.fetch("PUT", "/v1/kv/a", "z");
    await agent.advance(3000);
    assert.deepEqual(errors(), ["status 503: thanks", "no answer within 3s"]);
  } finally {
    await agent.stop();
  }
});

test("a watch reads its HTTP handler's long reply to the end, which is logged", async (t) => {
  const page = pagedBody();
  const agent = await startTestAgent({
    settings: {
      watches: [{ type: "nodes", handler_type: "http", http_handler_config: { path: "http://hook.test/" } }],
    },
    platform: { fetch: async () => new Response(page.body, { status: 500 }) },
  });
  t.after(() => agent.stop());
  assert.equal(await page.ending, "read");
  await agent.settle();
  const failure = agent.platform.logs.find(({ message }) => message === "Failed to run watch handler");
  assert.equal(failure?.fields?.["error"], `status 500: ${PAGE.slice(-4096)}`);
});

test("a watch's script handler reports an error on a runtime that cannot run programs", async () => {
  const agent = await startTestAgent({ settings: { watches: [{ type: "nodes", args: ["a"] }] } });
  await agent.settle();
  assert.ok(
    agent.platform.logs.some(({ fields }) =>
      String(fields?.["error"]).startsWith("this runtime does not run programs"),
    ),
  );
  await agent.stop();
});

test("a reload replaces the running watches with the newly configured watches", () =>
  withAgent([{ type: "key", key: "a" }], async (agent, programs) => {
    programs.take();
    agent.agent.reload(testConfig({ settings: { watches: [{ type: "key", key: "b", args: ["new"] }] } }));
    await agent.settle();
    assert.deepEqual(
      programs.calls.map(({ args }) => args[0]),
      ["new"],
    );
    programs.take();
    await agent.fetch("PUT", "/v1/kv/a", "1");
    await agent.fetch("PUT", "/v1/kv/b", "1");
    await agent.settle();
    assert.deepEqual(
      programs.calls.map(({ args }) => args[0]),
      ["new"],
    );
  }));

test("stopping the agent stops its watches and their blocking queries", async () => {
  const programs = new Programs();
  const agent = await watching(
    programs,
    { type: "key", key: "a" },
    { type: "event" },
    { type: "agent_service", service_id: "x" },
  );
  assert.equal(agent.agent.server.blocked, 1);
  await agent.stop();
  assert.equal(agent.agent.server.blocked, 0);
  programs.take();
  await agent.advance(600_000);
  assert.deepEqual(programs.take(), []);
});
