// Outages that no unbroken check shows: crash loops, services that vanish, and a server's own trouble.
import assert from "node:assert/strict";
import { test } from "node:test";
import { announceExpiry } from "../../../src/features/alerts/client-certificate.ts";
import { postOf } from "../../../src/features/alerts/logic/formats.ts";
import { type Api, manage } from "../../agent/acl/fixture.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { MESSAGE } from "../../state/alert-fixtures.ts";
import { alertsBlock, HOOK, receiver, Receivers, remove, setInstance, withAlerts } from "./support.ts";

const ALL = { receivers: [HOOK, receiver("named", { services: ["web"] }), receiver("starred", { services: ["w*"] })] };
const drop = (api: Api, ServiceID: string) => remove(api, "app", { ServiceID });
const api = (node: Node): Api => ({ fetch: (...request) => node.cluster.run(node.fetch(...request)) });

const CRASHES: Record<string, (agent: Api, round: number) => Promise<unknown>> = {
  "keeps its ID": (agent) => setInstance(agent, "web-0", "critical"),
  "fails under a new ID": (agent, round) =>
    drop(agent, `web-${round}`).then(() => setInstance(agent, `web-${round + 1}`, "critical")),
  "deregisters, and returns under a new ID": (agent, round) => drop(agent, `web-${round}`),
};
for (const [how, crash] of Object.entries(CRASHES))
  test(`a crash loop that ${how} is one alert`, () =>
    withAlerts(ALL, async (agent, got) => {
      for (let round = 0; round < 8; round++) {
        await setInstance(agent, `web-${how === "keeps its ID" ? 0 : round}`, "passing");
        await agent.advance(2000);
        await crash(agent, round);
        await agent.advance(22_000);
      }
      for (const name of ["hook", "named", "starred"]) assert.deepEqual(got.events(name), ["opened web outage"], name);
    }));

const LOOPS = ["critical 10, passing 2, gone 12", "critical 12, passing 2, gone 10", "passing 2, critical 18, gone 4"];
async function repeat(agent, loop: string): Promise<void> {
  for (let round = 0; round < 8; round++)
    for (const [state, seconds] of loop.split(", ").map((step) => step.split(" "))) {
      await (state === "gone" ? drop(agent, `web-${round}`) : setInstance(agent, `web-${round}`, state));
      await agent.advance(1000 * Number(seconds));
    }
}
for (const loop of LOOPS)
  test(`the seconds without an instance and with a failing one add up: ${loop}`, () =>
    withAlerts(ALL, async (agent, got) => {
      await repeat(agent, loop);
      for (const name of ["hook", "named", "starred"]) assert.deepEqual(got.events(name), ["opened web outage"], name);
    }));

test("a job that mostly serves between its restarts is not missed when it ends", () =>
  withAlerts({ receivers: [HOOK] }, async (agent, got) => {
    await repeat(agent, "critical 3, passing 20, gone 4");
    await agent.advance(120_000);
    assert.deepEqual(got.all, []);
  }));

for (const atOnce of [1, 2])
  test(`a deployment without pauses sends nothing, with ${atOnce} starting at a time`, () =>
    withAlerts(ALL, async (agent, got) => {
      await setInstance(agent, "web-old", "passing");
      for (let next = 0; next < 10 + atOnce; next++) {
        if (next < 10) await setInstance(agent, `web-${next}`, "critical");
        if (next >= atOnce) await setInstance(agent, `web-${next - atOnce}`, "passing");
        await agent.advance(12_000);
      }
      await agent.advance(60_000);
      assert.deepEqual(got.all, []);
    }));

test("an instance that swings between warning and critical is told", () =>
  withAlerts({ receivers: [receiver("hook", { severity: "warning" })] }, async (agent, got) => {
    await setInstance(agent, "web-old", "passing");
    for (let round = 0; round < 7; round++) {
      await setInstance(agent, "web-1", round % 2 === 0 ? "warning" : "critical");
      await agent.advance(5000);
    }
    assert.equal(got.all.length, 1);
  }));

test("a rolling deployment sends nothing, and one instance in a crash loop does", () =>
  withAlerts(ALL, async (agent, got) => {
    await setInstance(agent, "web-old", "passing");
    for (const id of "abcdefzz") {
      assert.deepEqual(got.all, []);
      await setInstance(agent, `web-${id}`, "critical");
      await agent.advance(22_000);
      await setInstance(agent, `web-${id}`, "passing");
      await agent.advance(2000);
    }
    assert.deepEqual(got.events(), ["opened web critical"]);
  }));

test(`a service that vanishes is missed by those who name it, until it is retired`, () =>
  withAlerts(ALL, async (agent, got) => {
    for (const id of ["web-1", "wiki-1", "worker-1"]) await setInstance(agent, id, "passing");
    await agent.advance(60_000);
    await drop(agent, "worker-1");
    await agent.advance(600_000);
    await manage(agent, "PUT", "alerts/retire/wiki");
    for (const id of ["web-1", "wiki-1"]) await drop(agent, id);
    await agent.advance(1_200_000);
    assert.deepEqual(got.all.map(({ to }) => to).sort(), ["named", "starred"]);
    assert.match(got.all[0]!.json.data.summary, /^web has no instance left\. .* proconsul alerts retire web$/);
    assert.equal(JSON.parse((await manage(agent, "PUT", "alerts/retire/wbe")).text).Known, false);
    assert.equal(JSON.parse((await manage(agent, "PUT", "alerts/retire/web")).text).Known, true);
    await agent.advance(120_000);
    assert.deepEqual(got.events("named"), ["opened web outage", "closed web gone"]);
    assert.match(got.all.at(-1)!.json.data.summary, /was retired/);
  }));

test(`an alert outlives its last instance: for a day, or for good if the receiver names it`, () =>
  withAlerts(ALL, async (agent, got) => {
    await setInstance(agent, "web-1", "critical");
    await agent.advance(60_000);
    await drop(agent, "web-1");
    await agent.advance(1_000_000);
    await agent.advance(85_000_000);
    assert.deepEqual(got.events(), ["opened web outage"]);
    await agent.advance(600_000);
    await setInstance(agent, "web-2", "passing");
    await agent.advance(61_000);
    assert.deepEqual([got.events()[1], got.events("named")[1]], ["closed web gone", "closed web recovered"]);
  }));

async function three() {
  const got = new Receivers();
  const config = { alerts: alertsBlock(ALL.receivers) };
  const cluster = await Cluster.start(3, { config, platformOf: () => ({ fetch: got.fetch }) });
  const leader = await cluster.untilLeader();
  await cluster.advance(15_000);
  return { got, cluster, leader, followers: cluster.nodes.filter((node) => node !== leader) };
}

test("a new leader misses a service that has just vanished, and the dead server is one message", async () => {
  const { got, cluster, leader } = await three();
  await setInstance(api(leader), "web-1", "passing");
  await drop(api(leader), "web-1");
  await cluster.advance(1000);
  await leader.crash();
  await cluster.advance(120_000);
  assert.deepEqual([got.events("named"), got.events()], [["opened web outage"], ["opened failure-tolerance critical"]]);
  await cluster.stop();
});

test("a server that is alone says what it knows, and closes that alert after a restart", async () => {
  const { got, cluster, leader, followers } = await three();
  for (const node of [leader, followers[0]!]) await node.crash();
  await cluster.until(() => got.all.length === 1, "the report", 90_000);
  assert.match(got.all[0]!.json.data.summary, /cannot reach 2 other servers of the 3\. Either it is cut off/);
  await cluster.advance(1000);
  await followers[1]!.crash();
  for (const node of cluster.nodes) await node.restart();
  await cluster.until(() => got.events().includes("closed leader recovered"), "its end", 120_000);
  assert.equal(got.all.at(-1)!.json.data.id, got.all[0]!.json.data.id);
  await cluster.stop();
});

test("a follower that is cut off does not speak for the datacenter", async () => {
  const { got, cluster, followers } = await three();
  cluster.cut([followers[0]!]);
  await cluster.advance(90_000);
  const { summary } = got.all.find(({ json }) => json.data.name === "leader")!.json.data;
  assert.match(summary, /Either it is cut off/);
  assert.doesNotMatch(summary, /accepts no writes/);
  await cluster.stop();
});

test("a disk that fills up while nobody writes is told, and stops the heartbeat", () =>
  withAlerts({ receivers: [HOOK], heartbeat_url: "https://beat.example.com/" }, async (agent, got) => {
    agent.platform.blobs.freeBytes = async () => 0;
    await agent.advance(200_000);
    assert.deepEqual([got.events(), got.of("beat").length], [["opened storage critical"], 1]);
    agent.platform.blobs.freeBytes = async () => 1e9;
    await agent.advance(80_000);
    assert.deepEqual([got.events()[1], got.of("beat").length > 1], ["closed storage recovered", true]);
  }));

test("no chat post has over 2,000 characters, whatever it holds", () => {
  const chat = {
    name: "c",
    format: "slack",
    severity: "warning",
    services: [],
    includeOutput: true,
    url: "",
    secret: "",
  } as const;
  for (const letter of ["x", "&", "@", "💥"])
    for (let length = 1; length < 700; length += 23) {
      const text = letter.repeat(length);
      const messages = Array.from(
        { length: 1000 },
        (_, at) =>
          ({
            ...MESSAGE,
            Alert: `${at}`,
            Event: at % 2 ? "closed" : "opened",
            Name: text,
            Summary: text,
            Output: text,
          }) as const,
      );
      const { body } = postOf(chat, messages, 1e9, { datacenter: "dc1", pageUrl: "https://c/ui/", wallMs: 0 });
      assert.ok(JSON.parse(body).text.length <= 2000);
    }
});

test("a client agent's certificate that is not renewed opens an alert", async () => {
  const got = new Receivers();
  const cluster = await Cluster.start(1, {
    config: { alerts: alertsBlock([HOOK]) },
    platformOf: () => ({ fetch: got.fetch }),
  });
  const { platform } = (await cluster.untilLeader()).running!.agent;
  const client = await cluster.join("client");
  const { agent } = client.running!;
  let expiresAtMs = platform.wall() + 3_600_000;
  const tls = { expiries: () => [{ kind: "cert", file: "", expiresAtMs }] };
  const part = announceExpiry(Object.create(agent, { platform: { value: { tls, wall: () => platform.wall() } } }));
  part.start!();
  await cluster.until(() => got.all.length === 1, "the alert", 200_000);
  assert.match(got.all[0]!.json.data.summary, new RegExp(`^A TLS certificate on ${client.name} has not been renewed`));
  expiresAtMs += 30 * 86_400_000;
  await cluster.until(() => got.all.length === 2, "its end", 200_000);
  assert.deepEqual(got.events(), ["opened client-certificate critical", "closed client-certificate recovered"]);
  await part.stop!();
  await cluster.stop();
});
