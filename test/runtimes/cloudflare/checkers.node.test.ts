// Checkers in workerd. Covers real servers that fail and recover, evictions of either object at any moment, repeated
// alarms, a sleeping datacenter, and more checks than fit in one checker.
// Runner: 0.25 cores
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer, type AddressInfo, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { before, test, type TestContext } from "node:test";
import { checkerName } from "../../../runtimes/cloudflare/checker/checker-protocol.ts";
import { Random } from "../../../src/util/random.ts";
import { eventually, pace } from "../../support/eventually.ts";
import { bundle, HARNESS, LocalWorker, type WorkerCode } from "./local-worker.ts";

let code: WorkerCode;
before(async () => {
  code = await bundle(HARNESS);
});

interface Check {
  CheckID: string;
  Status: string;
  Output: string;
}

class World {
  readonly worker: LocalWorker;

  private constructor(worker: LocalWorker) {
    this.worker = worker;
  }

  static async start(t: TestContext, regions: string, dir?: string): Promise<World> {
    const bindings = { CHECKER_REGIONS: regions };
    const worker = await LocalWorker.start({ code, bindings, ...(dir === undefined ? {} : { dir }) });
    t.after(() => worker.stop());
    return new World(worker);
  }

  async register(name: string, ...checks: Record<string, string>[]): Promise<void> {
    const answer = await this.worker.put("/v1/agent/service/register", { Name: name, Checks: checks });
    assert.equal(answer.status, 200, await answer.text());
  }

  checks(name: string): Promise<Check[]> {
    return this.worker.json(`/v1/health/checks/${name}`);
  }

  /** Waits until a service's checks, sorted by id, have these statuses. */
  async until(name: string, ...statuses: string[]): Promise<Check[]> {
    return eventually(`the checks of ${name} are ${statuses.join()}`, async () => {
      const checks = (await this.checks(name)).sort((a, b) => (a.CheckID < b.CheckID ? -1 : 1));
      return checks.map(({ Status }) => Status).join() === statuses.join() && checks;
    });
  }

  checker(what: string, region = "weur", shard = 0): Promise<string> {
    return this.worker.text(`/test/checker?region=${region}&shard=${shard}&do=${what}`).catch(() => "");
  }

  async tasks(region: string, shard: number): Promise<{ id: string; agoMs: number | null }[]> {
    return (JSON.parse(await this.checker("", region, shard)) as { tasks: { id: string; agoMs: number | null }[] })
      .tasks;
  }
}

async function listen(server: Server, port = 0): Promise<number> {
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

const close = (server: Server): Promise<void> => new Promise((resolve) => server.close(() => resolve()));
const tcpServer = (): Server => createServer((socket) => socket.on("error", () => {}).resume());

test("Worker: HTTP and TCP checks from two regions track a service across evictions and repeated alarms", async (t) => {
  let isUp = true;
  const web = createHttpServer((_request, response) => response.writeHead(isUp ? 200 : 503).end("said"));
  const webPort = await listen(web);
  let tcp = tcpServer();
  const tcpPort = await listen(tcp);
  t.after(() => [web, tcp].map((server) => server.close()));
  const world = await World.start(t, "weur,enam");
  const HTTP = `http://127.0.0.1:${webPort}/?apikey=hush`;
  const TCP = `127.0.0.1:${tcpPort}`;
  await world.register("web", { CheckID: "h", HTTP, Interval: "1s" }, { CheckID: "t", TCP, Interval: "1s" });
  await world.worker.evict();
  const [h, tc] = await world.until("web", "passing", "passing");
  const one = `HTTP GET ${HTTP.replace("hush", "***")}: 200 OK Output: said`;
  await eventually(
    "each check has a result",
    async () => !(await world.checks("web")).some(({ Output }) => Output.includes("no result yet")),
  );
  const checks = await world.until("web", "passing", "passing");
  assert.equal(checks[0]?.Output, `weur: passing: ${one}\nenam: passing: ${one}`);
  assert.ok(h !== undefined && tc?.Output.includes(`TCP connect ${TCP}: Success`));

  isUp = false;
  await close(tcp);
  await world.checker("evict");
  await world.checker("ring");
  await world.checker("ring", "enam");
  await world.worker.evict();
  await world.until("web", "critical", "critical");

  isUp = true;
  tcp = tcpServer();
  await listen(tcp, tcpPort);
  await world.worker.evict();
  await world.checker("evict", "enam");
  await world.checker("evict");
  await world.until("web", "passing", "passing");

  await world.worker.put("/v1/agent/service/deregister/web");
  await eventually(
    "the checkers have no task",
    async () => (await world.tasks("weur", 0)).length + (await world.tasks("enam", 0)).length === 0,
  );
  assert.equal(await world.checker("alarm"), "null");
});

test("Worker: a flapping service ends with the right status despite random evictions", async (t) => {
  let isUp = true;
  let asked = 0;
  const runs = (): number => asked;
  const web = createHttpServer((_request, response) => {
    asked += 1;
    response.writeHead(isUp ? 200 : 503).end();
  });
  const HTTP = `http://127.0.0.1:${await listen(web)}/`;
  t.after(() => web.close());
  const world = await World.start(t, "weur");
  await world.register("web", { CheckID: "h", HTTP, Interval: "1s" });
  const random = new Random(1);
  for (let round = 0; round < 6; round++) {
    isUp = round % 2 === 1;
    const until = asked + 1;
    for (let at = 0; at < 12; at++) {
      await pace(random.float() * 150);
      if (random.float() < 0.4) await world.checker("evict");
      if (random.float() < 0.4) await world.worker.evict();
    }
    await eventually("the check has run again", () => runs() >= until);
    if (round > 3) await world.until("web", isUp ? "passing" : "critical");
  }
  await world.until("web", "passing");
});

test("Worker: the failures_before_critical count survives while a checker Durable Object sleeps", async (t) => {
  let status = 200;
  const failed: number[] = [];
  const web = createHttpServer((_request, response) => {
    if (status !== 200) failed.push(Date.now());
    response.writeHead(status).end();
  });
  const HTTP = `http://127.0.0.1:${await listen(web)}/`;
  t.after(() => web.close());
  const world = await World.start(t, "weur");
  const check = { CheckID: "h", HTTP, Interval: "1s", FailuresBeforeCritical: 3 } as unknown as Record<string, string>;
  await world.register("web", check);
  await world.until("web", "passing");
  status = 500;
  for (let at = 1; at <= 3; at++) {
    await eventually("the check has failed again", () => failed.length >= at);
    if (at < 3) assert.equal((await world.checks("web"))[0]?.Status, "passing");
    // The counters are saved when the round ends.
    await pace(200);
    await world.checker("evict");
  }
  await world.until("web", "critical");
});

test("a datacenter's Durable Object sleeps while its checker objects run the health checks", async (t) => {
  let asked = 0;
  const web = createHttpServer((_request, response) => {
    asked += 1;
    response.end();
  });
  const HTTP = `http://127.0.0.1:${await listen(web)}/`;
  t.after(() => web.close());
  const world = await World.start(t, "weur");
  await world.register("web", { CheckID: "h", HTTP, Interval: "2s" });
  await world.until("web", "passing");
  const before = asked;
  await world.worker.sleepThrough();
  assert.ok(asked - before >= 5, `${asked - before} runs`);
  const { at } = await world.worker.json<{ at: number | null }>("/test/alarm");
  assert.ok(
    at !== null && at - Date.now() > 60_000,
    "it is woken to ask whether the checkers are there, minutes later",
  );
  // A checker sleeps between rounds that are far apart.
  await world.register("slow", { CheckID: "s", HTTP, Interval: "20s" });
  await world.worker.put("/v1/agent/service/deregister/web");
  await world.until("slow", "passing");
  await eventually("at most one task is left", async () => (await world.tasks("weur", 0)).length <= 1);
  const made = Number(await world.checker("instances"));
  await world.worker.letSleep(checkerName({ datacenter: "dc1", region: "weur", shard: 0 }), "CheckerObject");
  assert.equal(Number(await world.checker("instances")), made + 1);
});

test("a Worker refuses to register a check that it cannot run", async (t) => {
  const world = await World.start(t, "weur");
  const refused: [Record<string, unknown>, RegExp][] = [
    [{ GRPC: "a:1", Interval: "10s" }, /grpc checks cannot be run on Cloudflare/],
    [{ H2PING: "a:1", Interval: "10s" }, /h2ping checks cannot be run on Cloudflare/],
    [{ Args: ["ping", "a"], Interval: "10s" }, /script checks cannot be run on Cloudflare/],
    [{ TCP: "a:1", TCPUseTLS: true, Interval: "10s" }, /tcp_use_tls/],
    [{ HTTP: "http://a/", Header: { host: ["b"] }, Interval: "10s" }, /cannot set the Host header/],
    [{ HTTP: "http://a/", Body: "b", Interval: "10s" }, /cannot send a body with GET/],
    [{ HTTP: "https://a/", TLSSkipVerify: true, Interval: "10s" }, /tls_skip_verify/],
    [{ HTTP: "https://a/", TLSServerName: "b", Interval: "10s" }, /tls_server_name/],
  ];
  for (const [check, why] of refused) {
    const answer = await world.worker.put("/v1/agent/service/register", { Name: "web", Check: check });
    assert.equal(answer.status, 400);
    assert.match(await answer.text(), why);
  }
  assert.deepEqual(await world.worker.json("/v1/agent/services"), {});
  assert.deepEqual(await world.tasks("weur", 0), []);
});

test("a Worker's HTTP checks have limits on redirects, body size and time", async (t) => {
  const secrets: (string | undefined)[] = [];
  const other = createHttpServer((request, response) => {
    secrets.push(request.headers.authorization);
    response.end("there");
  });
  const otherPort = await listen(other);
  const web = createHttpServer((request, response) => {
    if (request.url === "/loop") response.writeHead(302, { Location: "/loop" }).end();
    else if (request.url === "/away") response.writeHead(307, { Location: `http://127.0.0.1:${otherPort}/` }).end();
    else if (request.url === "/large") response.end(`${"x".repeat(400_000)}the end`);
    else if (request.url === "/endless") response.write("begun");
  });
  const base = `http://127.0.0.1:${await listen(web)}`;
  t.after(() => {
    for (const server of [web, other]) {
      server.closeAllConnections();
      server.close();
    }
  });
  const world = await World.start(t, "weur");
  const Header = { Authorization: ["Basic secret"] } as unknown as string;
  const each = { Interval: "60s", Timeout: "30s" };
  const short = { ...each, Timeout: "2s" };
  await world.register(
    "web",
    { ...each, CheckID: "a", HTTP: `${base}/loop` },
    { ...each, CheckID: "b", HTTP: `${base}/away`, Header },
    { ...each, CheckID: "c", HTTP: `${base}/large` },
    { ...short, CheckID: "d", HTTP: `${base}/silent` },
    { ...each, CheckID: "e", HTTP: `${base}/loop`, DisableRedirects: true as unknown as string },
    { ...short, CheckID: "f", HTTP: `${base}/endless` },
  );
  const checks = await world.until("web", "critical", "passing", "passing", "critical", "critical", "passing");
  await eventually(
    "each check has an output",
    async () => !(await world.checks("web")).some(({ Output }) => Output === ""),
  );
  const outputs = (await world.checks("web")).sort((a, b) => (a.CheckID < b.CheckID ? -1 : 1));
  assert.equal(checks.length, 6);
  assert.match(outputs[0]?.Output ?? "", /stopped after 10 redirects/);
  assert.match(outputs[1]?.Output ?? "", /there$/);
  // The check ran once, or twice if a new minute began in the meantime.
  assert.deepEqual([...new Set(secrets)], [undefined]);
  assert.ok((outputs[2]?.Output.length ?? 0) < 4300);
  assert.match(outputs[2]?.Output ?? "", /xthe end$/);
  assert.match(outputs[3]?.Output ?? "", /no answer within 2s/);
  assert.match(outputs[4]?.Output ?? "", /302 Found/);
});

test("Worker: two checker objects share 400 checks evenly, and each runs five at a time", async (t) => {
  let open = 0;
  let most = 0;
  const web = createHttpServer((_request, response) => {
    open += 1;
    most = Math.max(most, open);
    setTimeout(() => {
      open -= 1;
      response.end();
    }, 5);
  });
  const HTTP = `http://127.0.0.1:${await listen(web)}/`;
  t.after(() => web.close());
  const world = await World.start(t, "weur");
  for (let service = 0; service < 8; service++) {
    const checks = Array.from({ length: 50 }, (_, at) => ({ CheckID: `c${service}-${at}`, HTTP, Interval: "10s" }));
    await world.register(`s${service}`, ...checks);
    if (service % 3 === 0) await world.worker.evict();
  }
  for (let service = 0; service < 8; service++)
    await eventually(
      "all checks pass",
      async () => !(await world.checks(`s${service}`)).some(({ Status }) => Status !== "passing"),
    );
  assert.deepEqual([(await world.tasks("weur", 0)).length, (await world.tasks("weur", 1)).length], [200, 200]);
  assert.deepEqual(await world.tasks("weur", 2), []);
  assert.ok(most <= 10, `${most} at a time`);
});

test("Worker: removing the check regions moves all checks from the checker objects to the datacenter", async (t) => {
  let tcp = tcpServer();
  const TCP = `127.0.0.1:${await listen(tcp)}`;
  t.after(() => tcp.close());
  const dir = mkdtempSync(join(tmpdir(), "proconsul-objects-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const edge = await World.start(t, "weur", dir);
  await edge.register("web", { CheckID: "t", TCP, Interval: "1s" });
  await edge.until("web", "passing");
  assert.equal((await edge.tasks("weur", 0)).length, 1);
  await edge.worker.stop();

  const world = await World.start(t, "", dir);
  await world.checks("web");
  await eventually("the checker has no task", async () => (await world.tasks("weur", 0)).length === 0);
  await close(tcp);
  await world.until("web", "critical");
  tcp = tcpServer();
  await listen(tcp, Number(TCP.split(":")[1]));
  await world.until("web", "passing");
});
