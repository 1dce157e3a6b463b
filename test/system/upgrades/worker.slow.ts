// Runs 0.8.0 and this one together in workerd. Covers upgrading and rolling back a Worker with data, client
// agents of one version in the other's datacenter, and mixed-version objects in one Worker, as after a deployment.
// Runner: every change
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { Spoke } from "../../runtimes/cloudflare/spoke-process.ts";
import { bundle, LocalWorker, type LocalWorkerOptions } from "../../runtimes/cloudflare/local-worker.ts";
import { eventuallyWorks } from "../../support/eventually.ts";
import { GroupProcesses } from "../clusters/group.ts";
import { releasedWorker } from "./released-worker.ts";
import { releasedTool } from "./released.ts";
import { answers, assertAnswers, fill, VARIABLES } from "./worker-data.ts";

async function started(t: TestContext, options: LocalWorkerOptions): Promise<LocalWorker> {
  const worker = await LocalWorker.start(options);
  t.after(() => worker.stop());
  return worker;
}

async function startWeb(t: TestContext): Promise<{ url: string; turn(isWell: boolean): void }> {
  let status = 200;
  const server = createServer((_request, response) => response.writeHead(status).end("said"));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return { url, turn: (isWell) => void (status = isWell ? 200 : 503) };
}

test("a Worker keeps all its data through a downgrade to 0.8.0 and another upgrade", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "proconsul-upgrade-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const bindings = VARIABLES;
  const first = await started(t, { code: await bundle(), bindings, dir });
  await fill(first, (await startWeb(t)).url);
  const written = await answers(first);
  await first.stop();
  const released = await started(t, { code: releasedWorker(), bindings, dir });
  await assertAnswers(released, written);
  assert.equal(await (await released.put("/v1/kv/other?dc=dc2", "of 0.8.0")).text(), "true");
  await released.stop();
  const last = await started(t, { code: await bundle(), bindings, dir });
  await assertAnswers(last, written);
  assert.equal(await last.text("/v1/kv/other?raw&dc=dc2"), "of 0.8.0");
});

for (const [what, isReleased] of [
  ["an agent of 0.8.0 is a client of this version's Worker", true],
  ["an agent of this version is a client of 0.8.0's Worker", false],
] as const)
  test(`${what}: catalog, keys, events, failure, rejoin and leave all work`, async (t) => {
    const worker = await started(t, { code: isReleased ? await bundle() : releasedWorker() });
    const spoke = await Spoke.make({
      hub: worker.base,
      node: "m1",
      dc: "dc1",
      config: { services: [{ name: "web", port: 8080, check: { ttl: "1h", status: "passing" } }] },
      ...(isReleased ? { program: [process.execPath, releasedTool()] } : {}),
    });
    t.after(() => spoke.dispose());
    await spoke.start();
    const statuses = (): Promise<{ CheckID: string; Status: string }[]> => worker.json("/v1/health/node/m1");
    const isThere = async (status: string): Promise<boolean> =>
      (await statuses()).some(({ CheckID, Status }) => CheckID === "serfHealth" && Status === status);
    await eventuallyWorks("its service is in the catalog", async () => {
      return (await worker.json<unknown[]>("/v1/health/service/web?passing")).length === 1;
    });
    const members = await spoke.json<{ Name: string }[]>("/v1/agent/members");
    assert.deepEqual(members.map(({ Name }) => Name).sort(), ["dc1-object", "m1"]);

    assert.equal(await (await spoke.put("/v1/kv/color", "blue")).text(), "true");
    assert.equal(await worker.text("/v1/kv/color?raw"), "blue");
    const [{ ModifyIndex }] = await spoke.json<[{ ModifyIndex: number }]>("/v1/kv/color");
    const news = spoke.text(`/v1/kv/color?raw&index=${ModifyIndex}&wait=60s`);
    await worker.put("/v1/kv/color", "red");
    assert.equal(await news, "red");
    await worker.put("/v1/event/fire/deploy", "now");
    await eventuallyWorks("the event came", async () => (await spoke.json<unknown[]>("/v1/event/list")).length === 1);
    await spoke.put("/v1/event/fire/other");
    await eventuallyWorks(
      "its own came back",
      async () => (await spoke.json<unknown[]>("/v1/event/list")).length === 2,
    );

    await spoke.end();
    await eventuallyWorks("it has failed", () => isThere("critical"));
    await spoke.start();
    await eventuallyWorks("it is back", () => isThere("passing"));
    assert.equal((await spoke.put("/v1/agent/leave")).status, 200);
    assert.equal(await spoke.ended, 0);
    await eventuallyWorks(
      "it is out of the catalog",
      async () => (await worker.text("/v1/catalog/node/m1")).trim() === "null",
    );
  });

for (const [what, isReleased] of [
  ["replicas and checkers of 0.8.0 serve a datacenter of this version", true],
  ["replicas and checkers of this version serve a datacenter of 0.8.0", false],
] as const)
  test(what, async (t) => {
    const own = await bundle();
    const released = releasedWorker();
    const worker = await started(t, {
      code: isReleased ? own : released,
      others: { code: isReleased ? released : own, classes: ["ReplicaObject", "CheckerObject"] },
      bindings: { REPLICA_REGIONS: "enam", CHECKER_REGIONS: "weur" },
    });
    const web = await startWeb(t);
    await worker.put("/v1/kv/a", "1");
    const stale = async (path: string): Promise<string> => {
      const answer = await worker.fetch(path);
      assert.equal(answer.headers.get("x-proconsul-replica"), "enam", path);
      return answer.text();
    };
    assert.equal(await stale("/v1/kv/a?raw&stale"), "1");
    await worker.put("/v1/kv/a", "2");
    await eventuallyWorks("the replica is told", async () => (await stale("/v1/kv/a?raw&stale")) === "2");
    assert.match(await stale("/dns-query?name=consul.service.consul&type=A"), /127\.0\.0\.1/);

    const check = { CheckID: "h", HTTP: web.url, Interval: "1s" };
    assert.equal((await worker.put("/v1/agent/service/register", { Name: "web", Check: check })).status, 200);
    const shows = (status: string) => async (): Promise<boolean> =>
      (await worker.json<{ Status: string }[]>("/v1/health/checks/web"))[0]?.Status === status;
    await eventuallyWorks("the check is passing", shows("passing"));
    web.turn(false);
    await eventuallyWorks("the check is critical", shows("critical"));
  });

test("a 0.8.0 witness keeps its identity and still works after an upgrade and a downgrade", async (t) => {
  const token = "a-token-of-the-worker";
  const dir = mkdtempSync(join(tmpdir(), "proconsul-upgrade-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const bindings = { WITNESS_FOR: "dc1", PROCONSUL_TOKEN: token };
  let worker = await started(t, { code: releasedWorker(), bindings, dir });
  const port = Number(new URL(worker.base).port);
  const witness = `witness { address = "${worker.base}" token = "${token}" }`;
  const words = ["-hcl", witness, "-hcl", 'autopilot { server_stabilization_time = "1s" }'];
  const group = await GroupProcesses.start(["node", "node"], { tool: releasedTool(), words });
  t.after(() => group.stop());
  /** Waits until the group can survive the loss of any of its three members. Returns the witness's id. */
  const whole = async (): Promise<string> => {
    let id = "";
    await eventuallyWorks("all three are healthy", async () => {
      const { text } = await (await group.settled()).send("GET", "/v1/operator/autopilot/health");
      const { FailureTolerance, Servers } = JSON.parse(text) as {
        FailureTolerance: number;
        Servers: { ID: string; Name: string }[];
      };
      id = Servers.find(({ Name }) => Name === "witness")?.ID ?? "";
      return FailureTolerance === 1 && id !== "";
    });
    return id;
  };
  const id = await whole();
  for (const [round, code] of [await bundle(), releasedWorker()].entries()) {
    await worker.stop();
    worker = await started(t, { code, bindings, dir, port });
    assert.equal(await whole(), id);
    const leader = await group.settled();
    const [other] = group.servers.filter((server) => server !== leader);
    assert.ok(other !== undefined);
    assert.equal((await leader.send("PUT", `/v1/kv/before-${round}`, "x")).text, "true");
    await leader.signal("SIGKILL");
    await eventuallyWorks(
      "the other one leads",
      async () => (await other.send("PUT", `/v1/kv/after-${round}`, "x")).text === "true",
    );
    assert.equal((await other.send("GET", `/v1/kv/before-${round}?raw`)).text, "x");
    leader.start();
  }
});
