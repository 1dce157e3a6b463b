// The examples' app under `run`, with the token that the manual makes, while the agents and its token are replaced.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { whyNoNetwork } from "../clusters/network.ts";
import { captures, read } from "../docs/files.ts";
import { CLIENT, Deployment, WEBS } from "./deployment.ts";
import { COMPOSE, type Example, KUBERNETES, mountWebSecret } from "./examples.ts";
import type { Container } from "./image.ts";

const OPTIONS = { skip: whyNoNetwork() ?? false, timeout: 1_800_000 };
const SERVERS = [0, 1, 2];
const [FIRST, SECOND, THIRD] = WEBS;
const PAGE = read("docs/containers.md").split("\n## An app under `run`")[1]!;
const [MAKE_TOKEN] = captures(PAGE, /^```sh\n([^]*?)^```/gm) as [string];
const [DRAIN, END_DRAIN, WAIT] = captures(PAGE, /^kubectl exec POD -- sh -c '(.*)'$/gm) as [string, string, string];

/** Finds the app as a client at the edge does, and repeats no request. */
const CALLER = `
import { createClient } from "/opt/project/dist/client.js";
const client = createClient({ addresses: JSON.parse(process.env.ADDRESSES)[0], token: process.env.TOKEN });
const web = client.discover("web", { background: false });
for (;;) {
  const said = await web.fetch("/", { method: "POST", retries: 0 }).then((reply) => reply.text(), (error) => error.message);
  console.log(said.startsWith("Hello") ? "ok" : "failed: " + said);
  await new Promise((resolve) => setTimeout(resolve, 50));
}`;

const tokenOf = (site: Deployment): string => fs.readFileSync(join(site.secrets, "web/token"), "utf8").trim();

async function siteOf(t: TestContext, example: Example, agents: number[], webs: number[]): Promise<Deployment> {
  const site = new Deployment(t, example);
  await site.createSecrets();
  site.start(...agents);
  await site.ready(...agents);
  await site.onHost(MAKE_TOKEN);
  site.start(...webs);
  await site.onHost(`proconsul services wait -name web -count ${webs.length}`);
  site.startApp(site.asManager.CONSUL_HTTP_TOKEN!, CALLER);
  return site;
}

/** Sends a request from the first server with the app's token, and returns the status. */
async function statusOf(site: Deployment, path: string, body: object): Promise<string | null> {
  const words = ["-so/dev/null", "-w%{http_code}", "-XPUT", `-HX-Consul-Token:${tokenOf(site)}`];
  return site.at(0).exec(["curl", ...words, "-d", JSON.stringify(body), `http://127.0.0.1:8500/v1/${path}`]);
}

/** Waits until the catalog has these instances, each once, and no others. One in maintenance is "critical". */
async function catalogHas(site: Deployment, wanted: readonly string[]): Promise<void> {
  const script = `curl -fsS -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" http://127.0.0.1:8500/v1/health/service/web`;
  let found: string[] = [];
  await eventually(
    () => `the catalog has ${wanted}, and not ${found}\n${site.logs}`,
    async () => {
      const text = await site.at(0).exec(["sh", "-c", script], site.asManager);
      const entries: { Service: { ID: string }; Checks: { Status: string }[] }[] = JSON.parse(text ?? "[]");
      found = entries.map(({ Service, Checks }) =>
        Checks.every(({ Status }) => Status === "passing") ? Service.ID : `${Service.ID} critical`,
      );
      return String(found.toSorted()) === String(wanted);
    },
  );
}

/** Clones the app's token, hands the clone over, and deletes the old one. */
async function rotate(site: Deployment, handOver: () => void = () => {}): Promise<void> {
  const old = tokenOf(site);
  await site.onHost(`
    proconsul acl token read -self -token-file secrets/web/token -format=json | jq -r .AccessorID > accessor
    proconsul acl token clone -accessor-id=$(cat accessor) -format=json | jq -r .SecretID > next
    chmod 644 next
    mv next secrets/web/token`);
  assert.notEqual(tokenOf(site), old);
  handOver();
  await site.onHost("proconsul acl token delete -accessor-id=$(cat accessor)");
}

async function assertDrains(site: Deployment, place: number): Promise<void> {
  const web = site.at(place);
  await site.stop("SIGTERM", place);
  assert.equal(await web.ended, 0, web.log);
  assert.match(web.log, /has left discovery/);
}

async function succeeds(pod: Container, line: string): Promise<void> {
  assert.notEqual(await pod.exec(["sh", "-c", line]), null, `${line}\n${pod.lastFailure}\n${pod.log}`);
}

test("the app of the Compose file outlives each agent and its token", OPTIONS, async (t) => {
  const site = await siteOf(t, COMPOSE, [...SERVERS, CLIENT], [FIRST]);
  const guest = site.engine.run({ entry: ["sleep", "infinity"], place: CLIENT });
  const interfaces = async (): Promise<string[]> => captures(await guest.untilWorks("ip -o link"), /^\d+: (\w+)/gm);
  assert.ok((await interfaces()).includes("eth0"));

  await site.unnoticed(async () => {
    await site.roll(CLIENT);
    assert.ok(!(await interfaces()).includes("eth0"), "the file warns that an app loses the agent's network");
    await site.stop("SIGKILL", CLIENT);
    site.wipe(CLIENT);
    site.start(CLIENT);
    await site.ready(CLIENT);
    await rotate(site);
    await site.roll(...SERVERS);
    await catalogHas(site, ["web1"]);

    site.start(SECOND);
    await catalogHas(site, ["web1", "web2"]);
    await assertDrains(site, FIRST);
    await catalogHas(site, ["web2"]);
  });
  assert.deepEqual(site.stranger.got, []);
});

test("the app's pods run, drain and wait through a rollout of the servers, and change no node", OPTIONS, async (t) => {
  const site = await siteOf(t, KUBERNETES, SERVERS, [FIRST, SECOND]);
  await site.unnoticed(async () => {
    await succeeds(site.at(FIRST), WAIT);
    await rotate(site, () => {
      for (const place of [FIRST, SECOND]) mountWebSecret(site.volumeOf(place), site.secrets);
    });

    await succeeds(site.at(FIRST), DRAIN);
    assert.equal(await site.at(SECOND).exec(["sh", "-c", DRAIN]), null, "the last healthy pod was drained");
    await site.roll(2, 1, 0);
    await catalogHas(site, ["web-1 critical", "web-2"]);
    await succeeds(site.at(FIRST), END_DRAIN);
    await catalogHas(site, ["web-1", "web-2"]);

    const replacePod = async (): Promise<void> => {
      site.start(THIRD);
      await site.ready(THIRD);
      await succeeds(site.at(THIRD), WAIT);
      await assertDrains(site, FIRST);
    };
    await Promise.all([site.roll(2, 1, 0), replacePod()]);
    await catalogHas(site, ["web-2", "web-3"]);
  });

  const Address = "127.0.0.1";
  const statuses = [
    await statusOf(site, "catalog/register", { Node: "new", Address }),
    await statusOf(site, "catalog/register", { Node: "proconsul-1", Address, Service: { Service: "web" } }),
    await statusOf(site, "catalog/deregister", { Node: "proconsul-1" }),
    await statusOf(site, "agent/check/register", { Name: "of the node", TTL: "1s" }),
    await statusOf(site, "agent/maintenance?enable=true", {}),
    await statusOf(site, "agent/service/register", { Name: "other" }),
    await statusOf(site, "agent/service/register", { Name: "web" }),
  ];
  assert.deepEqual(statuses, ["403", "403", "403", "403", "403", "403", "200"]);
  assert.deepEqual(site.stranger.got, []);
});
