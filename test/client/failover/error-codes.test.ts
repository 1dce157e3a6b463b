// Where an error has a code, that decides what the client does. The errors here are those of the real Worker.
import assert from "node:assert/strict";
import { test } from "node:test";
import { CUT_OFF } from "../../../runtimes/cloudflare/quota/quota-error.ts";
import { survivingResets } from "../../../runtimes/cloudflare/worker/failed-object-calls.ts";
import { FakeCluster, type Fate, FATES } from "./fake-cluster.ts";

/** The Worker's reply when its call to the object throws this. */
async function failing(message: string, more = {}, method = "PUT"): Promise<() => Response> {
  const { error } = console;
  console.error = () => {};
  const stub = survivingResets(() => ({ fetch: () => Promise.reject(Object.assign(new Error(message), more)) }));
  const reply = await stub.fetch(new Request("http://a/", { method })).finally(() => (console.error = error));
  const text = await reply.text();
  return () => new Response(text, { status: reply.status, headers: reply.headers });
}
const overloaded = (method?: string) => failing("Durable Object is overloaded.", { overloaded: true }, method);
const SPENT = "Exceeded the account's spending cap for Durable Objects";
const QUOTAS = [SPENT, "Exceeded allowed rows written in Durable Objects free tier."];

/** The first request is carried out and gets `first`. Later ones meet `then`. */
function afterWork(first: () => Response | Promise<Response>, then: Fate, options = {}) {
  const cluster = new FakeCluster();
  cluster.fates["a"] = (serve) => {
    cluster.fates["a"] = then;
    serve();
    return first();
  };
  const { kv } = cluster.client({ addresses: ["a"], ...options });
  return { cluster, put: () => cluster.run(kv.put("k", "v")) };
}
const ONE = { addresses: undefined, address: "a" };

test("a write that fails as overloaded has an unknown outcome, and is repeated with its key", async () => {
  const reply = await overloaded();
  const unknown = { code: "outcome-unknown", subcode: "overloaded", mayHaveHappened: true, retryAfterMs: 1_000 };
  await assert.rejects(afterWork(reply, FATES.well, ONE).put(), unknown);
  const { cluster, put } = afterWork(reply, FATES.well);
  assert.equal(await put(), true);
  assert.deepEqual([cluster.asked(), cluster.writes.length], ["aa", 1]);
});

test("an outcome is unknown under any status", async () => {
  const headers = { "X-Proconsul-Error": "outcome-unknown" };
  const coded = () => new Response("", { status: 429, headers });
  await assert.rejects(afterWork(coded, FATES.well, ONE).put(), { mayHaveHappened: true });
  assert.equal(await afterWork(coded, FATES.well).put(), true);
});

test("a read of an overloaded object is not repeated", async () => {
  const cluster = Object.assign(new FakeCluster(), { fates: { a: await overloaded("GET") } });
  await assert.rejects(cluster.run(cluster.client().kv.get("k")), { status: 429, code: "rate-limited" });
  assert.equal(cluster.asked(), "a");
});

test("a quota that is used up fails a call at once, and says for how long", async () => {
  for (const quota of QUOTAS) {
    const a = await failing(quota);
    const cluster = Object.assign(new FakeCluster(), { fates: { a } });
    const { kv } = cluster.client();
    const refused = { subcode: "quota", retryAfterMs: Number(a().headers.get("Retry-After")) * 1_000 };
    await assert.rejects(cluster.run(kv.get("k")), refused);
    await assert.rejects(cluster.run(kv.put("k", "v")), { ...refused, mayHaveHappened: false });
    assert.deepEqual([cluster.asked(), cluster.clock.now()], ["aa", 0]);
  }
});

test("a quota does not pass for the health that its status would report", async () => {
  const { headers } = (await failing(SPENT))();
  headers.set("X-Consul-Default-Acl-Policy", "allow");
  const fetch = async () => new Response("no more", { status: 503, headers });
  const { transport } = new FakeCluster().client({ fetch });
  const asked = transport.ask({ method: "GET", path: "agent/health/service/id/web", outcomes: [429, 503] });
  await assert.rejects(asked, { subcode: "quota" });
});

test("a write that a quota cuts off, or whose repeat it refuses, ends soon with an unknown outcome", async () => {
  for (const quota of QUOTAS)
    for (const first of [await failing(`${CUT_OFF}. ${quota}`), FATES.reset]) {
      await assert.rejects(afterWork(first, FATES.well, ONE).put(), { mayHaveHappened: true });
      const { cluster, put } = afterWork(first, await failing(quota));
      await assert.rejects(put(), { mayHaveHappened: true });
      assert.equal(cluster.asked(), "aa");
    }
});

function withoutKeys(a: Fate) {
  const cluster = Object.assign(new FakeCluster(), { fates: { a, b: FATES.old, c: FATES.old } });
  return { cluster, client: cluster.client() };
}

test("a write without a key goes on if Cloudflare or workerd says that nothing was sent", async () => {
  const fates = [521, 523, 525, 526].map(
    (status): Fate =>
      () =>
        new Response(`error code: ${status}`, { status }),
  );
  fates.push(() => Promise.reject(new Error("Network connection failed: TLS handshake failed: tls handshake eof")));
  for (const fate of fates) {
    const { cluster, client } = withoutKeys(fate);
    assert.equal(await cluster.run(client.kv.put("k", "v")), true);
    assert.deepEqual([cluster.writes.length, cluster.clock.now()], [1, 0]);
  }
});

test("if workerd cannot tell, that write fails at once, and the next one works", async () => {
  const lost: Fate = () => Promise.reject(new Error("Network connection lost."));
  for (const fate of [
    lost,
    ...[520, 522, 524].map(
      (status): Fate =>
        () =>
          new Response("", { status }),
    ),
  ]) {
    const { cluster, client } = withoutKeys(fate);
    await assert.rejects(cluster.run(client.kv.put("k", "v")), { mayHaveHappened: true });
    assert.ok(cluster.clock.now() < 400, `${cluster.clock.now()} ms`);
    cluster.asked();
    assert.equal(await cluster.run(client.kv.put("k", "v")), true);
    assert.equal(cluster.writes.length, 1);
  }
});

test("beside Consul, a write in doubt still waits for the server that took its key", async () => {
  const { cluster, client } = withoutKeys(FATES.well);
  await cluster.run(client.kv.get("k"));
  cluster.fates.a = (serve, { clock }) => (clock.now() < 5_000 ? FATES.doneThenReset(serve, cluster) : serve());
  assert.equal(await cluster.run(client.kv.put("k", "v")), true);
  assert.equal(cluster.writes.length, 1);
});
