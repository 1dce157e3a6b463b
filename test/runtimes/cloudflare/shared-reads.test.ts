// Equal stale reads share an answer in the Worker. The object is a fake, and the clock moves only when a test says so.
import assert from "node:assert/strict";
import { test } from "node:test";
import { datacenterFetch } from "../../../runtimes/cloudflare/library.ts";
import type { Bindings } from "../../../runtimes/cloudflare/worker-variables.ts";
import { until } from "../../client/fake-clock.ts";

const STALE = "/v1/kv/a?stale";
const HEADERS = { "X-Consul-Index": "7", "X-Consul-Lastcontact": "0" };

class Front {
  nowMs = 0;
  calls = 0;
  /** The object's answer. By default, the number of the call. */
  reply: (request: Request) => Response | Promise<Response> = () => new Response(`${this.calls}`, { headers: HEADERS });
  readonly #namespace = crypto.randomUUID();

  ask(path = STALE, init: RequestInit = {}): Promise<Response> {
    const fetch = async (request: Request) => ((this.calls += 1), this.reply(request));
    const DATACENTER = { idFromName: (name: string) => this.#namespace + name, get: () => ({ fetch }) };
    const env = { DATACENTER, DATACENTERS: "dc1,dc2", CONFIG: "acl { enabled = true }" } as unknown as Bindings;
    return datacenterFetch(env)(new URL(path, "http://localhost"), init);
  }

  async text(path?: string, init?: RequestInit): Promise<string> {
    return (await this.ask(path, init)).text();
  }

  /** Makes the next call wait. Returns a function that answers it. */
  hold(): (body: string) => void {
    const { reply } = this;
    const { promise, resolve } = Promise.withResolvers<Response>();
    this.reply = () => ((this.reply = reply), promise);
    return (body) => resolve(new Response(body, { headers: HEADERS }));
  }
}

function withFront(name: string, body: (front: Front) => Promise<void>): void {
  test(`shared stale reads: ${name}`, async () => {
    const front = new Front();
    const { now } = Date;
    Date.now = () => front.nowMs;
    await body(front).finally(() => (Date.now = now));
  });
}

const times = <T>(count: number, make: (at: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, at) => make(at)));

withFront("one call serves a second, at once or in turn, and each reply tells its age", async (front) => {
  assert.deepEqual(new Set(await times(250, () => front.text())), new Set(["1"]));
  for (; front.nowMs < 1000; front.nowMs += 4)
    assert.equal((await front.ask()).headers.get("x-consul-lastcontact"), `${front.nowMs}`);
  assert.deepEqual([front.calls, await front.text()], [1, "2"]);
});

withFront("a read that asks for more gets a call of its own", async (front) => {
  const own: [string, Record<string, string>?][] = [
    ["/v1/kv/a"],
    ["/v1/kv/a?stale&max_stale=100ms"],
    ["/v1/kv/a?stale&raw"],
    ["/v1/kv/a?stale&dc=dc2"],
    ["/v1/kv/a?stale&dc=far"],
    ["/v1/kv/a?stale&token=t"],
    ["http://other.example/v1/kv/a?stale"],
    ["/v1/kv/a?stale&index=7"],
    [STALE, { "X-Consul-Token": "u" }],
    [STALE, { Origin: "http://other.example" }],
    [STALE, { "X-Consul-Namespace": "n" }],
    [STALE, { "Cache-Control": "no-cache" }],
    [STALE, { "Cache-Control": "max-age=0" }],
  ];
  for (const [path, headers = {}] of own) {
    await front.ask();
    front.nowMs += 100;
    const before = front.calls;
    await front.ask(path, { headers });
    assert.ok(front.calls > before, `${path} ${JSON.stringify(headers)}`);
  }
  const near = "/v1/catalog/nodes?stale&near=_ip";
  assert.notEqual(await front.text(near), await front.text(near));
  assert.equal(
    await front.text(),
    await front.text(`${STALE}&max_stale=5s`, { headers: { "Cache-Control": "max-age=1" } }),
  );
});

withFront("the age that the object reports counts towards max_stale", async (front) => {
  front.reply = () => new Response("", { headers: { ...HEADERS, "X-Consul-Lastcontact": "4000" } });
  await front.ask();
  front.nowMs += 10;
  assert.equal((await front.ask()).headers.get("x-consul-lastcontact"), "4010");
  await front.ask(`${STALE}&max_stale=2s`);
  assert.equal(front.calls, 2);
});

withFront("a write drops what is shared, also an answer that is on its way", async (front) => {
  await front.ask();
  await front.ask("/v1/kv/b", { method: "PUT" });
  const answer = front.hold();
  const early = front.text();
  await until(() => front.calls === 3);
  await front.ask("/v1/kv/b", { method: "DELETE" });
  answer("old");
  assert.deepEqual([await early, await front.text()], ["old", "5"]);
});

withFront("if the first read vanishes, one other takes its place", async (front) => {
  front.hold();
  void front.ask();
  await until(() => front.calls === 1);
  const others = times(50, () => front.text());
  front.nowMs += 500;
  assert.deepEqual(new Set(await others), new Set(["2"]));
});

withFront("an answer grows old under a clock that stands still", async (front) => {
  for (let read = 0; (await front.text()) === "1"; read++) assert.ok(read <= 1000);
});

withFront("a missing key is shared, but errors and broken answers are not", async (front) => {
  for (const status of [403, 429, 500]) {
    front.reply = () => new Response("no", { status, headers: HEADERS });
    assert.deepEqual(await times(2, async () => (await front.ask()).status), [status, status]);
  }
  assert.equal(front.calls, 6);
  const broken = new ReadableStream({ pull: (controller) => controller.error(new Error("lost")) });
  front.reply = () => new Response(front.calls === 7 ? broken : null, { status: 404, headers: HEADERS });
  for (let read = 0; read < 3; read++) assert.equal((await front.ask()).status, 404);
  assert.equal(front.calls, 9);
});

withFront("large answers pass through, and small ones have a budget", async (front) => {
  let chunks = 0;
  const pull = (controller: ReadableStreamDefaultController) =>
    ++chunks > 100 ? controller.close() : controller.enqueue(new Uint8Array(65_536));
  front.reply = () => new Response(new ReadableStream({ pull }), { headers: HEADERS });
  const large = await front.ask();
  assert.ok(chunks < 10, `${chunks} chunks were read ahead`);
  assert.equal((await large.arrayBuffer()).byteLength, 100 * 65_536);
  front.reply = () => new Response(new Uint8Array(250_000), { headers: HEADERS });
  for (const key of [..."abcdefghij", "j", "a"]) await front.ask(`/v1/kv/${key}?stale`);
  assert.equal(front.calls, 12);
});
