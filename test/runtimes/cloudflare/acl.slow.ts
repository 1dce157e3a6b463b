// ACLs on Cloudflare across sleep, expiry, deployments and datacenters.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { eventuallyWorks, HUNG_MS } from "../../support/eventually.ts";
import { ACL_ON, AclWorker, readKeys, SECRET } from "./acl-worker.ts";
import { Spoke } from "./spoke-process.ts";
import { bundle, HARNESS } from "./local-worker.ts";
import { TestSocket } from "./socket.ts";

async function start(t: TestContext, ...given: Parameters<typeof AclWorker.start>): Promise<AclWorker> {
  const acl = await AclWorker.start(...given);
  t.after(() => acl.worker.stop());
  return acl;
}

/** Follows the keys under `k/` in every way that outlasts the object's sleep. */
async function follow(acl: AclWorker, token: string) {
  const index = (await acl.ask(token, "/v1/kv/k/?keys&stale")).headers.get("x-consul-index");
  const poll = async (mode: string): Promise<string> =>
    (await acl.ask(token, `/v1/kv/k/?keys&index=${index}${mode}`)).text();
  const polls = Promise.all([poll(""), poll("&stale")]);
  const stream = await acl.ask(token, "/v1/watch/kv/k/?recurse");
  const socket = new TestSocket(`${acl.worker.base.replace("http", "ws")}/v1/watch/kv/k/?recurse&token=${token}`);
  assert.match(await socket.next(), /k\/a/);
  socket.send("next");
  const event = async (name: string): Promise<string> => {
    for (;;) {
      const message = await socket.next();
      if (message.startsWith(`{"Event":"${name}"`)) return message;
      socket.send("next");
    }
  };
  return { polls, stream: stream.text().catch(String), event };
}

async function assertEnded({ polls, stream, event }: Awaited<ReturnType<typeof follow>>): Promise<void> {
  for (const text of [...(await polls), await stream, await event("end")]) assert.match(text, /ACL not found/);
}

const sleep = ({ worker }: AclWorker): Promise<void> => worker.sleepThrough();

// The timeout is shorter than the wait of a blocking query.
describe("ACLs on Cloudflare", { concurrency: 3, timeout: HUNG_MS }, () => {
  test("Worker: a blocking query ends if its token expires while the Durable Object sleeps", async (t) => {
    const acl = await start(t, { REPLICA_REGIONS: "enam" });
    await acl.manage("/v1/kv/k/a", 1);
    const { secret } = await acl.token(readKeys("k/"), { ExpirationTTL: "1m" });
    const followed = await follow(acl, secret);
    await sleep(acl);
    await assertEnded(followed);
    assert.equal(await acl.status(secret, "/v1/kv/k/?keys&stale"), 403);
  });

  test("Worker: blocking queries obey a token change or deletion after the Durable Object has slept", async (t) => {
    const acl = await start(t, { REPLICA_REGIONS: "enam" });
    for (const key of ["a", "b"]) await acl.manage(`/v1/kv/k/${key}`, 1);
    const changed = await acl.token(readKeys("k/"));
    const deleted = await acl.token(readKeys("k/"));
    const narrowed = await follow(acl, changed.secret);
    const ended = await follow(acl, deleted.secret);
    await sleep(acl);
    await changed.change(readKeys("k/b"));
    assert.deepEqual(await narrowed.polls, ['["k/b"]', '["k/b"]']);
    assert.deepEqual([...new Set((await narrowed.event("state")).match(/k\/[ab]/g))], ["k/b"]);
    await sleep(acl);
    await deleted.delete();
    await assertEnded(ended);
  });

  for (const replicates of [false, true])
    test(`Worker: a rotated secret stays revoked everywhere, even after a restore (replication: ${replicates})`, async (t) => {
      const dir = mkdtempSync(join(tmpdir(), "proconsul-rotation-"));
      const CONFIG = `primary_datacenter = "dc1" acl { enabled = true enable_token_replication = ${replicates} }`;
      const bindings = { DATACENTERS: "dc1,dc2", CONFIG };
      const open = await start(t, { ...bindings, CONFIG: "" }, { dir });
      await open.manage("/v1/kv/a", 1);
      await open.worker.stop();
      const before = await start(t, bindings, { dir });
      const { secret } = await before.token(readKeys("a"));
      await before.manage("/v1/kv/a?dc=dc2", 1);
      const status = async (): Promise<string> => (await before.ask(SECRET, "/v1/acl/replication?dc=dc2")).text();
      if (replicates)
        await eventuallyWorks("tokens are replicated", async () => /"ReplicatedTokenIndex":[1-9]/.test(await status()));
      const body = await (await before.ask(SECRET, "/v1/snapshot")).arrayBuffer();
      await before.worker.stop();
      const acl = await start(t, { ...bindings, PROCONSUL_TOKEN: "new" }, { dir });
      t.after(() => rmSync(dir, { recursive: true, force: true }));
      const statuses = (dc: string): Promise<number[]> =>
        Promise.all([SECRET, "new", secret].map((token) => acl.status(token, `/v1/kv/a?dc=${dc}`)));
      for (const dc of ["dc2", "dc1"]) assert.deepEqual(await statuses(dc), [403, 200, 200], dc);
      assert.equal(await acl.status("new", "/v1/snapshot", { method: "PUT", body }), 200);
      assert.deepEqual(await statuses("dc1"), [403, 200, 200]);
    });

  test("Worker: a secondary takes a new token long before its next regular poll", async (t) => {
    const CONFIG = 'primary_datacenter = "dc1" acl { enabled = true enable_token_replication = true }';
    const acl = await start(t, { DATACENTERS: "dc1,dc2", CONFIG });
    await acl.manage("/v1/kv/a?dc=dc2", 1);
    for (const _round of ["first", "after a sleep"]) {
      const { secret } = await acl.token(readKeys("a"));
      await eventuallyWorks("it is taken", async () => (await acl.status(secret, "/v1/kv/a?dc=dc2")) === 200);
      await sleep(acl);
    }
  });

  for (const [own, other] of [
    [ACL_ON, ""],
    ["", ACL_ON],
  ] as const)
    test(`requests get 503 if only the ${own === "" ? "Durable Object" : "Worker"} has ACLs enabled`, async (t) => {
      const others = { code: await bundle(HARNESS), classes: ["DatacenterObject"], bindings: { CONFIG: other } };
      const acl = await start(t, { CONFIG: own, REPLICA_REGIONS: "enam" }, { others });
      const reads = ["/v1/kv/a", "/v1/kv/a?stale", "/v1/kv/a?index=1", "/v1/watch/kv/a"];
      for (const path of [...reads, "/dns-query?name=consul.service.consul", "/rpc/1/leaf"])
        assert.equal(await acl.status(SECRET, path), 503, path);
    });

  test("the gateway secret lets a client agent join a Worker, but is not a valid ACL token", async (t) => {
    const token = "the-gateway-secret";
    const acl = await start(t, { PROCONSUL_GATEWAY_TOKEN: token });
    await acl.manage("/v1/kv/a", 1);
    const { secret } = await acl.token(readKeys("a"));
    const config = { acl: { enabled: true, default_policy: "deny" } };
    const spoke = await Spoke.make({ hub: acl.worker.base, token, node: "spoke", dc: "dc1", config });
    t.after(() => spoke.dispose());
    await spoke.start();
    assert.equal(await spoke.text(`/v1/kv/a?raw&token=${secret}`), "1");
    assert.match(await spoke.text("/v1/kv/a"), /Permission denied/);
    assert.match(await spoke.text(`/v1/kv/a?token=${token}`), /ACL not found/);
  });

  test("a Worker with ACLs denies anonymous clients access to a remote datacenter without ACLs", async (t) => {
    const token = "the-far-secret-text";
    const far = await start(t, { DATACENTERS: "far", CONFIG: "", PROCONSUL_TOKEN: token });
    assert.equal(await far.status(token, "/v1/kv/a"), 404);
    const remote = `remote_datacenters = [{ name = "far", address = "${far.worker.base}", token = "${token}" }]`;
    const acl = await start(t, { CONFIG: `${ACL_ON}\n${remote}` });
    // A Worker that is still loading can miss its first ping.
    await eventuallyWorks("the link is up", async () => (await acl.status(SECRET, "/v1/kv/a?dc=far")) === 404);
    await acl.manage("/v1/kv/a?dc=far", 1);
    for (const given of ["", "anonymous", "unknown"])
      for (const path of ["/v1/kv/a?dc=far", "/dns-query?name=consul.service.far.consul"])
        assert.equal(await acl.status(given, path), 403);
  });
});
