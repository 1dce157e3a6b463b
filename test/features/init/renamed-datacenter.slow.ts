// A server from `init` that restarts under another datacenter's name.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { DoctorReport } from "../../../src/doctor/build-report.ts";
import { firstServer, Machine } from "./machines.ts";

const type = (machine: Machine, token: string, line: string) =>
  machine.run(line.split(" ").slice(1), { env: { CONSUL_HTTP_TOKEN: token } });

async function findings(machine: Machine, token: string): Promise<DoctorReport["Findings"]> {
  const { out } = await type(machine, token, `proconsul doctor -format=json -data-dir=${machine.dataDir}`);
  return out === "" ? [] : (JSON.parse(out) as DoctorReport).Findings;
}

/** Returns the only critical finding. */
async function renamed(machine: Machine, token: string, ...flags: string[]): Promise<DoctorReport["Findings"][number]> {
  await machine.stop();
  machine.start([`-config-dir=${machine.configDir}`, ...flags]);
  let found: DoctorReport["Findings"] = [];
  await machine.until("doctor finds something", async () => {
    found = (await findings(machine, token)).filter(({ Severity }) => Severity === "critical");
    return found.length > 0;
  });
  assert.deepEqual(
    found.map(({ Check }) => Check),
    ["datacenter-name"],
  );
  assert.match(found[0]!.Problem, /runs in datacenter dc2, but was set up for dc1/);
  return found[0]!;
}

test("one of three servers: `doctor` names the cause, and its remedy leaves no trace of the name", async (t) => {
  const s1 = await firstServer(t);
  const s2 = await Machine.create(t, "s2");
  const s3 = await Machine.create(t, "s3");
  const { token } = s1;
  const invitation = await s1.invite(token, "-server", "-uses=2");
  await Promise.all([s2.setUp(invitation), s3.setUp(invitation)]);
  const servers = [s1, s2, s3];
  await s1.until("three servers vote", async () => {
    const { text } = await s1.api("GET", "operator/raft/configuration", token);
    return text.split('"Voter":true').length === 4;
  });
  const lists = async (machine: Machine, names: string): Promise<boolean> =>
    (await machine.api("GET", "catalog/datacenters", token)).json?.join() === names;
  const { Commands } = await renamed(s3, token, "-datacenter=dc2");
  await s1.until("dc2 is listed", () => lists(s1, "dc1,dc2"));

  await s3.stop();
  s3.start();
  await s3.untilNodes(token, ["s1", "s2", "s3"]);
  const pruned = await type(s1, token, Commands[1]!);
  assert.equal(pruned.code, 0, pruned.err);
  for (const server of servers) await server.until("dc2 is gone", () => lists(server, "dc1"));
  await s3.until("nothing is critical", async () =>
    (await findings(s3, token)).every(({ Severity }) => Severity !== "critical"),
  );
});

test("a single server: the same, by an edit of init.hcl, and on a machine from an earlier version", async (t) => {
  const s1 = await firstServer(t);
  const file = `${s1.configDir}/init.hcl`;
  const settings = `${s1.dataDir}/init-settings.json`;
  const written = readFileSync(file, "utf8");
  writeFileSync(file, written.replaceAll('"dc1"', '"dc2"'));
  await renamed(s1, s1.token);
  writeFileSync(file, written);
  writeFileSync(settings, JSON.stringify({ ...JSON.parse(readFileSync(settings, "utf8")), datacenter: undefined }));
  await renamed(s1, s1.token, "-datacenter=dc2");
  await s1.stop();
  s1.start();
  await s1.untilNodes(s1.token, ["s1"]);
  assert.deepEqual(
    (await findings(s1, s1.token)).filter(({ Severity }) => Severity === "critical"),
    [],
  );
  assert.equal((await s1.api("GET", "catalog/nodes", s1.token)).json[0].Datacenter, "dc1");
});
