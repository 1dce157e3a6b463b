// The life of a datacenter from each example file, with the file's own commands, variables, user and probes.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { whyNoNetwork } from "../clusters/network.ts";
import { root } from "../docs/files.ts";
import { CLIENT, Deployment } from "./deployment.ts";
import { COMPOSE, KUBERNETES } from "./examples.ts";

const OPTIONS = { skip: whyNoNetwork() ?? false, timeout: 1_800_000 };
const THREE = [0, 1, 2];
const FIVE = [0, 1, 2, 3, 4];
const DATA = "/var/lib/proconsul";
const APP_TOKEN = "5f1d3c52-8a47-4b0e-9c36-7d2e1a90b4f8";

/** Waits until exactly these servers vote, at their present addresses. */
async function voters(site: Deployment, places: readonly number[]): Promise<void> {
  const wanted = String(places.map((place) => `${site.at(place).address}:8300`).toSorted());
  await eventually(
    () => `the voters ${wanted}\n${site.logs}`,
    async () => {
      const peers = await site.at(0).exec("curl -fsS http://127.0.0.1:8500/v1/status/peers");
      return String((JSON.parse(peers ?? "[]") as string[]).toSorted()) === wanted;
    },
  );
}

async function hasTheData(site: Deployment, places: readonly number[]): Promise<void> {
  for (const place of places)
    assert.equal(await site.at(place).untilWorks("proconsul kv get -stale colour", site.asManager), "red");
}

/** Waits until the catalog has the client agent at its present address, for which its own token must work. */
async function clientIsRegistered(site: Deployment): Promise<void> {
  const client = site.at(CLIENT);
  await client.untilWorks("proconsul services register -name=web", site.asManager);
  const script = `proconsul catalog nodes -service=web | grep -wF ${client.address}`;
  await client.untilWorks(["sh", "-c", script], site.asManager);
}

const STEPS: Record<string, (site: Deployment) => Promise<void>> = {
  async "forms from nothing"(site) {
    await site.createSecrets();
    site.start(CLIENT, 2);
    assert.equal(await site.live(2), false);
    site.start(0, 1);
    await site.ready(...THREE, CLIENT);
    await voters(site, THREE);
    assert.deepEqual(new Set([...THREE, CLIENT].map((place) => site.at(place).user)), new Set(["8500:8500"]));
    await site.manage("kv", "put", "colour", "red");
    await site.manage("acl", "policy", "create", "-name=app", '-rules=key_prefix "app/" { policy = "write" }');
    await site.manage("acl", "token", "create", "-policy-name=app", `-secret=${APP_TOKEN}`);
    site.startApp(APP_TOKEN);
    await site.unnoticed(() => clientIsRegistered(site));
  },

  async "restarts all at new addresses"(site) {
    await site.stop("SIGKILL", ...THREE, CLIENT);
    site.start(...THREE, CLIENT);
    await site.ready(...THREE, CLIENT);
    await voters(site, THREE);
    await hasTheData(site, [...THREE, CLIENT]);
    await clientIsRegistered(site);
  },

  "takes back a server and a client agent that were wiped": (site) =>
    site.unnoticed(async () => {
      await site.stop("SIGKILL", 1, CLIENT);
      site.wipe(1, CLIENT);
      site.start(1, CLIENT);
      await site.ready(1, CLIENT);
      await voters(site, THREE);
      await hasTheData(site, [1, CLIENT]);
      await clientIsRegistered(site);
    }),

  "rolls an upgrade": (site) => site.unnoticed(() => site.roll(2, 1, 0, CLIENT)),

  "grows to five": (site) =>
    site.unnoticed(async () => {
      site.scale(5);
      site.start(3, 4);
      await site.ready(3, 4);
      await site.roll(2, 1, 0);
      await voters(site, FIVE);
      await hasTheData(site, [3, 4]);
    }),

  async "rotates the keys, and restarts with the old secret"(site) {
    await site.unnoticed(async () => {
      await site.manage("authority", "replace");
      await site.roll(0, CLIENT);
    });
    await site.stop("SIGTERM", ...FIVE, CLIENT);
    site.start(...FIVE, CLIENT);
    await site.ready(...FIVE, CLIENT);
    await voters(site, FIVE);
    await hasTheData(site, [...FIVE, CLIENT]);
  },

  "tells an empty server that its secret is outdated, and takes it with the current one": (site) =>
    site.unnoticed(async () => {
      await site.stop("SIGKILL", 4);
      site.wipe(4);
      site.start(4);
      await eventually(
        () => `the message\n${site.logs}`,
        () => /outdated/.test(site.at(4).log),
      );
      await site.manage("secrets", "save", `${DATA}/saved`);
      site.secrets = site.takeOut("saved");
      await site.roll(4);
      await voters(site, FIVE);
      await hasTheData(site, [4]);
    }),

  async "forms an empty datacenter after every server's disk is lost, and takes a snapshot"(site) {
    await site.manage("snapshot", "save", `${DATA}/last.snap`);
    const snapshot = site.takeOut("last.snap");
    await site.stop("SIGKILL", ...FIVE);
    site.wipe(...FIVE);
    site.start(...FIVE);
    await site.ready(...FIVE);
    assert.equal(await site.manage("kv", "get", "-keys"), "");
    site.putIn(snapshot, "last.snap");
    await site.manage("snapshot", "restore", `${DATA}/last.snap`);
    await site.unnoticed(async () => {
      await voters(site, FIVE);
      await hasTheData(site, FIVE);
      await site.roll(CLIENT);
      await clientIsRegistered(site);
    });
  },
};

for (const example of [COMPOSE, KUBERNETES])
  test(`a datacenter from ${example.name} serves its app, and never a stranger`, OPTIONS, async (t) => {
    const site = new Deployment(t, example);
    for (const [name, step] of Object.entries(STEPS)) {
      const { refused } = site.stranger;
      let isDone = false;
      await t.test(name, async () => {
        await step(site);
        assert.deepEqual(site.stranger.got, []);
        assert.ok(site.stranger.refused > refused, "the stranger reached no agent");
        isDone = true;
      });
      // Each step needs the ones before it.
      if (!isDone) return;
    }
  });

test("git ignores the secrets that the examples ask for", () => {
  for (const folder of ["compose", "kubernetes"])
    assert.equal(spawnSync("git", ["check-ignore", `examples/${folder}/secrets/server.env`], { cwd: root }).status, 0);
});
