// With the largest entries stored, streams are served in short turns. The test counts what takes the time: the text that
// is written and encoded, the patterns that are compiled and the reads that start. `bench/xds/large.ts` has the times.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { RE2JS } from "../../../../src/filter/re2.ts";
import { as, manage, newToken, ROOT, withServer } from "../../../agent/acl/fixture.ts";
import type { TestAgent } from "../../../support/agent.ts";
import { openStream } from "../../../../src/features/mesh/xds/server.ts";
import { loadWire } from "../../../../src/features/mesh/xds/wire/messages.ts";
import { TYPE_URLS } from "../../../../src/features/mesh/xds/resources/source.ts";
import type { XdsClient, XdsClientDetail } from "../../../../src/types/xds.ts";
import { encodeRequest } from "./fake-client.ts";
import { LARGE_SCENES, type LargeScene, requestsOf } from "./large-scenes.ts";

await loadWire();

/** The most of each that one turn may do. */
const TURN_MAX = { written: 6_000_000, encoded: 1_000_000, compiled: 300, reads: 400 };
type Counts = typeof TURN_MAX;

/** Connects the clients, and counts until the agent is idle. Returns the largest turn and the total. */
async function counted(server: TestAgent, connect: () => () => boolean): Promise<{ most: Counts; total: Counts }> {
  const zero = (): Counts => ({ written: 0, encoded: 0, compiled: 0, reads: 0 });
  const most = zero();
  const total = zero();
  const turn = zero();
  const { stringify, parse } = JSON;
  const { compile } = RE2JS;
  JSON.stringify = ((...words: [unknown]) => {
    const text = stringify(...words);
    turn.written += text?.length ?? 0;
    return text;
  }) as typeof stringify;
  // The protobuf library gets parsed text.
  JSON.parse = (text, reviver) => ((turn.encoded += text.length), parse(text, reviver));
  RE2JS.compile = (...words) => (turn.compiled++, compile.apply(RE2JS, words));
  server.agent.route.detour = {
    query: (_request, here) => (turn.reads++, here()),
    command: (_request, here) => here(),
  };
  try {
    const isServed = connect();
    for (let turns = 0, idle = 0; idle < 500 || !isServed(); turns++) {
      assert.ok(turns < 2_000_000, "the clients are not served");
      await setImmediate();
      idle = Object.values(turn).some(Boolean) ? 0 : idle + 1;
      for (const key of Object.keys(turn) as (keyof Counts)[]) {
        [most[key], total[key]] = [Math.max(most[key], turn[key]), total[key] + turn[key]];
        turn[key] = 0;
      }
    }
  } finally {
    Object.assign(JSON, { stringify, parse });
    RE2JS.compile = compile;
    server.agent.route.detour = null;
  }
  return { most, total };
}

/** Opens a stream for each token: a sidecar, a gRPC client, and so on. The result says whether all have had every answer. */
function connectAll({ agent }: TestAgent, scene: LargeScene, tokens: readonly string[]): () => boolean {
  let left = 0;
  const ends: string[] = [];
  for (const [at, token] of tokens.entries()) {
    const requests = requestsOf(scene)[at % 2]!;
    left += requests.length;
    const send = (): boolean => (left--, true);
    const handler = openStream(agent, { token, address: "", send, end: (...why) => ends.push(why.join()) });
    for (const { kind, ...rest } of requests) handler.receive(encodeRequest({ type_url: TYPE_URLS[kind], ...rest }));
  }
  return () => (assert.deepEqual(ends, []), left <= 0);
}

async function newTokens(server: TestAgent, count: number): Promise<string[]> {
  const tokens: string[] = [];
  while (tokens.length < count) tokens.push((await newToken(server, 'service_prefix "" { policy = "write" }')).secret);
  return tokens;
}

async function store(server: TestAgent, scene: LargeScene): Promise<void> {
  for (const [path, body] of scene.writes()) await manage(server, "PUT", path, body);
}

/** The reply to a request, none of whose turns has written or parsed too much. */
async function inShortTurns(server: TestAgent, writtenMax: number, method: string, path: string, body?: object) {
  let reply: Awaited<ReturnType<TestAgent["fetch"]>> | undefined;
  const { most } = await counted(server, () => {
    void server.fetch(method, path, body, as(ROOT)).then((late) => (reply = late));
    return () => reply !== undefined;
  });
  assert.ok(most.written <= writtenMax && most.encoded <= TURN_MAX.encoded, `${path}: ${JSON.stringify(most)}`);
  // A configuration nests more deeply than a request may.
  return JSON.parse(reply!.text);
}

for (const [name, scene] of Object.entries(LARGE_SCENES))
  test(`no turn is long with ${name}`, (t) =>
    withServer(async (server) => {
      await store(server, scene);
      const tokens = await newTokens(server, 2);
      const { most, total } = await counted(server, () => connectAll(server, scene, tokens));
      t.diagnostic(JSON.stringify({ most, total }));
      const keys = Object.keys(most) as (keyof Counts)[];
      assert.deepEqual(
        keys.filter((key) => most[key] > TURN_MAX[key]),
        [],
        JSON.stringify(most),
      );
      assert.ok(
        keys.some((key) => total[key] > 2 * TURN_MAX[key]),
        "the scene is too small for turns",
      );
      const clients: XdsClient[] = (await manage(server, "GET", "agent/xds/clients")).json();
      const denials = clients.flatMap(({ Problems }) => Problems.filter(({ Effect }) => Effect === "denied"));
      assert.match(denials.map(({ Message }) => Message).join("\n"), scene.denied ?? /^$/);
      for (const { ID, Resources } of clients) {
        const { Sent } = await inShortTurns(server, TURN_MAX.written, "GET", `/v1/agent/xds/client/${ID}`);
        const count = Resources.reduce((sum, { Count }) => sum + Count, 0);
        assert.equal(Sent.filter(({ Name, Body }: XdsClientDetail["Sent"][0]) => Body["name"] === Name).length, count);
      }
    }));

test("no turn is long when the endpoints of many large services are polled", () =>
  withServer(async (server) => {
    const resource_names = Array.from({ length: 64 }, (_, at) => `s${at}`);
    const Service = (at: number) => ({ ID: `${at}`, Service: resource_names[at % 64], Port: 1 + at });
    for (let at = 0; at < 64 * 200; at += 64) {
      const Node = `n${at}`;
      const services = resource_names.map((_, more) => ({
        Service: { Verb: "set", Node, Service: Service(at + more) },
      }));
      await manage(server, "PUT", "txn", [{ Node: { Verb: "set", Node: { Node, Address: "10.0.0.1" } } }, ...services]);
    }
    const polled = await inShortTurns(server, 1_000_000, "POST", "/v3/discovery:endpoints", { resource_names });
    assert.equal(JSON.stringify(polled).match(/port_value/g)!.length, 64 * 200);
    const again = { resource_names, version_info: polled.version_info };
    assert.equal((await server.fetch("POST", "/v3/discovery:endpoints", again, as(ROOT))).status, 304);
  }));

test("clients with different tokens share the work for their routes and intentions", async () => {
  const scene = LARGE_SCENES["many patterns"]!;
  const totalWith = async (count: number): Promise<Counts> => {
    let total!: Counts;
    await withServer(async (server) => {
      await store(server, scene);
      const tokens = await newTokens(server, 2 * count);
      ({ total } = await counted(server, () => connectAll(server, scene, tokens)));
    });
    return total;
  };
  const one = await totalWith(1);
  const five = await totalWith(5);
  assert.equal(five.compiled, one.compiled);
  for (const key of ["written", "encoded"] as const) assert.ok(five[key] < 1.5 * one[key], `${key}: ${five[key]}`);
});
