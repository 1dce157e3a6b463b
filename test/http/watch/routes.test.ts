// /v1/watch sends the current state and then each change. It can resume, and buffers at most one message per reader.
import assert from "node:assert/strict";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { testWith } from "../../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
  },
  after: () => agent.stop(),
});

interface Change {
  Op: "put" | "delete";
  Key: string;
  Index: number;
  Value?: unknown;
}
interface Message {
  event: string;
  id: string;
  Index: number;
  More?: boolean;
  Reason?: string;
  Changes: Change[];
}

/** Reads a stream message by message. */
class Events {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  id = "";

  constructor(reader: ReadableStreamDefaultReader<Uint8Array>) {
    this.#reader = reader;
  }

  static async open(path: string, headers: Record<string, string> = {}, from: TestAgent = agent): Promise<Events> {
    const reply = await from.running.handle(from.request("GET", `/v1/watch/${path}`, undefined, headers));
    assert.equal(reply.status, 200, String(reply.body));
    assert.equal(reply.headers[1], "text/event-stream");
    return new Events((reply.body as ReadableStream<Uint8Array>).getReader());
  }

  async next(): Promise<Message> {
    const { value, done } = await this.#reader.read();
    assert.equal(done, false, "the stream has ended");
    const text = new TextDecoder().decode(value);
    const [, event = "", id = "", data = ""] = /^event: (\w+)\n(?:id: (.*)\n)?data: (.*)\n\n$/.exec(text) ?? [];
    if (id !== "") this.id = id;
    const { Event, ID, ...rest } = JSON.parse(data);
    assert.deepEqual([Event, ID], [event, id]);
    return { event, id, ...rest };
  }

  async ended(): Promise<void> {
    assert.equal((await this.#reader.read()).done, true);
  }

  close(): Promise<void> {
    return this.#reader.cancel();
  }
}

const put = async (key: string, value: string): Promise<void> =>
  assert.equal((await agent.fetch("PUT", `/v1/kv/${key}`, value)).text, "true");
const remove = async (path: string): Promise<void> => void (await agent.fetch("DELETE", `/v1/kv/${path}`));
const ops = ({ Changes }: Message): string[] =>
  Changes.map(({ Op, Key, Value }) =>
    Op === "put" ? `${Key}=${Buffer.from((Value as { Value: string }).Value, "base64")}` : `-${Key}`,
  );

test("a prefix watch sends the whole state, then puts and deletes under that prefix only", async () => {
  await put("a/1", "one");
  await put("b/1", "other");
  const events = await Events.open("kv/a/?recurse");
  const first = await events.next();
  assert.deepEqual([first.event, first.More, ops(first)], ["state", false, ["a/1=one"]]);
  await put("b/2", "other");
  await put("a/2", "two");
  const second = await events.next();
  assert.deepEqual([second.event, ops(second)], ["change", ["a/2=two"]]);
  assert.ok(second.Index > first.Index);
  await remove("a/1");
  assert.deepEqual(ops(await events.next()), ["-a/1"]);
  await events.close();
});

test("a key watch reports a missing key, and formats an entry like a KV read", async () => {
  const events = await Events.open("kv/k");
  assert.deepEqual((await events.next()).Changes, []);
  await put("k", "v");
  const { Changes } = await events.next();
  assert.deepEqual(Changes[0]?.Value, (await agent.fetch("GET", "/v1/kv/k")).json()[0]);
  await put("k2", "not it");
  await remove("k");
  const gone = await events.next();
  assert.deepEqual(ops(gone), ["-k"]);
  assert.equal(gone.Changes[0]?.Index, gone.Index);
  await events.close();
});

test("a slow watcher gets each key's latest value once, in the order of the changes", async () => {
  const events = await Events.open("kv/?recurse");
  await events.next();
  for (const value of ["1", "2", "3"]) await put("x", value);
  await put("y", "1");
  await put("z", "1");
  await remove("y");
  assert.deepEqual(ops(await events.next()), ["x=3", "z=1", "-y"]);
  await events.close();
});

test("a watch resumes from Last-Event-ID or ?since without resending the state", async () => {
  const events = await Events.open("kv/?recurse");
  await put("a", "1");
  await put("b", "1");
  await events.next();
  await events.close();
  await put("a", "2");
  await remove("b");
  for (const again of [
    await Events.open("kv/?recurse", { "last-event-id": events.id }),
    await Events.open(`kv/?recurse&since=${events.id}`),
  ]) {
    const next = await again.next();
    assert.deepEqual([next.event, ops(next)], ["change", ["a=2", "-b"]]);
    await again.close();
  }
  const quiet = await Events.open("kv/other?recurse", { "last-event-id": events.id });
  assert.equal((await quiet.next()).event, "progress");
  await quiet.close();
});

test("a watch that resumes after its deletions were reaped gets `compacted`, then the whole state", async () => {
  const events = await Events.open("kv/?recurse");
  await put("a", "1");
  await put("b", "1");
  await events.next();
  await events.close();
  await remove("a");
  // Tombstones are reaped after 15 minutes.
  await agent.advance(20 * 60_000);
  const again = await Events.open("kv/?recurse", { "last-event-id": events.id });
  const compacted = await again.next();
  assert.equal(compacted.event, "compacted");
  assert.match(String(compacted.Reason), /no longer available/);
  const state = await again.next();
  assert.deepEqual([state.event, ops(state)], ["state", ["b=1"]]);
  await again.close();
});

test("a watch of an unchanged prefix gets progress events, so it never needs a full resync", async () => {
  const events = await Events.open("kv/quiet/?recurse");
  const first = await events.next();
  let last = first.Index;
  for (let minute = 0; minute < 40; minute++) {
    await put(`busy/${minute}`, "x");
    if (minute > 0) await remove(`busy/${minute - 1}`);
    const next = events.next();
    await agent.advance(60_000);
    const { event, Index } = await next;
    assert.equal(event, "progress");
    assert.ok(Index >= last, `${Index} after ${last}`);
    last = Index;
  }
  assert.ok(last > first.Index + 40);
  await put("quiet/a", "1");
  assert.deepEqual(ops(await events.next()), ["quiet/a=1"]);
  await events.close();
});

test("after a snapshot restore, connected and resuming watchers get the state again", async () => {
  await put("a", "before");
  const { bytes } = await agent.fetch("GET", "/v1/snapshot");
  const events = await Events.open("kv/a");
  await events.next();
  await put("a", "after");
  await events.next();
  const waiting = events.next();
  const { status, text } = await agent.fetch("PUT", "/v1/snapshot", bytes);
  assert.equal(status, 200, text);
  assert.equal((await waiting).event, "compacted");
  assert.deepEqual(ops(await events.next()), ["a=before"]);
  await events.close();
});

test("a watch does not resume from another store's ID, even if the indexes match", async (t) => {
  await put("a", "here");
  const events = await Events.open("kv/a");
  await events.next();
  const other = await startTestAgent({ seed: 2 });
  t.after(() => other.stop());
  await other.fetch("PUT", "/v1/kv/b", "there");
  await other.fetch("PUT", "/v1/kv/b", "there again");
  const again = await Events.open("kv/a", { "last-event-id": events.id }, other);
  assert.equal((await again.next()).event, "compacted");
  assert.deepEqual((await again.next()).Changes, []);
  await again.close();
  await events.close();
});

test("a watch sends a large state in parts, and only the last part has an ID", async () => {
  const value = "x".repeat(300_000);
  for (const key of ["a", "b", "c"]) await put(key, value);
  const events = await Events.open("kv/?recurse");
  const parts = [await events.next(), await events.next(), await events.next()];
  assert.deepEqual(
    parts.map(({ event, More, id, Changes }) => [event, More, id !== "", Changes.length]),
    [
      ["state", true, false, 1],
      ["state", true, false, 1],
      ["state", false, true, 1],
    ],
  );
  await events.close();
});

test("a service watch sends its instances, then additions, failures and removals", async () => {
  const register = (ID: string, more: object = {}): Promise<unknown> =>
    agent.fetch("PUT", "/v1/catalog/register", {
      Node: ID,
      Address: "10.0.0.1",
      Service: { ID, Service: "web", Port: 80 },
      ...more,
    });
  const check = (ID: string, Status: string): object => ({
    Check: { Node: ID, ServiceID: ID, CheckID: "c", Name: "c", Status },
  });
  const keys = ({ Changes }: Message): string[] => Changes.map(({ Op, Key }) => `${Op} ${Key}`);
  await register("w1");
  const events = await Events.open("health/service/web?passing");
  const first = await events.next();
  assert.deepEqual(keys(first), ["put w1/w1"]);
  assert.deepEqual(first.Changes[0]?.Value, (await agent.fetch("GET", "/v1/health/service/web?passing")).json()[0]);
  await register("w2", check("w2", "passing"));
  assert.deepEqual(keys(await events.next()), ["put w2/w2"]);
  await register("w2", check("w2", "critical"));
  assert.deepEqual(keys(await events.next()), ["delete w2/w2"]);
  await agent.fetch("PUT", "/v1/catalog/deregister", { Node: "w1" });
  assert.deepEqual(keys(await events.next()), ["delete w1/w1"]);
  await events.close();
  // Resuming sends nothing if the state is unchanged, and the full state otherwise.
  const again = await Events.open("health/service/web?passing", { "last-event-id": events.id });
  assert.equal((await again.next()).event, "progress");
  await again.close();
  await register("w3");
  const late = await Events.open("health/service/web?passing", { "last-event-id": events.id });
  assert.equal((await late.next()).event, "compacted");
  assert.deepEqual(keys(await late.next()), ["put w3/w3"]);
  await late.close();
});

test("a watched list is diffed once per change, regardless of the number of watchers", async (t) => {
  const register = (count: number, Port: number): Promise<unknown[]> =>
    Promise.all(
      Array.from({ length: count }, (_, at) =>
        agent.fetch("PUT", "/v1/catalog/register", {
          Node: `n${at}`,
          Address: "10.0.0.1",
          Service: { Service: "web", Port },
        }),
      ),
    );
  await register(200, 1);
  const watchers = await Promise.all(Array.from({ length: 20 }, () => Events.open("health/service/web")));
  for (const events of watchers) assert.equal((await events.next()).Changes.length, 200);
  const lookUps = t.mock.method(Map.prototype, "get").mock;
  // Deno does not restore mocks by itself, and this one would record every lookup of all later tests.
  t.after(() => lookUps.restore());
  const changes = watchers.map((events) => events.next());
  await agent.settle();
  await register(1, 2);
  for (const change of changes) assert.equal((await change).Changes.length, 1);
  const compared = lookUps.calls.filter(({ arguments: [key] }) => /^n\d+\/web$/.test(String(key)));
  assert.equal(compared.length, 200);
  for (const events of watchers) await events.close();
});

test("the lists of nodes and services can be watched", async () => {
  const nodes = await Events.open("catalog/nodes");
  const services = await Events.open("catalog/services");
  assert.deepEqual(
    (await nodes.next()).Changes.map(({ Key }) => Key),
    ["n1"],
  );
  assert.deepEqual(
    (await services.next()).Changes.map(({ Key, Value }) => [Key, Value]),
    [["consul", []]],
  );
  await agent.fetch("PUT", "/v1/catalog/register", {
    Node: "x",
    Address: "10.0.0.1",
    Service: { Service: "web", Tags: ["a"] },
  });
  assert.deepEqual(
    (await nodes.next()).Changes.map(({ Op, Key }) => [Op, Key]),
    [["put", "x"]],
  );
  assert.deepEqual(
    (await services.next()).Changes.map(({ Key, Value }) => [Key, Value]),
    [["web", ["a"]]],
  );
  await nodes.close();
  await services.close();
});

test("an invalid watch is refused with the reason", async () => {
  for (const [path, headers, message] of [
    ["kv/a", { "last-event-id": "12" }, /Invalid Last-Event-ID/],
    ["kv/a?since=12.x", {}, /Invalid Last-Event-ID/],
    ["kv/", {}, /Missing key name/],
    ["kv/a?index=5", {}, /Invalid query parameter: index/],
    ["kv/a?stale&consistent", {}, /Cannot specify \?stale with \?consistent/],
    ["health/service/", {}, /Missing service name/],
    ["health/service/web?near=_agent", {}, /Invalid query parameter: near/],
    ["catalog/nodes?filter=Nope%20==%20a", {}, /./],
  ] as [string, Record<string, string>, RegExp][]) {
    const reply = await agent.fetch("GET", `/v1/watch/${path}`, undefined, headers);
    assert.ok(reply.status === 400 || path.includes("filter"), `${path}: ${reply.status} ${reply.text}`);
    assert.ok(reply.status >= 400, path);
    assert.match(reply.text, message);
  }
  assert.equal((await agent.fetch("PUT", "/v1/watch/kv/a", "x")).status, 405);
  assert.equal((await agent.fetch("GET", "/v1/watch/status/leader")).status, 404);
});

test("a watcher that disconnects leaves no timer behind", async () => {
  const waiting = (): unknown => agent.agent.timers.pending;
  await put("a", "1");
  const before = waiting();
  const events = await Events.open("kv/a");
  await events.next();
  const next = events.next().catch(() => null);
  await agent.settle();
  assert.notEqual(waiting(), before);
  await events.close();
  await next;
  await agent.settle();
  assert.equal(waiting(), before);
});

const HALF_MIB = 512 * 1024;

/** Expects `compacted`, and then a state in parts. Returns the state's keys. */
async function keysAfterCompacted(events: Events): Promise<string[]> {
  assert.equal((await events.next()).event, "compacted");
  const parts = [await events.next()];
  while (parts.at(-1)!.More === true) parts.push(await events.next());
  assert.ok(parts.length > 1 && parts.every(({ event }) => event === "state"));
  return parts.flatMap(({ Changes }) => Changes.map(({ Key }) => Key));
}

test("a watch sends changed keys as one event up to 8 MiB, and the whole state above that size", async () => {
  const keys = [..."0123456789abcdef"].map((name) => `a/${name}`);
  await put("a/old", "unchanged");
  const events = await Events.open("kv/a/?recurse");
  await events.next();
  for (const key of keys) await put(key, "x".repeat(HALF_MIB - key.length));
  const change = await events.next();
  assert.deepEqual([change.event, change.Changes.map(({ Key }) => Key)], ["change", keys]);
  for (const key of keys) await put(key, "y".repeat(HALF_MIB - key.length + Number(key === "a/0")));
  assert.deepEqual(await keysAfterCompacted(events), [...keys, "a/old"]);
  await put("a/new", "1");
  assert.deepEqual(ops(await events.next()), ["a/new=1"]);
  await events.close();
});

test("a watched list that changes by over 8 MiB sends `compacted`, the full state, then later changes", async () => {
  const register = async (CheckID: string, Notes: string): Promise<void> => {
    const body = { Node: "n2", Address: "10.0.0.2", Check: { CheckID, Name: "c", Status: "warning", Notes } };
    assert.equal((await agent.fetch("PUT", "/v1/catalog/register", body)).status, 200);
  };
  const ids = [..."0123456789abcdefg"];
  const events = await Events.open("health/state/warning");
  await events.next();
  for (const id of ids.slice(1)) await register(id, "x".repeat(HALF_MIB - 1024));
  const change = await events.next();
  assert.deepEqual([change.event, change.Changes.length], ["change", 16]);
  for (const id of ids) await register(id, "y".repeat(HALF_MIB - 1024));
  assert.deepEqual(
    await keysAfterCompacted(events),
    ids.map((id) => `n2/${id}`),
  );
  await register("new", "");
  assert.deepEqual(
    (await events.next()).Changes.map(({ Key }) => Key),
    ["n2/new"],
  );
  await events.close();
});
