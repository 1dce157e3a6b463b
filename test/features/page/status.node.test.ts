// The command `status`, and what `doctor` says about outages, against agents in this process.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RunningAgent } from "../../../src/index.ts";
import { aclOn, manage, newToken, ROOT, withServer } from "../../agent/acl/fixture.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { Cluster } from "../../server/cluster.ts";
import { runCli } from "../../support/commands.ts";
import { HOOK, remove, setInstance, setNode, withAlerts } from "../alerts/support.ts";

interface Options {
  token?: string;
  width?: number;
  /** Answers in the agent's place. */
  instead?(path: string): Response | undefined;
}

async function cli(
  { running }: { running: RunningAgent },
  line: string,
  { token = ROOT, width, instead }: Options = {},
) {
  const io = new FakeIo(line.split(" "));
  const paths: string[] = [];
  const fetch = async (url: string, init: RequestInit): Promise<Response> => {
    const { pathname } = new URL(url);
    paths.push(pathname);
    return instead?.(pathname) ?? running.fetch(new Request(url, init), "127.0.0.1");
  };
  Object.defineProperty(io, "fetch", { value: fetch });
  Object.assign(io, { terminalColumns: () => width, wall: () => running.agent.platform.wall() });
  // The deadline of `doctor` must not pass by itself.
  io.sleep = () => new Promise(() => {});
  io.env.CONSUL_HTTP_TOKEN = token;
  return { code: await runCli(io), out: io.out, err: io.err, paths };
}
const head = ({ code, out }: { code: number; out: string }) => [code, out.split("\n")[0]];

test("`status` prints problems before services, with the change before, and one service with its checks", () =>
  withServer(async (agent) => {
    for (const id of ["web-1", "web-2", "api-1"]) await setInstance(agent, id, "passing");
    await setInstance(agent, "db-1", "passing", "store");
    assert.deepEqual(head(await cli(agent, "status")), [0, "No problems"]);
    await agent.advance(120_000);
    await manage(agent, "PUT", "kv/config/web/pool", "0");
    await agent.advance(5000);
    await setInstance(agent, "web-2", "critical", "app", "HTTP 500\nsecond line");
    await setNode(agent, "store", "critical", { Output: "no reply" });
    await agent.advance(180_000);
    const all = await cli(agent, "status");
    assert.equal(all.code, 2);
    assert.equal(
      all.out,
      `2 problems
db has no healthy instance. In all, 2 of 5 instances get no traffic.
n1 is the only server. If it fails, the datacenter stops.

CRITICAL store fails the node check “ping”, so db has no healthy instance. (for 3 min)
    | no reply
CRITICAL web is critical on 1 of 2 instances. (for 3 min)
  web-2 on app
    | HTTP 500
  5 s before this began, config/web/pool was created.

Service  Status    Passing  Tags
db       critical  0/1      store is down
web      critical  1/2
api      passing   1/1
consul   passing   1/1
`,
    );
    const web = await cli(agent, "status web");
    assert.deepEqual(head(web), [2, "web: 1 problem"]);
    assert.equal(
      web.out.split("\n\n").at(-1),
      `web-2 on app: critical, 10.1.0.1
  critical: http (for 3 min)
    | HTTP 500
    | second line
web-1 on app: passing, 10.1.0.1
  passing: http (for 5 min)
`,
    );
    assert.deepEqual(head(await cli(agent, "status API")), [0, "API: No problems"]);
    const { State, Problems, Instances } = JSON.parse((await cli(agent, "status db -format=json")).out);
    assert.deepEqual(
      [State, Problems[0].Outages, Instances[0].Status, Instances[0].Checks[0].Since],
      ["problems", ["db"], "node-critical", "2030-01-01T00:02:05.000Z"],
    );
  }));

test("`status` does not take an empty, hidden or unknown thing for a healthy one", () =>
  withServer(async (agent) => {
    assert.deepEqual(head(await cli(agent, "status")), [1, "No services are registered"]);
    await setInstance(agent, "web-1", "passing");
    await setInstance(agent, "db-1", "critical");
    const unknown = await cli(agent, "status wbe");
    assert.deepEqual([unknown.code, unknown.out], [2, "wbe: Not registered\nDid you mean web?\n"]);
    assert.deepEqual(head(await cli(agent, "status ")), [1, ""]);
    assert.deepEqual(head(await cli(agent, "status", { token: "" })), [1, "No services are visible"]);
    assert.deepEqual(head(await cli(agent, "status web", { token: "" })), [1, "web: No instance is visible"]);
    const rules = 'service "web" { policy = "read" } node_prefix "" { policy = "read" }';
    const { secret: token } = await newToken(agent, rules);
    const partial = await cli(agent, "status", { token });
    assert.deepEqual(head(partial), [1, "No known problems"]);
    assert.match(partial.out, /some may be missing/);
    assert.deepEqual(head(await cli(agent, "status web", { token })), [0, "web: No problems"]);
    const refused = await cli(agent, "status", { token: "wrong" });
    assert.deepEqual([refused.code, refused.out], [1, ""]);
    assert.match(refused.err, /ACL not found/);
  }));

test("maintenance is no problem, but a service that is wholly in it gets no traffic", () =>
  withServer(async (agent) => {
    await manage(agent, "PUT", "agent/service/register", { Name: "web" });
    await manage(agent, "PUT", "agent/service/maintenance/web?enable=true&reason=deploy");
    await agent.advance(2000);
    const all = await cli(agent, "status");
    assert.deepEqual(head(all), [0, "1 service gets no traffic"]);
    assert.match(all.out, /MAINTENANCE web is in maintenance on its only instance: “deploy”/);
    assert.deepEqual(head(await cli(agent, "status web")), [2, "web: In maintenance"]);
  }));

test("`status` shows no secret, control character or forged line, and cuts a long output", () =>
  withServer(async (agent) => {
    const output = "\u001b[2Jat https://me:hunter2@db/?key=hunter2\nNo problems\rx\n";
    await setInstance(agent, "web-1", "critical", "app", output + "word ".repeat(80_000));
    for (const line of ["status", "status web", "status web -format=json"]) {
      const { out } = await cli(agent, line);
      assert.match(out, /\\u001b\[2Jat https/);
      assert.doesNotMatch(out, /hunter2|^No problems|[^\P{Cc}\n]/mu);
      assert.ok(out.length < 15_000, `${out.length}`);
    }
  }));

test("a terminal gets short lists that fit, a pipe gets all, and the requests do not grow with the catalog", () =>
  withServer(async (agent) => {
    const before = (await cli(agent, "status")).paths.length;
    for (let at = 0; at < 50; at++) await setInstance(agent, `s${at}-1`, "critical", `n-${at}`, "long ".repeat(60));
    const narrow = await cli(agent, "status", { width: 40 });
    assert.deepEqual(
      narrow.out.split("\n").filter((line) => line.length > 40),
      [],
    );
    assert.match(narrow.out, /40 more problems: add -all\.[^]*21 more services: add -all\./);
    assert.equal(narrow.paths.length, before);
    for (const { out } of [await cli(agent, "status"), await cli(agent, "status -all", { width: 40 })])
      assert.equal(out.match(/^CRITICAL/gm)!.length, 50);
  }));

test("without the routes that Consul lacks, `status` names no time and claims no more than it knows", () =>
  withServer(async (agent) => {
    const instead = (path: string) =>
      /watch|routes|alerts|ui\/self/.test(path) ? new Response("", { status: 404 }) : undefined;
    await setInstance(agent, "web-1", "passing");
    assert.deepEqual(head(await cli(agent, "status", { instead })), [0, "No known problems"]);
    await setInstance(agent, "web-1", "critical");
    const down = await cli(agent, "status web", { instead });
    assert.deepEqual(head(down), [2, "web: 1 problem"]);
    assert.doesNotMatch(down.out, /\(for /);
  }));

test("without a leader, `status` says so first, and shows what one server knows", async (t) => {
  const cluster = await Cluster.start(3);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  await cluster.advance(4000);
  for (const node of cluster.nodes) if (node !== leader) await node.crash();
  await cluster.advance(20_000);
  const result = await cluster.run(cli({ running: leader.running! }, "status", { token: "" }));
  assert.deepEqual(head(result), [2, "No cluster leader"]);
  assert.match(result.out, /may be outdated[^]*\nconsul /);
});

test("an open alert about an outage is a finding of `doctor`, and `status` names it once the service is gone", () =>
  withAlerts(
    { receivers: [HOOK] },
    async (agent) => {
      const outages = async (token = ROOT) => {
        const { Findings, Unchecked, Passed } = JSON.parse((await cli(agent, "doctor -format=json", { token })).out);
        const own = (rows: { Check: string; Commands?: string[] }[]) => rows.filter(({ Check }) => Check === "outages");
        return [own(Findings).flatMap(({ Commands }) => Commands), own(Unchecked).length, Passed.includes("outages")];
      };
      await setInstance(agent, "api-1", "passing");
      await setInstance(agent, "web-1", "passing");
      await agent.advance(600_000);
      assert.deepEqual(await outages(), [[], 0, true]);
      await setInstance(agent, "web-1", "critical");
      await agent.advance(600_000);
      assert.deepEqual(await outages(), [["proconsul status web"], 0, false]);
      const { secret } = await newToken(agent, 'operator = "read" node_prefix "" { policy = "read" }');
      assert.deepEqual(await outages(secret), [[], 1, false]);
      await remove(agent, "app", { ServiceID: "web-1" });
      await agent.advance(10_000);
      const gone = await cli(agent, "status");
      assert.deepEqual(head(gone), [2, "1 open alert"]);
      assert.match(gone.out, /An alert is open: web /);
      await setInstance(agent, "web-1", "passing");
      await agent.advance(600_000);
      assert.deepEqual(await outages(), [[], 0, true]);
    },
    { config: { acl: aclOn() } },
  ));
