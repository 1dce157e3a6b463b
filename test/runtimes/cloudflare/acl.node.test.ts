// ACLs in workerd: which secret opens what, and that replicas and DNS obey the token. Sleep, expiry and deployments are
// in test/runtimes/cloudflare/acl.slow.ts.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventuallyWorks } from "../../support/eventually.ts";
import { AclWorker, readKeys, SECRET } from "./acl-worker.ts";

let acl: AclWorker;
before(async () => {
  acl = await AclWorker.start({
    REPLICA_REGIONS: "enam",
    WITNESS_FOR: "pair",
    PROCONSUL_GATEWAY_TOKEN: "gateway",
    PROCONSUL_WITNESS_TOKEN: "witness",
  });
});
after(() => acl?.worker.stop());

test("on a Worker with ACLs, the secret is a management token and the default policy is deny", async () => {
  assert.equal(await acl.status("", "/v1/acl/bootstrap", { method: "PUT" }), 403);
  await acl.manage("/v1/kv/a", 1);
  const { secret } = await acl.token(readKeys("a"));
  for (const token of ["", "unknown", "gateway", "witness", "x".repeat(7000)])
    assert.equal(await acl.status(token, "/v1/kv/a"), 403);
  assert.equal(await acl.status("", "/v1/kv/a?token=%0A%FF"), 403);
  assert.equal(await acl.status("unknown", `/v1/kv/a?token=${secret}`), 200);
  assert.equal(await acl.status(secret, "/v1/kv/a", { method: "DELETE" }), 403);
  const response = await acl.worker.fetch("/v1/kv/a?raw", { headers: { Authorization: `Bearer ${secret}` } });
  assert.deepEqual([await response.text(), response.headers.get("cache-control")], ["1", "private, no-store"]);
  const headers = { "x-proconsul-checker": "reports", "x-proconsul-token": secret };
  assert.equal((await acl.worker.fetch("/v1/kv/a", { headers })).status, 403);
});

test("Worker: calls between agents need the agents' secret or the Worker's secret", async () => {
  const { secret } = await acl.token('operator = "write"');
  const paths = {
    "/rpc/1/leaf": "gateway",
    "/raft/x": "gateway",
    "/witness/pair": "witness",
    "/object/replica": SECRET,
  };
  for (const [path, own] of Object.entries(paths))
    for (const token of ["", secret, "gateway", "witness", SECRET])
      assert.equal((await acl.status(token, path)) !== 403, token === own || token === SECRET, `${path} ${token}`);
});

test("Worker: a replica filters answers by each token's permissions, and follows permission changes", async () => {
  const path = "/v1/kv/r/?keys&stale";
  for (const key of ["a", "b"]) await acl.manage(`/v1/kv/r/${key}`, 1);
  const wide = await acl.token(readKeys("r/"));
  const narrow = await acl.token(readKeys("r/a"));
  const view = async (token: string): Promise<string> => {
    const response = await acl.ask(token, path);
    assert.equal(response.headers.get("x-proconsul-replica"), "enam");
    return ((await response.json()) as string[]).join();
  };
  const views = (): Promise<string[]> => Promise.all([SECRET, wide.secret, narrow.secret].map(view));
  assert.deepEqual(await views(), ["r/a,r/b", "r/a,r/b", "r/a"]);
  await acl.manage("/v1/kv/r/c", 1);
  await eventuallyWorks("all follow", async () => (await views()).join(" ") === "r/a,r/b,r/c r/a,r/b,r/c r/a");
  await wide.change(readKeys("r/b"));
  await eventuallyWorks("the policy applies", async () => (await view(wide.secret)) === "r/b");
  await narrow.delete();
  await eventuallyWorks("the token is refused", async () => (await acl.status(narrow.secret, path)) === 403);
});

test("Worker: DNS uses the request's token, or else the agent's DNS token", async () => {
  await acl.manage("/v1/agent/service/register", { Name: "web", Address: "10.0.0.1" });
  await acl.manage("/v1/query", { Name: "web", Service: { Service: "web" } }, "POST");
  const rules = 'node_prefix "" { policy = "read" } service "web" { policy = "read" }';
  // The replica answers the first name, and forwards the second to the datacenter.
  for (const name of ["web.service.consul", "web.query.consul"]) {
    const path = `/dns-query?name=${name}`;
    const sees = async (token: string): Promise<boolean> =>
      (await (await acl.ask(token, path)).text()).includes("10.0.0.1");
    const token = await acl.token(rules);
    await eventuallyWorks("the service is found", () => sees(token.secret));
    assert.equal((await acl.ask(token.secret, path)).headers.get("cache-control"), "private, max-age=0");
    assert.equal(await sees(""), false);
    await acl.manage("/v1/agent/token/dns", { Token: token.secret });
    await eventuallyWorks("the DNS token applies", () => sees(""));
    assert.equal(await (await acl.ask("", "/v1/health/service/web?stale")).text(), "[]");
    await token.change("");
    await eventuallyWorks("the policy applies", async () => !(await sees(token.secret)) && !(await sees("")));
    await token.delete();
    await eventuallyWorks("the token is refused", async () => (await acl.status(token.secret, path)) === 403);
  }
});

test("a Worker drops a failing instance whose token is deleted, and keeps the token of new heartbeats while it sleeps", async () => {
  const rules = 'service "rotated" { policy = "write" }';
  const old = await acl.token(rules);
  const fresh = await acl.token(rules);
  const put = async (token: string, path: string, body: object = {}) =>
    assert.equal(await acl.status(token, `/v1/agent/${path}`, { method: "PUT", body: JSON.stringify(body) }), 200);
  const shows = (statuses: string) =>
    eventuallyWorks(`its checks are "${statuses}"`, async () => {
      const checks = (await (await acl.ask(SECRET, "/v1/health/checks/rotated")).json()) as { Status: string }[];
      return checks.map(({ Status }) => Status).join() === statuses;
    });
  const Check = { TTL: "1h", Status: "passing" };
  await put(SECRET, "service/register", { Name: "needed", Check });
  await put(old.secret, "service/register", { Name: "rotated", Checks: [Check, { AliasService: "needed" }] });
  await shows("passing,passing");
  await old.delete();
  await put(SECRET, "check/fail/service:needed");
  await shows("");
  await acl.worker.letSleep();
  await put(fresh.secret, "check/pass/service:rotated:1");
  await shows("passing,critical");
  await acl.worker.letSleep();
  await put(SECRET, "check/pass/service:needed");
  await shows("passing,passing");
});

test("on a Worker, a read-only token gets no deleted value", async () => {
  await acl.manage("/v1/kv/old/a", 123_456);
  const at = (await acl.ask(SECRET, "/v1/kv/old/a")).headers.get("x-consul-index");
  await acl.manage("/v1/kv/old/a", null, "DELETE");
  const { secret } = await acl.token(readKeys("old/"));
  for (const path of [`kv/old/a?at=${at}`, `kv/old/a?stale&at=${at}`, "history/kv/old/a", "watch?once&of=changes"]) {
    const shows = async (token: string) =>
      (await (await acl.ask(token, `/v1/${path}`)).text()).includes(btoa("123456"));
    assert.deepEqual([await shows(SECRET), await shows(secret)], [true, false], path);
  }
});
