// What the catalog says about a program under `run` that crashes, cannot be reached, or was drained.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HOOK, Receivers } from "../alerts/support.ts";
import { type Stage, stageOf, type Started, WITH_ACLS } from "./stage.ts";

async function healthy(stage: Stage, flags: string, prepare?: (io: Started) => void): Promise<Started> {
  const run = stage.start(`run -name=web ${flags} app`, prepare);
  await stage.until(() => run.words);
  run.health = 200;
  await stage.until(() => run.err.includes("as healthy"));
  return run;
}

async function crash(stage: Stage, run: Started): Promise<void> {
  run.exit.resolve({ code: 3 });
  await stage.until(() => run.code === 3);
}

async function stop(stage: Stage, run: Started): Promise<void> {
  run.signal("SIGTERM");
  await stage.until(() => run.killed.length);
  run.exit.resolve({ code: 0 });
  await stage.until(() => run.code === 0);
}

async function status(stage: Stage): Promise<Started> {
  const io = stage.start("status", (each) =>
    Object.assign(each, { wall: () => stage.agent.running.agent.platform.wall() }),
  );
  await stage.until(() => io.code !== null);
  return io;
}

const outputs = async (stage: Stage): Promise<string[]> =>
  (await stage.agent.fetch("GET", "/v1/health/checks/web")).json().map(({ Output }: { Output: string }) => Output);

for (const when of ["after", "before"])
  test(`a crash ${when} the first passing check is critical at once, with its cause`, async (t) => {
    const stage = await stageOf(t);
    const run = when === "after" ? await healthy(stage, "-port=80") : stage.start("run -name=web -port=80 app");
    await stage.advance(1000);
    await crash(stage, run);
    assert.deepEqual([await stage.ids(), await outputs(stage)], [[], ["The program exited with code 3"]]);
    const { code, out } = await status(stage);
    assert.equal(code, 2);
    assert.match(out, /web has no healthy instance[^]*exited with code 3/);
  });

test("without alerts, `status` reports the last instance for an hour after it has expired, however busy the keys", async (t) => {
  const stage = await stageOf(t);
  await stage.put("agent/service/register", { Name: "db" });
  await crash(stage, await healthy(stage, "-port=80"));
  await stage.agent.advance(100_000);
  for (let key = 0; key < 450; key++) await stage.put(`kv/${key}`, {});
  assert.deepEqual(await stage.ids(""), []);
  const { code, out } = await status(stage);
  assert.equal(code, 2);
  assert.match(out, /^1 problem\n[^]*web has no instance left.*exited with code 3/);
  await stage.agent.advance(3_600_000);
  assert.equal((await status(stage)).code, 0);
});

test("the alert about a crash stays open after the last instance has expired", async (t) => {
  const got = new Receivers();
  const stage = await stageOf(t, { settings: { alerts: { receivers: [HOOK] } }, platform: { fetch: got.fetch } });
  await crash(stage, await healthy(stage, "-port=80"));
  await stage.agent.advance(600_000);
  assert.deepEqual([await stage.ids(""), got.events()], [[], ["opened web outage"]]);
  assert.match((await status(stage)).out, /^1 open alert\n/);
});

test("a stop and a finished job are no problem, but a crash is, even if its record is removed early", async (t) => {
  const stage = await stageOf(t);
  await stage.put("agent/service/register", { Name: "db" });
  await stop(stage, await healthy(stage, "-port=80"));
  assert.equal((await status(stage)).code, 0);
  const job = await healthy(stage, "-port=80");
  job.exit.resolve({ code: 0 });
  await stage.until(() => job.code === 0);
  assert.deepEqual([await stage.ids(""), (await status(stage)).code], [[], 0]);
  await crash(stage, await healthy(stage, "-port=80"));
  await stage.put("agent/service/deregister/web");
  assert.match((await status(stage)).out, /web has no instance left/);
});

for (const id of ["-id=web-1", "-tag=a"])
  for (const address of ["10.0.0.1", "10.0.0.2"])
    test(`a successor at ${address} takes the place of a crashed instance at once (${id})`, async (t) => {
      const stage = await stageOf(t);
      // It has the first of the default IDs.
      await healthy(stage, "-port=80 -address=10.0.0.9");
      await crash(stage, await healthy(stage, `-port=80 -address=10.0.0.1 ${id}`));
      stage.start(`run -name=web -port=80 -address=${address} ${id} app`, (io) => {
        void stage.until(() => io.words).then(() => (io.health = 200));
      });
      assert.ok((await stage.until(async () => (await stage.ids()).length === 2)) <= 500);
      assert.deepEqual(await stage.ids(""), await stage.ids());
    });

test("an instance with a given ID stays critical when others start", async (t) => {
  const stage = await stageOf(t);
  await crash(stage, await healthy(stage, "-port=80 -id=web-1"));
  await healthy(stage, "-port=81 -id=web-2");
  await healthy(stage, "-port=82");
  assert.deepEqual(
    [await stage.ids(), await stage.ids("")],
    [
      ["web", "web-2"],
      ["web", "web-1", "web-2"],
    ],
  );
});

test("a program that dies because a stranger has its port is reported", async (t) => {
  const stage = await stageOf(t);
  const run = stage.start("run -name=web -port=80 app", (io) => (io.health = 200));
  await stage.until(() => run.words);
  await crash(stage, run);
  assert.deepEqual(await outputs(stage), ["The program exited with code 3"]);
});

const NODE = "192.0.2.7";
const ON_NODE = { settings: { advertise_addr: NODE } };

/** A program that takes connections only at 127.0.0.1, on a machine with these addresses. */
const onLoopback =
  (...addresses: string[]) =>
  (io: Started): void => {
    const interfaces = addresses.map((address) => ({ name: "eth0", address, prefixBits: 24, loopback: false }));
    Object.assign(io, { machine: async () => ({ hostname: "m", interfaces }) });
    io.refuses = (host) => host !== "127.0.0.1";
  };

for (const flags of ["-check=/health", "-tag=tcp", `-address=${NODE}`])
  test(`a program that listens only on loopback is never offered, and is told what to change (${flags})`, async (t) => {
    const stage = await stageOf(t, ON_NODE);
    const run = stage.start(`run -name=web -port=80 ${flags} app`, onLoopback(NODE));
    await stage.advance(500);
    run.health = 200;
    const advice = /refuses connections at 192\.0\.2\.7:80.*listen on 0\.0\.0\.0/;
    const tookMs = await stage.until(async () => {
      assert.deepEqual(await stage.ids(), []);
      return advice.test(run.err) && advice.test((await outputs(stage))[0]!);
    });
    assert.ok(tookMs <= 500, `${tookMs}`);
    run.refuses = () => false;
    await stage.until(async () => (await stage.ids()).length);
  });

test("a program that listens only at the node's address is told to give that", async (t) => {
  const stage = await stageOf(t, ON_NODE);
  const run = stage.start("run -name=web -port=80 app", onLoopback(NODE));
  await stage.advance(500);
  Object.assign(run, { health: 200, refuses: (host: string) => host !== NODE });
  await stage.until(() => run.err.includes(`Add -address=${NODE}`));
});

test("NAT, a URL in -check and the advised -address leave such a program healthy", async (t) => {
  const stage = await stageOf(t, ON_NODE);
  await healthy(stage, "-port=80 -id=nat", onLoopback("10.0.0.1"));
  await healthy(stage, "-port=81 -id=url -check=http://127.0.0.1:81/", onLoopback(NODE));
  await healthy(stage, "-port=82 -id=local -address=127.0.0.1", onLoopback(NODE));
  await stage.advance(5000);
  assert.deepEqual(await stage.ids(), ["local", "nat", "url"]);
});

for (const [how, end] of Object.entries({ stop, crash }))
  test(`after a ${how}, a slow successor stays in maintenance, and \`wait\` says so at once`, async (t) => {
    const stage = await stageOf(t);
    const old = await healthy(stage, "-port=80 -id=web-1");
    await stage.put("agent/service/maintenance/web-1?enable=true&reason=disk");
    await end(stage, old);
    await stage.agent.advance(3_600_000);
    const next = stage.start("run -name=web -port=80 -id=web-1 app");
    await stage.advance(100_000);
    next.health = 200;
    await stage.until(() => next.err.includes("as healthy, but in maintenance"));
    const wait = stage.start("services wait -id=web-1");
    assert.equal(await stage.until(() => wait.code === 2), 0);
    assert.match(wait.err, /until its maintenance ends:\n {2}in maintenance: disk\n.*services drain -end -id=web-1/);
    assert.equal((await stage.run("services drain -end -id=web-1")).code, 0);
  });

test("maintenance waits a day for its own address, and no other address inherits it", async (t) => {
  const stage = await stageOf(t);
  for (const [flags, id] of [
    ["-port=80", "web"],
    ["-port=90 -id=x", "x"],
  ] as const) {
    const run = await healthy(stage, flags);
    await stage.put(`agent/service/maintenance/${id}?enable=true`);
    await stop(stage, run);
  }
  const others = [await healthy(stage, "-port=81"), await healthy(stage, "-port=91 -id=x")];
  assert.equal((await stage.ids()).length, 2);
  for (const run of others) await stop(stage, run);
  assert.deepEqual(await stage.ids(""), ["web"]);
  await stage.agent.advance(86_500_000);
  assert.deepEqual(await stage.ids(""), []);
});

test("a token that may read the service learns its DNS TTL", async (t) => {
  const stage = await stageOf(t, { settings: { ...WITH_ACLS.settings, dns_config: { service_ttl: { "w*": "9s" } } } });
  const token = await stage.token('service "web" { policy = "write" } node_prefix "" { policy = "read" }');
  await stage.register("web-1", "web-2");
  const drain = await stage.run(`services drain -id=web-1 -token=${token}`);
  assert.equal(drain.err, "web-1 has left discovery. Waiting 10s, for the DNS TTL.\n");
  const stranger = await stage.agent.fetch("GET", "/v1/agent/health/service/name/web");
  assert.deepEqual([stranger.status, stranger.header("X-Proconsul-DNS-TTL")], [403, null]);
});

for (const [delayMs, isStarted] of [
  [1500, false],
  [3000, true],
] as const)
  test(`a balancer that takes ${delayMs} ms for a reply is ${isStarted ? "named in a warning" : "refused"}`, async (t) => {
    const stage = await stageOf(t);
    const run = stage.start("run -name=web app", (io) => {
      const { fetch } = io;
      let turn = 0;
      const balanced = async (url: string, init: RequestInit): Promise<Response> => {
        if (url.includes("reconnect")) await io.sleep(delayMs);
        const reply = await fetch(url, init);
        if (!url.includes("reconnect")) return reply;
        const headers = { ...Object.fromEntries(reply.headers), "x-proconsul-agent": String(turn++ % 2) };
        return new Response(reply.body, { status: reply.status, headers });
      };
      Object.defineProperty(io, "fetch", { value: balanced });
    });
    await stage.until(() => run.err.includes("leads to different agents"));
    assert.equal(run.words !== null, isStarted);
  });

test("a silent agent delays the program by 2 s", async (t) => {
  const stage = await stageOf(t);
  const run = stage.start("run -name=web app", (io) => (io.isDead = true));
  assert.equal(await stage.until(() => run.words), 2000);
});

test("a drain quotes the ID in the command that it advises, and lets no name reorder the line", async (t) => {
  const stage = await stageOf(t);
  await stage.register("web;'1");
  const drain = await stage.run("services drain -id=web;'1 -force");
  assert.ok(drain.out.endsWith(`-end -id='web;'\\''1'\n`), drain.out);
  await stage.put("agent/service/register", { Name: "a\u202eb" });
  assert.match((await stage.run("catalog services")).out, /^a\\u202eb$/m);
});

test("a refusal is told although another agent of the list is silent", async (t) => {
  const stage = await stageOf(t, WITH_ACLS);
  await stage.register("web-1");
  const drain = stage.start("services drain -id=web-1 -http-addr=a:1,b:1", (io) => {
    io.before = (_, url) => url.includes("//a:1") && new Promise(() => {});
  });
  await stage.until(() => drain.code === 1);
  assert.match(drain.err, /Permission denied/);
});

test("`wait -stable` returns after its time", async (t) => {
  const stage = await stageOf(t);
  await healthy(stage, "-port=80");
  const wait = stage.start("services wait -id=web -stable=10s -timeout=1s");
  const tookMs = await stage.until(() => wait.code !== null);
  assert.deepEqual([wait.code, wait.out], [0, "In discovery: web on n1\n"]);
  assert.ok(tookMs >= 10_000 && tookMs <= 11_000, `${tookMs}`);
});

const FATES: Record<string, [RegExp, (stage: Stage, run: Started) => unknown]> = {
  crashes: [/exited with code 3/, crash],
  "fails its check": [/is critical.*ECONNREFUSED/, (_, run) => (run.health = 0)],
  stops: [/was deregistered/, (_, run) => run.signal("SIGTERM")],
  "is replaced between two looks": [
    /another process has taken its place/,
    (stage, run) => {
      run.isDead = true;
      stage.start("run -name=web app");
    },
  ],
};

for (const [fate, [reason, strike]] of Object.entries(FATES))
  for (const flags of ["-id=web", "-name=web"])
    test(`\`wait ${flags} -stable\` fails as soon as the instance ${fate}`, async (t) => {
      const stage = await stageOf(t);
      const run = await healthy(stage, fate.includes("replaced") ? "-tag=worker" : "-port=80 -interval=500ms");
      const wait = stage.start(`services wait ${flags} -stable=1m`);
      await stage.advance(5000);
      await strike(stage, run);
      assert.ok((await stage.until(() => wait.code !== null)) <= 1500);
      assert.deepEqual([wait.code, wait.out], [2, ""]);
      assert.match(wait.err, /did not stay healthy/);
      assert.match(wait.err, reason);
    });

test("`wait -stable` claims nothing that it could not see", async (t) => {
  const stage = await stageOf(t);
  await stage.register("web-1");
  const start = async (): Promise<Started> => {
    stage.isDown = false;
    const wait = stage.start("services wait -id=web-1 -stable=3s -timeout=10s");
    await stage.advance(1000);
    stage.isDown = true;
    await stage.advance(5000);
    assert.equal(wait.code, null);
    return wait;
  };
  const blind = await start();
  await stage.until(() => blind.code === 2);
  assert.match(blind.err, /Could not see whether/);
  const late = await start();
  stage.isDown = false;
  await stage.until(() => late.code === 0);
});
