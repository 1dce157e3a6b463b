// Which errors of a real agent end the wait for a lock or a registration, and which are waited out.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { type Client, createClient } from "../../src/client/index.ts";
import { acquireSemaphore } from "../../src/client/locks/semaphore.ts";
import { FakeClock, whilst } from "./fake-clock.ts";

const node = { Node: "outside", Address: "10.0.0.2" };
const strict = { onError: () => assert.fail("the error was taken for an outage") };
const CALLS: Record<string, (client: Client, options: { onError(): void }) => Promise<unknown>> = {
  lock: (client, options) => client.lock("k", options),
  lead: (client, options) => client.lead("k", () => {}, options),
  acquireSemaphore: (client, options) => acquireSemaphore(client, "s", 1, options),
  register: (client, options) => client.register({ Name: "a" }, { ...options, node, startAnyway: true }),
};

for (const [name, call] of Object.entries(CALLS)) {
  test(`${name} throws for a mistyped datacenter, also after requests that ignore the datacenter`, async () => {
    await using agent = await startTestAgent();
    await using client = createClient({ fetch: agent.fetch, datacenter: "dc7", clock: new FakeClock() });
    await client.register({ Name: "b" });
    await client.catalog.datacenters();
    await assert.rejects(call(client, strict), /No path to datacenter/);
  });

  test(`${name} takes it for an outage if a datacenter that has answered becomes unknown`, async () => {
    await using agent = await startTestAgent();
    let dc = "dc1";
    await using client = createClient({
      datacenter: dc,
      fetch: (url, init) => agent.fetch(url.replace("dc1", dc), init),
    });
    await client.kv.get("k");
    dc = "gone";
    await using _held = (await call(client, { onError: () => void (dc = "dc1") })) as AsyncDisposable;
    assert.equal(dc, "dc1");
  });
}

test("bad input that gets status 500 is thrown, and leaves no session", async () => {
  await using agent = await startTestAgent();
  await using client = createClient({ fetch: agent.fetch, clock: new FakeClock() });
  const register = (service: object, at?: typeof node) =>
    client.register({ Name: "a", ...service }, { ...strict, node: at, startAnyway: true });
  for (const call of [
    () => client.lock("k ", strict),
    () => client.lock("k", { ...strict, sessionTtlMs: NaN }),
    () => client.lock("k", { ...strict, nodeChecks: ["serfHelth"] }),
    () => acquireSemaphore(client, " s", 1, strict),
    () => register({ Checks: [{ Args: ["true"], Interval: "10s" }] }),
    () => register({ TaggedAddresses: { lan_ipv4: { Address: "::1" } } }),
    () => register({ Name: "" }, node),
    () => register({ Address: "0.0.0.0" }, node),
    () => register({ Meta: { "a b": "c" } }, node),
    () => register({ Kind: "connect-proxy" }, node),
    () => register({}, { ...node, Address: "" }),
  ])
    await assert.rejects(call(), { status: 500 }, String(call));
  await assert.rejects(client.lock("\ud800", strict), URIError);
  assert.deepEqual((await client.session.list()).value, []);
});

test("a lock throws for an address or a token that cannot be sent", async () => {
  for (const options of [
    { address: "127.0.0.1:85000" },
    ...["a\nb", "“a”"].map((token) => ({ token, fetch: () => assert.fail() })),
  ])
    await assert.rejects(createClient(options).lock("k", strict), /invalid|ByteString/i);
  await assert.rejects(
    createClient({ fetch: {} as never }).lock("k", strict),
    /no fetch here: pass one in the options$/,
  );
  for (const token of ["secret\nb", () => "secret\nb"])
    await assert.rejects(createClient({ token }).lock("k", strict), (error) => !String(error).includes("secret"));
});

test("a lock waits out the errors of a datacenter that starts or fails", async () => {
  await using agent = await startTestAgent();
  const errors = [
    "No cluster leader",
    "Remote DC has no server currently reachable",
    "Missing node registration",
    "Missing check 'serfHealth' registration",
    "Check 'serfHealth' is in critical state",
  ];
  const clock = new FakeClock();
  const fetch = async (url, init) =>
    errors.length ? new Response(errors.shift(), { status: 500 }) : agent.fetch(url, init);
  const lock = await whilst(clock, 1_000, createClient({ fetch, clock }).lock("k", { onError() {} }));
  await lock.release();
});

test("a lock stops waiting for a node that the servers never learn of", async () => {
  const clock = new FakeClock();
  let nowMs = 0;
  const client = createClient({ clock, fetch: async () => new Response("Missing node registration", { status: 500 }) });
  const waiting = client.lock("k", { now: () => nowMs, onError: () => void (nowMs += 50_000) });
  await assert.rejects(whilst(clock, 1_000, waiting), /Missing node/);
  assert.equal(nowMs, 150_000);
});
