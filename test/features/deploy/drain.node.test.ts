// `services drain`, `services wait`, and the end of maintenance.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import { startTestAgent } from "../../support/agent.ts";
import { stageOf, WITH_ACLS } from "./stage.ts";

test("a drain leaves discovery at once, returns after the edge's caches, and can be ended", async (t) => {
  const stage = await stageOf(t);
  await stage.register("a", "b");
  const drain = stage.start("services drain -id=a -format=json");
  await stage.advance(5900);
  assert.deepEqual([drain.code, await stage.ids()], [null, ["b"]]);
  await stage.advance(600);
  assert.equal(drain.code, 0);
  assert.deepEqual(JSON.parse(drain.out), { ID: "a", Service: "web", Drained: true, GraceMs: 6000, Reasons: [] });
  assert.deepEqual(await stage.checkIds(), ["_service_maintenance:a", "service:a", "service:b"]);
  const end = await stage.run("services drain -id=a -end");
  assert.deepEqual([end.code, end.out, await stage.ids()], [0, "In discovery: a on n1\n", ["a", "b"]]);
});

test("a drain waits for a longer DNS TTL", async (t) => {
  const stage = await stageOf(t, { settings: { dns_config: { service_ttl: { "w*": "9s", "*": "1m" } } } });
  await stage.register("a", "b");
  assert.match((await stage.run("services drain -id=a")).err, /Waiting 10s, for the DNS TTL/);
});

test("the last healthy instance is refused unless forced, but one that fails is not", async (t) => {
  const stage = await stageOf(t);
  await stage.register("a", "b");
  await stage.put("agent/check/update/service:b", { Status: "critical", Output: "no disk" });
  const refused = await stage.run("services drain -id=a");
  assert.equal(refused.code, 2);
  assert.match(
    refused.err,
    /a is the last healthy instance of web.*\n {2}b on n1: check service:b is critical: no disk/,
  );
  assert.deepEqual(await stage.checkIds(), ["service:a", "service:b"]);
  assert.equal((await stage.run("services drain -id=a -force -grace=0s")).code, 0);
  assert.equal((await stage.run("services drain -id=b -grace=0s")).code, 0);
  assert.deepEqual(await stage.ids(), []);
});

test("of drains at once, all but one succeed, and discovery is never empty, whatever their delays", async (t) => {
  const stage = await stageOf(t);
  const ids = ["a", "b", "c"];
  await stage.register(...ids);
  for (let seed = 0; seed < 12; seed++) {
    let draws = seed;
    const drains = ids.map((id) =>
      stage.start(`services drain -id=${id} -grace=0s`, (io) => {
        io.before = () => seed > 0 && io.sleep(((draws = (draws * 37 + 11) % 101) % 3) * 100);
      }),
    );
    await stage.until(async () => {
      assert.notDeepEqual(await stage.ids(), []);
      return drains.every(({ code }) => code !== null);
    });
    assert.deepEqual(drains.map(({ code }) => code).sort(), [0, 0, 2], `seed ${seed}`);
    assert.equal((await stage.checkIds()).length, 5);
    for (const id of ids) await stage.put(`agent/service/maintenance/${id}?enable=false`);
  }
});

test("a drain that is killed midway leaves its instance healthy, and delays another by 15 s", async (t) => {
  const stage = await stageOf(t);
  await stage.register("a", "b");
  const killed = stage.start("services drain -id=a", (io) => {
    io.before = (_, url) => (io.isDead ||= url.includes("maintenance"));
  });
  await stage.until(() => killed.isDead);
  const other = stage.start("services drain -id=b -grace=0s");
  const tookMs = await stage.until(() => other.code !== null);
  assert.ok(tookMs >= 15_000 && tookMs < 16_000, `${tookMs}`);
  assert.deepEqual([other.code, await stage.ids()], [0, ["a"]]);
  await stage.run("services drain -id=a -force -grace=0s");
  assert.ok(!(await stage.checkIds()).some((id) => id.includes("intent")));
});

test("an intent that is left behind passes after a restart, and -end removes one that fails", async (t) => {
  const options = { blobs: new MemoryBlobs(), config: { dataDir: "/data" } };
  const stage = await stageOf(t, options);
  await stage.put("agent/service/register", { ID: "a", Name: "web" });
  const killed = stage.start("services drain -id=a -force", (io) => {
    io.before = (_, url) => (io.isDead ||= url.includes("maintenance"));
  });
  await stage.until(() => killed.isDead);
  await stage.agent.stop();
  stage.agent = await startTestAgent(options);
  await stage.until(async () => (await stage.ids()).length);
  await stage.put(`agent/check/fail/${(await stage.checkIds())[0]}`);
  assert.deepEqual(await stage.ids(), []);
  assert.deepEqual([(await stage.run("services drain -id=a -end")).code, await stage.checkIds()], [0, []]);
});

test("a drain that the catalog does not confirm is undone", async (t) => {
  const stage = await stageOf(t);
  await stage.register("a", "b");
  let isCutOff = false;
  const drain = stage.start("services drain -id=a", (io) => {
    io.before = (_, url) =>
      (isCutOff ||= url.includes("maintenance")) && url.includes("/v1/health") && io.sleep(60_000);
  });
  await stage.until(() => drain.code !== null);
  assert.match(drain.err, /a was not drained: the catalog did not show the change within 8s/);
  assert.deepEqual([drain.code, await stage.checkIds()], [1, ["service:a", "service:b"]]);
});

test("an app's own rights are enough, and instances that ACLs hide do not count", async (t) => {
  const stage = await stageOf(t, WITH_ACLS);
  await stage.register("a");
  await stage.put("catalog/register", { Node: "n2", Address: "10.0.0.2", Service: { ID: "a", Service: "web" } });
  const narrow = await stage.token('service "web" { policy = "write" } node "n1" { policy = "read" }');
  const refused = await stage.run(`services drain -id=a -token=${narrow}`);
  assert.deepEqual([refused.code, /ACLs hide other instances/.test(refused.err)], [2, true]);
  const token = await stage.token('service "web" { policy = "write" } node_prefix "" { policy = "read" }');
  const drain = await stage.run(`services drain -id=a -token=${token}`);
  assert.deepEqual([drain.code, /DNS TTL/.test(drain.err)], [0, false]);
  // The other node's instance has the same ID.
  assert.equal((await stage.run(`services wait -id=a -timeout=1s -token=${token}`)).code, 2);
  assert.equal((await stage.run(`services drain -id=a -end -token=${token}`)).code, 0);
  assert.equal((await stage.run("services wait -id=a")).code, 1);
});

for (const scope of ["-service=a", "-http-addr=127.0.0.1:8500"])
  test(`the end of maintenance runs the checks at once, also past one that hangs (${scope})`, async (t) => {
    let answer = async (): Promise<Response> => new Response(null, { status: 503 });
    let asked = 0;
    const stage = await stageOf(t, { platform: { fetch: () => (asked++, answer()) } });
    const Check = { HTTP: "http://app.test/", Interval: "1h", Timeout: "1m" };
    await stage.put("agent/service/register", { ID: "a", Name: "web", Check });
    for (const next of [() => new Promise<Response>(() => {}), async () => new Response()]) {
      await stage.run(`maint -enable ${scope}`);
      answer = next;
      await stage.run(`maint -disable ${scope}`);
    }
    assert.deepEqual([asked, await stage.ids()], [2, ["a"]]);
    await stage.run(`maint -disable ${scope}`);
    assert.equal(asked, 2);
  });

test("`services wait` waits through an outage, for enough instances", async (t) => {
  const stage = await stageOf(t);
  stage.isDown = true;
  const wait = stage.start("services wait -name=web -count=2 -format=json");
  await stage.advance(1000);
  stage.isDown = false;
  await stage.register("a");
  await stage.advance(1000);
  assert.equal(wait.code, null);
  await stage.register("b");
  await stage.until(() => wait.code === 0);
  const { Ready, Healthy } = JSON.parse(wait.out);
  assert.deepEqual([Ready, Healthy[1]], [true, { ID: "b", Node: "n1", Address: "127.0.0.1", Port: 0 }]);
});

test("after its timeout, `services wait` says what it waited for", async (t) => {
  const stage = await stageOf(t);
  await stage.register("a", "b");
  await stage.put("agent/service/maintenance/b?enable=true&reason=disk");
  for (const [flags, said] of [
    ["-name=web -count=2", "2 healthy instances of web, and found 1:\n  b on n1: in maintenance: disk"],
    ["-id=a -tag=v2", "the instance a tagged v2:\n  a on n1: it lacks the tag v2"],
    ["-id=c", "the instance c:\n  the agent has no instance with this id"],
    ["-id=a -name=api", "the instance a:\n  it is an instance of web"],
    ["-id=a -name=web -node=n2", "the instance a on n2:\n  the catalog has no such instance that this token may read"],
  ]) {
    const { code, err } = await stage.run(`services wait -timeout=1s ${flags}`);
    assert.deepEqual([code, err], [2, `Waited 1s for ${said}\n`]);
  }
});

test("bad flags change nothing, and say what to do", async (t) => {
  const stage = await stageOf(t);
  for (const [line, said] of [
    ["services wait", /Give -id/],
    ["services wait -name=web -count=0", /at least 1/],
    ["services wait -id=a -timeout=0s", /between 1ms and 24h/],
    ["services drain -id=", /-id is empty/],
    ["services drain -id=a", /no instance with the id a/],
    ["services drain -id=a -end -force", /no effect with -end/],
    ["services drain -id=a -datacenter=dc2", /Leave out -datacenter/],
    ["run -name=web", /Missing PROGRAM/],
    ["run -name=web -port=70000 app", /between 1 and 65535/],
    ["run -name=web -check=/health app", /needs -port/],
    ["run -name=web -port=80 -check=health app", /takes a path/],
  ] as const) {
    const { code, err, words } = await stage.run(line);
    assert.deepEqual([code, words], [1, null], line);
    assert.match(err, said);
  }
});

test("a URL that the servers check is drained and awaited like any instance, and checked at once afterwards", async (t) => {
  const web = { calls: 0 };
  const fetch = async () => new Response(`${++web.calls}`);
  const stage = await stageOf(t, { platform: { fetch } });
  for (const ID of ["a", "b"]) {
    const Check = { HTTP: `http://192.0.2.7/${ID}`, Interval: "1h" };
    await stage.put("catalog/register-url", { ID, Name: "web", Address: "192.0.2.7", Check });
  }
  assert.equal((await stage.run("services wait -id=b")).out, "In discovery: b on proconsul-urls\n");
  assert.equal((await stage.run("services drain -id=a -grace=0s")).code, 0);
  assert.equal((await stage.run("services drain -id=b -grace=0s")).code, 2);
  const checks = (await stage.agent.fetch("GET", "/v1/health/checks/web")).json().map(({ CheckID }) => CheckID);
  assert.deepEqual(checks.toSorted(), ["_service_maintenance:a", "service:a", "service:b"]);
  assert.equal(web.calls, 2);
  assert.equal((await stage.run("services drain -id=a -end")).code, 0);
  assert.deepEqual([await stage.ids(), web.calls], [["a", "b"], 3]);
});
