// `try` against a Worker in workerd, and against an agent on a machine.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { nodeCliIo } from "../../../runtimes/node/cli/io.ts";
import type { CliIo } from "../../../src/cli/io.ts";
import { withoutSecrets } from "../../../src/features/doctor/try/without-secrets.ts";
import { AclWorker, SECRET } from "../../runtimes/cloudflare/acl-worker.ts";
import { runCli } from "../../support/commands.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";

const real = nodeCliIo([], { version: "0", revision: "", buildDate: "" }, async () => 1);
/** A wait of this length is the quiet time. */
const QUIET_MS = 1234;
const NAMES = ["write", "watch", "lock", "sleep", "ttl-check", "http-check"];

interface Report {
  Steps: { Step: string; Status: string; Detail: string; Remedy: string }[];
  Left: { What: string; Remedy: string }[];
}
interface Given {
  words?: string[];
  token?: string;
  /** Runs in the place of the quiet time. */
  quiet?(interrupt: () => void): unknown;
  fetch?: CliIo["fetch"];
}

async function tryAt(base: string, { words = ["-format=json"], token = SECRET, quiet, fetch = real.fetch }: Given) {
  let out = "";
  let err = "";
  let interrupt = () => {};
  const code = await runCli({
    ...real,
    args: ["try", `-sleep=${QUIET_MS}ms`, ...words],
    env: { CONSUL_HTTP_ADDR: base, CONSUL_HTTP_TOKEN: token },
    stdout: (text) => void (out += text),
    stderr: (text) => void (err += text),
    fetch,
    sleep: async (ms, signal) => void (await (ms === QUIET_MS ? quiet?.(interrupt) : real.sleep(ms, signal))),
    onSignal: (listener) => ((interrupt = () => listener("SIGINT")), () => {}),
  });
  const report = (out.startsWith("{") ? JSON.parse(out) : { Steps: [], Left: [] }) as Report;
  const step = (name: string) => report.Steps.find(({ Step }) => Step === name) as Report["Steps"][number];
  const unpassed = report.Steps.flatMap(({ Step, Status }) => (Status === "passed" ? [] : `${Step} ${Status}`));
  return { code, out, err, report, step, unpassed };
}

describe("`try` at a Worker", () => {
  let acl: AclWorker;
  let hook: WebhookReceiver;
  const closers: (() => void)[] = [];
  before(async () => {
    hook = await WebhookReceiver.start({ after: (close: () => void) => closers.push(close) } as never);
    const alerts = { after: "0s", clear_after: "0s", receivers: [hook.settings({ severity: "warning" })] };
    acl = await AclWorker.start({ DATACENTERS: "dc1,dc2", CONFIG: JSON.stringify({ acl: { enabled: true }, alerts }) });
  });
  after(async () => {
    await acl?.worker.stop();
    for (const close of closers) close();
  });
  const run = (given: Given) => tryAt(acl.worker.base, given);
  async function assertClean(): Promise<void> {
    for (const path of ["kv/?keys", "session/list", "agent/services", "agent/checks", "health/state/any"])
      assert.doesNotMatch(await (await acl.ask(SECRET, `/v1/${path}`)).text(), /proconsul-try/, path);
  }

  test("every step passes with the rights that the help names, nobody is alerted, and nothing is left", async () => {
    const { secret } = await acl.token(`
      key_prefix "proconsul-try/" { policy = "write" }
      service_prefix "proconsul-try-" { policy = "write" }
      session_prefix "" { policy = "write" }
      node_prefix "" { policy = "read" }
      agent_prefix "" { policy = "read" }`);
    const { code, out, err } = await run({ words: [], token: secret, quiet: () => acl.worker.letSleep() });
    assert.equal(code, 0, out + err);
    assert.deepEqual(
      Array.from(out.matchAll(/^PASSED +(\S+)/gm), ([, name]) => name),
      NAMES,
    );
    assert.match(out, /the object slept[^]*Nothing was left behind/);
    assert.match(err, /sleep for 1.234 s…/);
    await assertClean();
    assert.deepEqual(hook.arrivals, []);
  });

  test("two runs overlap, a sleep that did not happen is not claimed, and a failure shows no secret", async () => {
    const url = `${acl.worker.base.replace("//", "//me:hunter22@")}/v1/agent/self?key=sesame`;
    const [awake, failing] = await Promise.all([
      run({}),
      run({ words: ["-format=json", "-datacenter=dc2", `-check-url=${url}`] }),
    ]);
    assert.deepEqual([awake.code, awake.unpassed], [1, ["sleep not tried"]], awake.out);
    assert.match(awake.step("sleep").Detail, /a sleep is not proven: the object stayed awake/);
    assert.deepEqual([failing.code, failing.unpassed], [2, ["sleep not tried", "http-check failed"]], failing.err);
    assert.match(failing.step("http-check").Detail, /critical.*agent\/self/);
    assert.doesNotMatch(failing.out + failing.err, /hunter22|sesame|"old"/);
    await assertClean();
    assert.deepEqual(hook.arrivals, []);
  });

  test("a lock that is lost during the sleep fails that step", async () => {
    const quiet = () => acl.manage("/v1/kv/proconsul-try/?recurse", null, "DELETE");
    const denied = (url: string) => url.includes("check/register") && ++checks > 1;
    let checks = 0;
    // The later steps are refused, to save their time.
    const fetch: CliIo["fetch"] = async (url, init) =>
      denied(url) ? new Response("", { status: 403 }) : real.fetch(url, init);
    const { code, step } = await run({ quiet, fetch });
    assert.deepEqual([code, step("sleep").Status, step("sleep").Detail], [2, "failed", "the lock was lost"]);
    await assertClean();
  });

  test("a datacenter that goes away is not blamed on the step", async () => {
    const fetch: CliIo["fetch"] = (url, init) =>
      url.includes("check/register") ? Promise.reject(new TypeError("fetch failed")) : real.fetch(url, init);
    const { step } = await run({ fetch });
    assert.match(step("http-check").Remedy, /^The datacenter could not be reached/);
    await assertClean();
  });

  test("a missing right is named, and a wrong token tries nothing", async () => {
    const { secret } = await acl.token('key_prefix "proconsul-try/" { policy = "write" }');
    const { code, step, unpassed, report } = await run({ token: secret });
    assert.deepEqual([code, unpassed, report.Left], [1, NAMES.slice(2).map((name) => `${name} not tried`), []]);
    assert.match(step("lock").Detail, /session:write/);
    assert.match(step("ttl-check").Remedy, /service:write on the prefix "proconsul-try-"/);
    const wrong = await run({ token: "not-a-token" });
    assert.equal(wrong.code, 1);
    assert.doesNotMatch(wrong.out + wrong.err, /not-a-token|"passed"/);
    await assertClean();
  });

  test("Ctrl-C cleans up, and what cannot be removed is named with its command", async () => {
    const stopped = await run({ quiet: (interrupt) => interrupt() });
    assert.deepEqual([stopped.code, stopped.unpassed], [1, NAMES.slice(3).map((name) => `${name} not tried`)]);
    await assertClean();
    const fetch: CliIo["fetch"] = async (url, init) =>
      init?.method === "DELETE" ? new Response("busy", { status: 503 }) : real.fetch(url, init);
    const { code, report } = await run({ quiet: (interrupt) => interrupt(), fetch });
    assert.deepEqual([code, report.Left.length], [2, 1]);
    const [, prefix] = /kv delete -recurse (\S+)$/.exec(report.Left[0]?.Remedy ?? "") ?? [];
    await acl.manage(`/v1/kv/${prefix}?recurse`, null, "DELETE");
    await assertClean();
  });
});

test("`try` passes at an agent on a machine, and refuses another datacenter", async (t) => {
  const agent = await startAgentProcess(toolCommand("node"));
  t.after(() => agent.stop());
  const { code, out, err, step } = await tryAt(agent.base, { token: "" });
  assert.equal(code, 0, out + err);
  assert.match(step("sleep").Detail, /only a Worker sleeps/);
  const elsewhere = await tryAt(agent.base, { words: ["-datacenter=far"] });
  assert.equal(elsewhere.code, 1);
  assert.match(elsewhere.err, /Nothing was tried/);
});

test("a report hides tokens, and the user, password and query of every URL", () => {
  const shown = withoutSecrets(["s3cret-token", ""], ["https://me:p@ss w@h.example/a?k=v w"]);
  assert.equal(shown('Get "https://u:p@h/v1/kv/a?index=1": s3cret-token'), 'Get "https://h/v1/kv/a": <hidden>');
  assert.equal(shown("HTTP GET https://me:p@ss w@h.example/a?k=v w: 500"), "HTTP GET https://h.example/a: 500");
  assert.equal(shown("p%40ss%20w and k=v%20w"), "<hidden> and <hidden>");
});
