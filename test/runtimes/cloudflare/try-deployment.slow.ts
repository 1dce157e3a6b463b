// scripts/try-deployment.ts passes at a sound Worker, and each of its steps fails at a faulty one.
// Runner: 1 core
import assert from "node:assert/strict";
import { after, before, describe, test, type TestContext } from "node:test";
import { alarmProof } from "../../../scripts/try-deployment/alarm-steps.ts";
import { COSTS } from "../../../scripts/try-deployment/help.ts";
import { optionsOf } from "../../../scripts/try-deployment/options.ts";
import { addressOf, withoutToken } from "../../../scripts/try-deployment/token-safety.ts";
import { eventually } from "../../support/eventually.ts";
import { ACL_ON, SECRET } from "./acl-worker.ts";
import { type Given, tryDeployment } from "./deployment-run.ts";
import { bundle, LocalWorker, type WorkerCode } from "./local-worker.ts";

const STEPS = ["strangers", "lock", "snapshot", "ttl-check", "expiry", "sleep", "http-check"];
const headers = { "X-Consul-Token": SECRET };

async function assertRemoved(worker: LocalWorker, id: string): Promise<void> {
  for (const path of ["kv/?keys", "session/list", "agent/services", "agent/checks"])
    assert.ok(!(await worker.text(`/v1/${path}`, { headers })).includes(id), path);
}

describe("the script that tries a deployment", { concurrency: true }, () => {
  let sound: WorkerCode;
  let withoutAlarms: WorkerCode;
  let shared: LocalWorker;
  before(async () => {
    sound = await bundle();
    const broken = Object.entries(sound).map(([name, code]) => [name, code.replaceAll(".setAlarm(", ".noAlarm?.(")]);
    withoutAlarms = Object.fromEntries(broken);
    shared = await LocalWorker.start({ code: sound, bindings: { PROCONSUL_TOKEN: SECRET } });
  });
  after(() => shared?.stop());
  async function start(t: TestContext, code: WorkerCode, CONFIG = ""): Promise<LocalWorker> {
    const worker = await LocalWorker.start({ code, bindings: { PROCONSUL_TOKEN: SECRET, CONFIG } });
    t.after(() => worker.stop());
    return worker;
  }

  for (const config of ["", ACL_ON])
    test(`every step passes with ACLs ${config ? "on" : "off"}, at the cost that it names`, async (t) => {
      const worker = await start(t, sound, config);
      await worker.text("/v1/kv/proconsul-try/other", { method: "PUT", body: "kept", headers });
      await worker.letSleep();
      await worker.resetUsage();
      let run = await tryDeployment(worker, ["--sleep=10"], { letsSleep: true, answer: "y\n" });
      const used = await worker.usage();
      t.diagnostic(`${run.requests.length} requests to the Worker, ${JSON.stringify(used)}`);
      assert.ok(run.requests.length < COSTS.requests);
      for (const kind of ["requests", "rowsWritten", "rowsRead"] as const) assert.ok(used[kind] < COSTS[kind], kind);
      const passed: string[] = [];
      // A busy machine can delay an alarm. Its step is then rightly not proven, but it must never fail.
      await eventually(
        () => run.out,
        async () => {
          assert.deepEqual(run.stepsThat("FAILED"), [], run.said);
          await assertRemoved(worker, run.id);
          passed.push(...run.stepsThat("PASSED"));
          if (run.code === 0) return true;
          t.diagnostic(run.out);
          run = await tryDeployment(worker, ["--sleep=15", `--skip=${passed.join()}`], { letsSleep: true });
          return false;
        },
      );
      assert.deepEqual(passed.toSorted(), STEPS.toSorted());
      assert.equal(await worker.text("/v1/kv/proconsul-try/other?raw", { headers }), "kept");
    });

  for (const [step, exitCode, result] of [
    ["ttl-check", 2, /FAILED .* waited 25 s for the TTL to expire/],
    ["expiry", 2, /FAILED .* waited 35 s for the key to be deleted/],
    ["http-check", 1, /NOT PROVEN .* but the object/],
  ] as const)
    test(`${step} does not pass at a Worker that sets no alarm`, async (t) => {
      const worker = await start(t, withoutAlarms);
      const { code, out, id } = await tryDeployment(worker, [`--only=${step}`, "--sleep=20", "--late=5"]);
      assert.match(out, result);
      assert.equal(code, exitCode);
      await assertRemoved(worker, id);
    });

  test("nothing is proven if another client keeps the object awake, and so hides a missing alarm", async (t) => {
    const worker = await start(t, withoutAlarms);
    // The object serves this stream itself.
    const log = await worker.fetch("/v1/agent/monitor", { headers });
    assert.equal(log.status, 200);
    const steps = ["ttl-check", "expiry", "sleep"];
    const { code, out, stepsThat } = await tryDeployment(worker, [`--only=${steps.join()}`, "--sleep=10"]);
    await log.body?.cancel();
    assert.deepEqual([code, stepsThat("NOT PROVEN")], [1, steps], out);
  });

  describe("behind a faulty proxy", { concurrency: 2 }, () => {
    function fails(step: string, when: string, detail: RegExp, fault: Given["fault"]): void {
      test(`${step} fails if ${when}`, async () => {
        const { code, said, id, stepsThat } = await tryDeployment(shared, [`--only=${step}`, "--sleep=5"], { fault });
        assert.deepEqual([code, stepsThat("FAILED")], [2, [step]], said);
        assert.match(said, detail);
        await assertRemoved(shared, id);
      });
    }
    fails("strangers", "any token will do", /a read with a wrong token was allowed/, ({ token, forward }) =>
      forward({ token: token && SECRET }),
    );
    fails("strangers", "a refused write happens", /key has changed/, async ({ method, token, forward }) => {
      if (method === "PUT" && token === "") await forward({ token: SECRET });
      return false;
    });
    fails("lock", "everybody gets it", /got a lock that was held/, ({ path, forward }) =>
      forward({ path: path.replace(/acquire=[\w-]+/, "") }),
    );
    fails("snapshot", "it is cut short", /failed to read snapshot/, async ({ path, forward }) => {
      if (path !== "/v1/snapshot") return false;
      const reply = await forward();
      const cut = new Response((await reply.bytes()).slice(0, -100), reply);
      cut.headers.delete("content-length");
      return cut;
    });
    fails("snapshot", "it lacks a write", /lacks a key/, ({ method }) => method === "PUT" && Response.json(true));
    fails("sleep", "a stream is closed", /the stream ended early/, async ({ path, forward }) => {
      if (!path.startsWith("/v1/watch/")) return false;
      const reply = await forward();
      let first = "";
      for await (const chunk of reply.body!) if (/data: .*\n\n/.test((first += Buffer.from(chunk).toString()))) break;
      return new Response(first, reply);
    });
    fails("http-check", "its target fails", /the check is critical/, ({ path }) => {
      return path === "/livez" && new Response("", { status: 500 });
    });

    test("a rate limit does not prove that strangers are refused", async () => {
      const fault: Given["fault"] = ({ token }) => token === "" && new Response("", { status: 429 });
      const { code, out } = await tryDeployment(shared, ["--only=strangers"], { fault });
      assert.match(out, /NOT PROVEN .* got 429/);
      assert.equal(code, 1);
    });

    test("it names its costs, and sends nothing without a yes", async () => {
      for (const answer of ["n\n", ""]) {
        const { code, said, requests } = await tryDeployment(shared, [], { answer });
        assert.deepEqual([code, requests], [1, []]);
        assert.match(said, /rows written[^]*history[^]*Go on\?/);
      }
    });

    test("a wrong token or a redirect ends it after one request", async () => {
      const fault = () => new Response("", { status: 307, headers: { Location: "/v1/elsewhere" } });
      for (const given of [{ token: "mistyped" }, { fault }]) {
        const { code, said, requests } = await tryDeployment(shared, [], given);
        assert.deepEqual([code, requests], [1, ["GET /v1/agent/doctor"]]);
        assert.match(said, /Nothing was tried: .*(?:403|redirect)/);
      }
    });

    test("it says what it could not remove, without a token that the server repeats", async () => {
      const fault: Given["fault"] = ({ method, token }) =>
        method === "DELETE" && new Response(`no ${token} here`, { status: 500 });
      const { code, out, id } = await tryDeployment(shared, ["--only=lock"], { fault });
      assert.match(out, new RegExp(`COULD NOT REMOVE .*no <hidden> here.*\n.*-recurse proconsul-try/${id}/`));
      assert.equal(code, 2);
    });

    test("Ctrl-C removes keys, sessions and the service", async () => {
      const fault: Given["fault"] = ({ path, script }) => path.startsWith("/v1/watch/") && !script.kill("SIGINT");
      const { code, out, id } = await tryDeployment(shared, ["--only=sleep", "--sleep=150"], { fault });
      assert.match(out, /NOT PROVEN +sleep .* interrupted/);
      assert.equal(code, 1);
      await assertRemoved(shared, id);
    });

    test("a second Ctrl-C says how to finish the cleanup", async () => {
      const fault: Given["fault"] = ({ method, path, script }) =>
        (path.startsWith("/v1/watch/") || method === "DELETE") && script.kill("SIGINT") && new Promise(() => {});
      const { code, out, id } = await tryDeployment(shared, ["--only=sleep"], { fault });
      assert.match(out, new RegExp(`did not finish.*\n.*-recurse proconsul-try/${id}/`));
      assert.equal(code, 2);
    });
  });
});

test("only a wake-up at the alarm's time proves the alarm", () => {
  const wokeAt = (StartedMs: number) => () => alarmProof("seen", 50_000, { StartedMs, TimeMs: 60_000 });
  assert.match(wokeAt(50_200)(), /0.2 s after its time/);
  assert.throws(wokeAt(48_000), { name: "NotTried", message: /already awake/ });
  assert.throws(wokeAt(57_000), { name: "NotTried", message: /7.0 s late/ });
});

test("the token goes only over HTTPS, or to loopback", () => {
  for (const url of ["https://a.example/consul", "http://localhost:1", "http://127.0.0.1:1", "http://[::1]:1"])
    assert.equal(addressOf(`${url}/`), url);
  for (const host of ["a.example", "127.0.0.1.example", "localhost.example", "localhost:1@a.example"])
    assert.throws(() => addressOf(`http://${host}`), /CONSUL_HTTP_ADDR must/);
  for (const url of ["", "a.example", "https://a.example?token=x"]) assert.throws(() => addressOf(url), /_ADDR/);
});

test("a token is hidden even if it is encoded or cut", () => {
  const forms = [encodeURIComponent(SECRET), JSON.stringify(SECRET).slice(1, -1), btoa(SECRET), SECRET.slice(0, 12)];
  for (const form of forms) assert.equal(withoutToken(SECRET)(`[${form}]\u001b`), "[<hidden>] ");
});

test("a mistyped option is refused", () => {
  for (const arg of ["--skip=expire", `--skip=${STEPS.join()}`, "--sleep=30s", "--late=76", "--check-url=a", "--token"])
    assert.throws(() => optionsOf([arg]), Error, arg);
});
