// `run`, `services wait` and `services drain` with a list of real servers, and with a balancer in front of them.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import type { ServiceEntry } from "../../../src/client/types.ts";
import { eventually, HUNG_MS } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { toolCommand } from "../../support/process.ts";
import type { ServerProcess } from "../../system/clusters/group.ts";
import { joining, MixedAgents } from "../../system/clusters/mixed-agents.ts";
import { launch, type Launched, server } from "./processes.ts";

const ROOT = "root";
/** A request without a token may see whether the agent has started. */
const TOKENS = `initial_management = "${ROOT}" agent = "${ROOT}" agent_recovery = "self" default = "self"`;
const ACLS = `acl { enabled = true default_policy = "deny" tokens { ${TOKENS} } }`;
const WORDS = ["-server", "-bootstrap-expect=3", "-hcl", ACLS];

async function listen(t: TestContext, serve: (caller: Socket) => void): Promise<string> {
  const listener = createServer(serve).listen(0, "127.0.0.1");
  t.after(() => void listener.close());
  await once(listener, "listening");
  return `127.0.0.1:${(listener.address() as AddressInfo).port}`;
}

const silentAgent = (t: TestContext): Promise<string> => listen(t, (caller) => caller.on("error", () => {}).resume());

/** Sends each connection to the next server, as a Service of Kubernetes does. */
function balancerOf(t: TestContext, servers: readonly ServerProcess[]): Promise<string> {
  let turn = 0;
  return listen(t, (caller) => {
    const agent = connect(servers[turn++ % servers.length]!.httpPort, "127.0.0.1");
    for (const socket of [caller, agent]) socket.on("error", () => (caller.destroy(), agent.destroy()));
    caller.pipe(agent).pipe(caller);
  });
}

test("an instance follows a list of servers, and a balancer is refused", { timeout: HUNG_MS }, async (t) => {
  const agents = new MixedAgents(t);
  const first = await agents.start("s1", ...WORDS);
  const servers = [
    first,
    ...(await Promise.all(["s2", "s3"].map((name) => agents.start(name, ...WORDS, joining(first))))),
  ];
  const get = async (path: string) => {
    const { base } = servers.findLast(({ isRunning }) => isRunning)!;
    const reply = await fetch(`${base}/v1/${path}`, { headers: { "X-Consul-Token": ROOT } });
    return reply.ok ? reply.json() : null;
  };
  await agents.until("all three vote", async () => (await get("catalog/nodes"))?.length === 3);
  const start = (words: string[], ...rest: string[]): Launched =>
    launch(t, [...toolCommand("node"), ...words, ...rest], first.base);
  const created = start("acl token create-app web -format=json".split(" "), `-token=${ROOT}`);
  assert.equal(await created.code, 0, created.output());
  const token = `-token=${JSON.parse(created.output()).SecretID}`;
  const list = `-http-addr=${servers.map(({ base }) => base).join()}`;
  const command = async (line: string, address = list): Promise<[number | null, string]> => {
    const { code, output } = start(line.split(" "), address, token);
    return [await code, output()];
  };
  const succeeds = async (line: string, address = list): Promise<void> => {
    const [code, output] = await command(line, address);
    assert.equal(code, 0, output);
  };
  const [port] = (await freePorts(1)) as [number];
  const flags = [
    "run",
    "-name=web",
    "-id=web-9",
    `-port=${port}`,
    "-address=127.0.0.1",
    "-grace=1ms",
    "-deadline=1m",
    token,
  ];
  const run = (address = list, ...more: string[]): Launched => start(flags, address, ...more, "--", ...server(port));
  /** Each copy in the catalog, as its node and whether it is in maintenance. */
  const copies = async (): Promise<[string, boolean][] | undefined> =>
    (await get("health/service/web"))?.map(({ Node, Checks }: ServiceEntry) => [
      Node.Node,
      Checks.some(({ CheckID }) => CheckID.startsWith("_service_maintenance")),
    ]);
  const home = async (): Promise<ServerProcess> => {
    const [[node]] = (await copies()) as [[string, boolean]];
    return servers.find(({ name }) => name === node)!;
  };

  const balanced = `-http-addr=${await balancerOf(t, servers)}`;
  const refused = run(balanced);
  assert.equal(await refused.code, 1);
  assert.match(refused.output(), /^[^\n]*leads to different agents.*List the agents' own addresses[^\n]*\n$/);
  for (const line of ["services wait -id=web-9", "services drain -id=web-9"])
    assert.match((await command(line, balanced)).join(), /^1,.*leads to different agents/);
  assert.deepEqual(await copies(), []);

  // Its TTL outlasts the death of its server, which then restores the check as passing.
  const old = run(list.replace(",", `,http://${await silentAgent(t)},`), "-interval=12s");
  await succeeds("services wait -id=web-9 -timeout=3m");
  await succeeds("services wait -name=web", balanced);
  await succeeds("services drain -id=web-9 -force -grace=1ms");
  const dead = await home();
  assert.equal(dead, first, "this ID leads to the first address, so the list now begins with two silent ones");
  await dead.signal("SIGSTOP");
  await eventually(old.output, async () => {
    const seen = await copies();
    assert.ok(seen?.length !== 0);
    return seen?.length === 1 && seen[0]![0] !== dead.name;
  });
  assert.equal((await copies())![0]![1], true, "its maintenance has moved with it");
  await dead.signal("SIGKILL");

  old.child.kill("SIGTERM");
  assert.equal(await old.code, 7, old.output());
  const next = run();
  await eventually(next.output, () => next.output().includes("as healthy, but in maintenance"));
  await succeeds("services drain -id=web-9 -end -timeout=3m");
  next.child.kill("SIGTERM");
  assert.equal(await next.code, 7, next.output());

  // The dead server brings back its copy, with the maintenance that has ended meanwhile.
  dead.start();
  await eventually("the old copy is back", async () => {
    const reply = await fetch(`${dead.base}/v1/agent/service/web-9?token=${ROOT}`).catch(() => null);
    return reply?.ok && (await fetch(`${dead.base}/v1/status/ready`)).ok;
  });
  const last = run();
  await eventually(last.output, () => /as healthy.*\n/.test(last.output()));
  assert.doesNotMatch(last.output(), /maintenance/);
  await succeeds("services wait -id=web-9 -timeout=3m");
  await eventually("one copy is left", async () => (await copies())?.length === 1);

  // The instance has no time to move, and its server cannot tell the catalog.
  await (await home()).signal("SIGKILL");
  last.child.kill("SIGTERM");
  assert.equal(await last.code, 7, last.output());
  assert.match(last.output(), /has left discovery/);
  assert.deepEqual(await copies(), []);
});
