// Upgrades all that 0.8.0 can link, one process at a time and under writes: a secured datacenter of two servers, with
// a witness, a read replica and two client agents, a second datacenter, and an invited Worker. Then all go back.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { FORMAT_VERSIONS } from "../../../src/version.ts";
import { follows } from "../../features/invited-worker/linked.ts";
import type { Machine } from "../../features/init/machines.ts";
import { pace } from "../../support/eventually.ts";
import { clusterIdAt } from "../clusters/mixed-agents.ts";
import { type Estate, type Making, type Side, startEstate } from "./released-estate.ts";

type Member = "s1" | "s2" | "replica" | "witness";

const PAUSE_MS = 100;

/** @param order s1 comes before s2. A hold ends with the upgrade of the last server. */
export async function upgradeWholeDatacenter(t: TestContext, making: Making, order: Member[]): Promise<void> {
  const estate = await startEstate(t, making);
  const format = making.isHeld ? 5 : 6;
  const { s1, s2, replica, c1, c2, b1, witness, edge, ask, token } = estate;
  const servers = [s1, s2, replica];
  const formatAt = async (side: Side): Promise<number> =>
    Number((await ask(side, "GET agent/self")).Stats.consul.level);
  const untilNewest = (side: Side) =>
    side.until("the newest format", async () => (await formatAt(side)) === FORMAT_VERSIONS.max);
  await ask(s1, "GET connect/ca/roots");
  const identity = await identityOf(estate);
  for (const server of servers) await server.until(`format ${format}`, async () => (await formatAt(server)) >= format);
  assert.equal(await formatAt(s1), format);

  const writers = new Writers(t, estate);
  const released = s1.command;
  const upgrade = async (machine: Machine, command: string[] | null = null): Promise<void> => {
    await machine.stop();
    assertCalm(machine);
    machine.command = command;
    machine.start();
    await writers.more();
  };
  await writers.more();
  await upgrade(c1);
  for (const [at, member] of order.entries()) {
    if (member === "witness") await witness.upgrade();
    else await upgrade(estate[member]);
    await estate.untilWhole();
    if (s1.command !== null) continue;
    // 0.8.0 has led while s1 was down. Now it must follow.
    await letLead(estate, s1);
    const holders = order.slice(at + 1).filter((each) => making.isHeld && each !== "witness");
    if (holders.length === 0) continue;
    await untilDoctorNames(estate, holders);
    await writers.more();
    for (const server of servers) assert.equal(await formatAt(server), 5, `${server.name}, before ${holders.join()}`);
  }
  for (const server of servers) await untilNewest(server);
  await untilDoctorNames(estate, []);
  // c2, dc2 and the Worker still run 0.8.0.
  await writers.more();
  assert.deepEqual(await identityOf(estate), identity);

  await upgrade(c2);
  await upgrade(b1);
  await untilNewest(b1);
  if (edge !== null) {
    await edge.upgrade();
    await untilNewest(edge);
    for (const follower of [edge, b1]) await follows(follower, s1, token);
  }

  // The witness votes in the new format, and the ID no longer depends on its file.
  await Promise.all([s1.kill(), s2.kill(), replica.kill()]);
  for (const server of servers) {
    assertCalm(server);
    rmSync(join(server.dataDir, "cluster-id"), { force: true });
  }
  for (const server of [s2, replica]) server.start();
  await writers.more();
  s1.start();
  await estate.untilWhole();

  for (const machine of [c1, s1, b1]) await upgrade(machine, released);
  await witness.downgrade();
  await edge?.downgrade();
  for (const machine of [replica, s2, c2]) {
    await estate.untilWhole();
    await upgrade(machine, released);
  }
  await estate.untilWhole();
  await writers.stopAndCheck();
  assert.deepEqual(await identityOf(estate), identity);
  const { ServiceURI } = await ask(c1, "GET agent/connect/ca/leaf/web");
  assert.equal(new URL(ServiceURI).host, identity.trustDomains[0]);
  for (const machine of [...servers, c1, c2, b1]) assertCalm(machine);
}

function assertCalm({ name, log }: Machine): void {
  assert.doesNotMatch(
    log,
    /this is a bug|newer version|lost its data|another cluster|cluster is gone/,
    `${name}: ${log}`,
  );
}

/** What must never change: the cluster ID at each agent, and the trust domain of each datacenter. */
async function identityOf({ s1, s2, replica, c1, c2, b1, edge, ask, token }: Estate) {
  const bases = [s1, s2, replica, c1, c2, b1].map(({ host, ports }) => `http://${host}:${ports.http}`);
  const ids: string[] = [];
  for (const base of edge === null ? bases : [...bases, edge.address])
    await s1.until(`${base} shows a cluster ID`, async () => {
      const id = await clusterIdAt({ base }, token);
      return id !== null && ids.push(id);
    });
  assert.equal(new Set(ids.slice(0, 5)).size, 1, "dc1 has one ID");
  const trustDomains: string[] = [];
  for (const server of [s1, b1]) {
    const { Targets } = (await ask(server, "GET discovery-chain/web")).Chain;
    trustDomains.push(/[\da-f-]{36}\.consul$/.exec(Object.values<{ SNI: string }>(Targets)[0].SNI)![0]);
  }
  return { ids, trustDomains };
}

function letLead({ ask, token }: Estate, server: Machine): Promise<void> {
  return server.until(`${server.name} leads`, async () => {
    const { Servers } = await ask(server, "GET operator/raft/configuration");
    const { ID, Leader } = Servers.find(({ Node }) => Node === server.name);
    if (!Leader) await server.api("POST", `operator/raft/transfer-leader?id=${ID}`, token);
    return Leader;
  });
}

async function untilDoctorNames({ s1, token }: Estate, holders: readonly Member[]): Promise<void> {
  let out = "";
  const named = async (): Promise<string> => {
    ({ out } = await s1.run(["doctor", "-format=json"], { env: { CONSUL_HTTP_TOKEN: token } }));
    const problems: string[] = JSON.parse(out).Findings.map(({ Problem }) => Problem);
    const text = problems.filter((problem) => /format version/.test(problem)).join();
    return [...new Set(text.match(/\b(?:s1|s2|replica|witness)\b/g))].toSorted().join();
  };
  await s1
    .until(
      `doctor says that [${holders.join()}] hold the format`,
      async () => (await named()) === holders.toSorted().join(),
    )
    .catch((error: Error) => assert.fail(`${out}\n${error.message}`));
}

/** Each writes numbered keys at one agent, for one datacenter, and records those that were acknowledged. */
class Writers {
  readonly #estate: Estate;
  readonly #all: { name: string; dc: string; keys: string[] }[] = [];
  readonly #over = new AbortController();
  readonly #ended: Promise<void>[];

  constructor(t: TestContext, estate: Estate) {
    const { c1, c2, replica, b1, edge, token } = (this.#estate = estate);
    const routes: [string, Side | null, string][] = [
      ["c1", c1, "dc1"],
      ["c2", c2, "dc1"],
      ["replica", replica, "dc1"],
      ["b1", b1, "dc1"],
      ["c2", c2, "dc2"],
      ["edge", edge, "dc1"],
      ["c1", edge && c1, "edge"],
    ];
    t.after(() => this.#over.abort());
    this.#ended = routes.map(async ([name, side, dc]) => {
      if (side === null) return;
      const keys: string[] = [];
      this.#all.push({ name, dc, keys });
      for (let at = 0; !this.#over.signal.aborted; at++, await pace(PAUSE_MS)) {
        const key = `upgrade/${name}/${at}`;
        const reply = await side.api("PUT", `kv/${key}?dc=${dc}`, token, {}).catch(() => null);
        if (reply?.json === true) keys.push(key);
      }
    });
  }

  /** Waits until each has had more writes acknowledged. */
  async more(): Promise<void> {
    const before = this.#all.map(({ keys }) => keys.length);
    for (const [at, { name, dc, keys }] of this.#all.entries())
      await this.#estate[name].until(`${name} takes more writes for ${dc}`, () => keys.length > before[at] + 5);
  }

  async stopAndCheck(): Promise<void> {
    this.#over.abort();
    await Promise.all(this.#ended);
    const { s1, s2, replica, b1, edge, ask } = this.#estate;
    const stores = { dc1: [s1, s2, replica], dc2: [b1], edge: [edge] };
    for (const { name, dc, keys } of this.#all)
      for (const side of stores[dc]) {
        const listed = async (mode: string) => new Set(await ask(side, `GET kv/upgrade/${name}/?keys&${mode}`));
        const there = await listed("consistent");
        assert.deepEqual(
          keys.filter((key) => !there.has(key)),
          [],
          `${dc} has lost writes of ${name}`,
        );
        await side.until("its own store has them too", async () => (await listed("stale")).isSupersetOf(there));
      }
  }
}
