// `kv import` in transactions, against a real agent in memory, behind a proxy that refuses or loses requests.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent, type TestAgent } from "../../runtimes/testing/index.ts";
import type { Answer, Asked } from "../client/fake-agent.ts";
import { run } from "./fake-io.ts";

type Proxy = (asked: Asked, pass: () => Promise<Response>) => Answer | Promise<Answer | Response>;

const entry = (key: string, value = key, more = {}) => ({ key, value: btoa(value), ...more });
const entries = (count: number) => Array.from({ length: count }, (_, at) => entry(`k/${100 + at}`));
const isTxn = ({ url }: Asked) => url.pathname === "/v1/txn";
const stored = async (agent: TestAgent) => (await agent.client.kv.keys("")).value;
const printed = (keys: string[]) => keys.map((key) => `Imported: ${key}\n`).join("");

function importing(agent: TestAgent, list: object[], proxy: Proxy = (_, pass) => pass()) {
  const pass = ({ url, method, bytes }: Asked) => agent.fetch(url.href, { method, body: bytes as BodyInit });
  return run(["kv", "import", JSON.stringify(list)], (asked) => proxy(asked, () => pass(asked)));
}

test("keys go in transactions of 64, with their flags and expiry times", async () => {
  await using agent = await startTestAgent();
  const expiring = entry("z", "x", { flags: "18446744073709551615", ExpiresAt: "2024-01-01T00:00:00Z" });
  const { code, out, err, lines } = await importing(agent, [expiring, ...entries(129)]);
  assert.deepEqual([code, err, lines], [0, "", Array(3).fill("PUT /v1/txn")]);
  assert.equal(out, printed([...(await stored(agent))]));
  const { Flags, ExpiresAt } = (await agent.client.kv.get("z")).value!;
  assert.deepEqual([Flags, typeof ExpiresAt], [2n ** 64n - 1n, "string"]);
});

test("large values, replaced values and keys that a URL changes go in plain puts", async () => {
  await using agent = await startTestAgent();
  const list = [entry("a", "old"), entry("/b//c"), entry("d", "x".repeat(500_000)), entry("e"), entry("a", "new")];
  const { code, lines } = await importing(agent, list);
  assert.deepEqual(lines, ["PUT /v1/kv/a?flags=0", "PUT /v1/kv/b/c?flags=0", "PUT /v1/kv/d?flags=0", "PUT /v1/txn"]);
  assert.deepEqual([code, await stored(agent)], [0, ["a", "b/c", "d", "e"]]);
  assert.equal(new TextDecoder().decode((await agent.client.kv.get("a")).value!.Value), "new");
});

test("transactions shrink until they fit a limit", async () => {
  await using agent = await startTestAgent();
  const { code, lines } = await importing(agent, entries(96), (asked, pass) =>
    JSON.parse(asked.body).length > 20 ? { status: 413 } : pass(),
  );
  assert.deepEqual([code, lines.length, (await stored(agent)).length], [0, 2 + 6, 96]);
});

test("however a transaction fails, it is tried once, and plain puts write every key", async () => {
  const statuses = [400, 403, 404, 405, 500, 502].map((status) => () => ({ status }));
  const odd = [() => ({ body: "<html>" }), () => ({ body: {} }), () => Promise.reject(new TypeError("reset"))];
  for (const refuse of [...statuses, ...odd]) {
    await using agent = await startTestAgent();
    const { code, out, err, io } = await importing(agent, entries(70), (asked, pass) =>
      isTxn(asked) ? refuse() : pass(),
    );
    assert.deepEqual([code, err, io.agent.asked.filter(isTxn).length], [0, "", 1]);
    assert.deepEqual([out, (await stored(agent)).length], [printed(entries(70).map(({ key }) => key)), 70]);
  }
});

test("a denied key stops the import there, and the keys before it are written", async () => {
  await using agent = await startTestAgent();
  const { code, out, err } = await importing(agent, entries(100), (asked, pass) => {
    if (!(asked.line + asked.body).includes("k/170")) return pass();
    const What = "Permission denied";
    return isTxn(asked) ? { status: 409, body: { Errors: [{ OpIndex: 6, What }] } } : { status: 403, body: What };
  });
  assert.deepEqual([code, out], [1, printed([...(await stored(agent))])]);
  assert.match(
    err,
    /^Stopped after importing 70 of 100 keys, at "k\/170"\. The others were not written\.\n.*Permission denied/,
  );
});

test("keys whose reply was lost are named, and not reported as imported", async () => {
  await using agent = await startTestAgent();
  let requests = 0;
  const { code, out, err } = await importing(agent, entries(200), async (_, pass) => {
    if (++requests > 4) return { status: 403 };
    const reply = await pass();
    return requests === 2 ? { status: 504 } : reply;
  });
  assert.deepEqual([code, out], [1, printed(entries(66).map(({ key }) => key))]);
  assert.match(
    err,
    /^Stopped after importing 66 of 200 keys, at "k\/166"\. 62 more, from "k\/166" to "k\/227", may have been/,
  );
  assert.equal((await stored(agent)).length, 66 + 62);
});

test("an interrupted import says what it has written, without waiting for the reply", async () => {
  let io;
  const hang = () => {
    io.signal("SIGINT");
    return new Promise(() => {});
  };
  const { code, err } = await run(["kv", "import", JSON.stringify(entries(100))], hang, (own) => (io = own));
  assert.equal(code, 1);
  assert.match(
    err,
    /^Stopped after importing 0 of 100 keys\. 64 more, from "k\/100" to "k\/163", may have.*\n.*Interrupted/,
  );
});
