// `run`, with scripted programs on a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../support/agent.ts";
import { type Stage, stageOf, type Started, WITH_ACLS } from "./stage.ts";

async function healthy(stage: Stage, flags = "-port=80 -check=/health"): Promise<Started> {
  const run = stage.start(`run -name=web ${flags} -- app -h`);
  await stage.until(() => run.words);
  run.health = 200;
  await stage.until(() => run.err.includes("as healthy"));
  return run;
}

test("the instance is healthy only while its check passes, and says why not", async (t) => {
  const stage = await stageOf(t);
  const run = stage.start("run -name=web -port=80 -check=/health?key=secret -- app -h");
  await stage.advance(13_000);
  assert.deepEqual([run.words, await stage.ids(), await stage.ids("")], [["app", "-h"], [], ["web"]]);
  assert.equal(run.err, 'proconsul: web is critical: Get "http://127.0.0.1/health": connect ECONNREFUSED\n');
  run.health = 200;
  assert.ok((await stage.until(async () => (await stage.ids()).length)) <= 2000);
  run.health = 500;
  assert.ok((await stage.until(async () => !(await stage.ids()).length)) <= 2100);
});

test("on SIGTERM the last instance leaves, and the program gets the signal after the grace", async (t) => {
  const stage = await stageOf(t);
  const run = await healthy(stage);
  run.signal("SIGTERM");
  await stage.advance(100);
  assert.deepEqual([await stage.ids(""), await stage.checkIds()], [[], []]);
  const tookMs = await stage.until(() => run.killed.length);
  assert.ok(tookMs >= 5900 && tookMs <= 6200, `${tookMs}`);
  await stage.advance(20_000);
  assert.deepEqual([run.killed, run.code], [["SIGTERM"], null]);
  run.exit.resolve({ code: 3 });
  await stage.until(() => run.code === 3);
});

for (const cause of ["a long DNS TTL", "a dead agent", "a silent agent"])
  test(`the deadline holds with ${cause}`, async (t) => {
    const stage = await stageOf(t, { settings: { dns_config: { service_ttl: { web: "30s" } } } });
    const run = await healthy(stage);
    assert.match(run.err, /callers need 31s to notice a stop.*Raise -deadline/);
    stage.isDown = cause === "a dead agent";
    run.isDead = cause === "a silent agent";
    run.signal("SIGTERM");
    assert.equal(await stage.until(() => run.killed.length), 7000);
    assert.match(run.err, /deadline of 7s has passed/);
    run.exit.resolve({ code: 0 });
    assert.ok((await stage.until(() => run.code === 0)) <= 1000);
  });

test("a second signal ends the wait, later ones are passed on, and -kill-after ends a deaf program", async (t) => {
  const stage = await stageOf(t);
  const run = await healthy(stage, "-port=80 -kill-after=2s");
  run.signal("SIGINT");
  await stage.advance(500);
  run.signal("SIGTERM");
  assert.equal(await stage.until(() => run.killed.length), 0);
  await stage.advance(500);
  run.signal("SIGTERM");
  await stage.advance(1500);
  assert.deepEqual(run.killed, ["SIGINT", "SIGTERM", "SIGKILL"]);
});

test("a signal that a parent repeats at once does not end the wait", async (t) => {
  const stage = await stageOf(t);
  const run = await healthy(stage);
  run.signal("SIGTERM");
  await stage.advance(100);
  run.signal("SIGTERM");
  assert.ok((await stage.until(() => run.killed.length)) >= 5900);
});

for (const signal of ["SIGQUIT", "SIGTERM", "SIGINT"] as const)
  test(`with -stop-signal=quit, ${signal} drains, and the program gets SIGQUIT`, async (t) => {
    const stage = await stageOf(t);
    const run = await healthy(stage, "-port=80 -stop-signal=quit");
    run.signal(signal);
    assert.ok((await stage.until(() => run.killed.length)) >= 6000);
    assert.deepEqual([run.killed, await stage.ids("")], [["SIGQUIT"], []]);
  });

test("without the flag, SIGQUIT is passed on at once, and an end after it names the flag", async (t) => {
  const stage = await stageOf(t);
  const run = await healthy(stage);
  run.signal("SIGQUIT");
  assert.deepEqual([run.killed, await stage.ids()], [["SIGQUIT"], ["web"]]);
  run.exit.resolve({ code: 0 });
  await stage.until(() => run.code === 0);
  assert.match(run.err, /add -stop-signal=SIGQUIT/);
  assert.match((await stage.run("run -name=web -stop-signal=KILL app")).err, /must be one of SIGTERM, /);
});

test("a program that was never healthy gets the signal at once", async (t) => {
  const stage = await stageOf(t);
  const run = stage.start("run -name=web -port=80 app");
  await stage.advance(500);
  run.signal("SIGTERM");
  assert.equal(await stage.until(async () => run.killed.length && !(await stage.ids("")).length), 0);
});

test("an instance that somebody else has deregistered counts as gone", async (t) => {
  const stage = await stageOf(t);
  const run = await healthy(stage);
  await stage.put("agent/service/deregister/web");
  run.exit.resolve({ code: 0 });
  assert.equal(await stage.until(() => run.code === 0), 0);
  assert.doesNotMatch(run.err, /could not/);
});

test("a program that dies is critical at once, unless it was being stopped", async (t) => {
  const stage = await stageOf(t);
  for (const isDraining of [false, true]) {
    const run = await healthy(stage, "-tag=worker");
    if (isDraining) run.signal("SIGINT");
    run.exit.resolve({ code: 139 });
    assert.equal(await stage.until(() => run.code === 139), 0);
    assert.deepEqual([await stage.ids(), await stage.ids(""), run.killed], [[], isDraining ? [] : ["web"], []]);
  }
});

test("if `run` is killed, its instance fails within 6 s, and is then removed", async (t) => {
  const stage = await stageOf(t);
  (await healthy(stage)).isDead = true;
  assert.ok((await stage.until(async () => !(await stage.ids()).length)) <= 6100);
  await stage.agent.advance(100_000);
  assert.deepEqual(await stage.ids(""), []);
});

test("the program starts and runs without an agent, and is registered at each new one", async (t) => {
  const stage = await stageOf(t);
  stage.isDown = true;
  const run = stage.start("run -name=web app");
  for (let round = 0; round < 2; round++) {
    stage.isDown = true;
    await stage.advance(4000);
    await stage.agent.stop();
    stage.agent = await startTestAgent();
    stage.isDown = false;
    assert.ok((await stage.until(async () => (await stage.ids()).length)) <= 1100);
  }
  assert.deepEqual([run.words, run.killed, run.code], [["app"], [], null]);
  assert.equal(run.err.match(/cannot register/g)?.length, 2);
});

test("without the right to register, the program is not started", async (t) => {
  const run = await (await stageOf(t, WITH_ACLS)).run("run -name=web app");
  assert.deepEqual([run.code, run.words], [1, null]);
  assert.match(run.err, /so the program was not started.*Permission denied/);
});

for (const id of ["-id=web-1", "-tag=a"])
  test(`an old instance does not remove its successor on the same port (${id})`, async (t) => {
    const stage = await stageOf(t);
    const old = await healthy(stage, `-port=80 ${id}`);
    const next = stage.start(`run -name=web -port=80 ${id} app`, (io) => (io.health = 200));
    await stage.until(() => next.err.includes("as healthy"));
    old.signal("SIGTERM");
    await stage.until(async () => {
      assert.equal((await stage.ids()).length, 1);
      return old.killed.length;
    });
    old.exit.resolve({ code: 0 });
    await stage.until(() => old.code === 0);
    assert.equal((await stage.ids()).length, 1);
  });

test("a program that cannot have its port does not disturb the one that has it", async (t) => {
  const stage = await stageOf(t);
  await healthy(stage, "-port=80");
  const next = stage.start("run -name=web -port=80 app", (io) => {
    io.health = 200;
    io.before = (method) => assert.equal(method, "GET");
  });
  await stage.advance(1000);
  next.exit.resolve({ code: 1 });
  await stage.until(() => next.code === 1);
  assert.deepEqual([await stage.ids(), /cannot register/.test(next.err)], [["web"], false]);
});

test("an ID that a live instance on another port has is taken only after it", async (t) => {
  const stage = await stageOf(t);
  const old = await healthy(stage, "-port=80 -id=x");
  const next = stage.start("run -name=web -port=81 -id=x app");
  await stage.until(() => next.err.includes("another instance has its id"));
  next.health = 200;
  old.signal("SIGTERM");
  await stage.until(() => old.killed.length);
  old.exit.resolve({ code: 0 });
  await stage.until(() => old.code === 0);
  assert.deepEqual(await stage.ids("?passing&filter=Service.Port==81"), ["x"]);
});

test("another service's instance with the same ID stays, whenever it came", async (t) => {
  const stage = await stageOf(t);
  const addOther = () => stage.put("agent/service/register", { ID: "db", Name: "db", Port: 5432 });
  const isKept = async () => (await stage.agent.fetch("GET", "/v1/agent/services")).json().db?.Service === "db";
  const earlier = await healthy(stage, "-id=db -port=80");
  await addOther();
  earlier.exit.resolve({ code: 0 });
  await stage.until(() => earlier.code === 0);
  assert.ok(await isKept());

  const later = stage.start("run -name=web -id=db -port=80 app");
  await stage.until(() => later.err.includes("another instance has its id"));
  later.exit.resolve({ code: 0 });
  await stage.until(() => later.code === 0);
  assert.ok(await isKept());
});

test("the servers' name, and two addresses, are refused", async (t) => {
  const stage = await stageOf(t);
  for (const flags of ["-name=consul", "-name=web -id=consul", "-name=web -address=10.0.0.1\t::1"]) {
    const run = await stage.run(`run ${flags} -port=80 app`);
    assert.deepEqual([run.code, run.words], [1, null]);
    assert.match(run.err, /stands for the servers|one address/);
  }
});
