// The paths of docs/growing.md, with real agents.
// Runner: every change
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { runtimeCommand } from "../../support/process.ts";
import { root } from "../../support/suites.ts";
import { releasedTool } from "../../system/upgrades/released.ts";
import { Machine } from "./machines.ts";

const NO_GRPC = ["-grpc-port=-1", "-grpc-tls-port=-1"];
/** What lets machines share this host. */
const portsOf = ({ flags }: Machine): string[] => [...flags.filter((flag) => flag.includes("-port=")), ...NO_GRPC];

/** Gives an open agent its data. Returns the check that a secured server has all of it. */
async function fill(first: Machine) {
  const put = async (path: string, body?: object) => {
    const { status, text, json } = await first.api("PUT", path, "a token that means nothing", body);
    assert.equal(status, 200, text);
    return json;
  };
  for (const colour of ["red", "green"]) await put("kv/colour", [colour]);
  await put("agent/service/register", { Name: "web", Check: { TTL: "1h" } });
  await put("agent/check/pass/service:web");
  const { ID: session } = await put("session/create");
  await put(`kv/locks/job?acquire=${session}`);
  const [{ CreateIndex }] = (await first.api("GET", "kv/colour", "")).json;
  await first.until(
    "the service is in the catalog",
    async () => (await first.api("GET", "health/service/web?passing", "")).json?.length,
  );
  return async (server: Machine, appToken = first.token): Promise<void> => {
    const read = async (path: string) => (await server.api("GET", path, first.token)).json;
    assert.equal((await server.api("GET", "kv/colour", "")).status, 403);
    assert.deepEqual(
      [await read("kv/colour?raw"), await read(`kv/colour?raw&at=${CreateIndex}`)],
      [["green"], ["red"]],
    );
    assert.equal((await read("kv/locks/job"))[0].Session, session);
    assert.equal((await read("health/service/web?passing")).length, 1);
    assert.equal((await first.api("PUT", `session/renew/${session}`, appToken)).status, 200);
    assert.equal((await first.api("PUT", "agent/check/fail/service:web", appToken)).status, 200);
    await first.until(
      "the failure reaches the catalog",
      async () => (await read("health/checks/web"))[0].Status === "critical",
    );
  };
}

const untilVoters = (server: Machine, token: string, count: number): Promise<void> =>
  server.until(`there are ${count} voters`, async () => {
    const { json } = await server.api("GET", "operator/raft/configuration", token);
    return json?.Servers.length === count && json.Servers.every(({ Voter }) => Voter);
  });

test("the manual leads from bun run agent to three secured servers in ten commands", async (t) => {
  const page = readFileSync(`${root}/docs/growing.md`, "utf8");
  const blocks = Array.from(page.matchAll(/```sh\n(.*?)\n```/gs), ([, block]) => block!.split("\n"));
  const [s1, s2, s3] = await Promise.all(["s1", "s2", "s3"].map((name) => Machine.create(t, name, "bun")));
  const ofOthers = blocks.pop()!;
  const [start, ...ofFirst] = blocks.flat();
  assert.ok(1 + ofFirst.length + 2 * ofOthers.length <= 10);

  const [program, run, script, ...flags] = start!.replace("./data", s1.dataDir).split(" ");
  assert.deepEqual([program, script], ["bun", "agent"]);
  s1.command = [runtimeCommand("bun")[0]!, run!, `--cwd=${root}`];
  s1.start([...flags, "-node=s1", ...portsOf(s1)]);
  await s1.untilNodes("", ["s1"]);
  const hasAll = await fill(s1);
  const { ActiveRootID } = (await s1.api("GET", "connect/ca/roots", "")).json;
  await s1.stop();
  s1.command = null;

  const env: Record<string, string> = {};
  const said: Record<string, string> = {};
  for (const [at, machine] of [s1, s2, s3].entries())
    for (const line of at === 0 ? ofFirst : ofOthers) {
      const [first, command, ...rest] = line.split(" ") as [string, string];
      if (first === "export") Object.assign(env, Object.fromEntries([command.split("=")]));
      else if (command === "agent") {
        machine.start(rest);
        await machine.untilNodes(s1.token, ["s1", "s2", "s3"].slice(0, at + 1));
      } else {
        const place = [`-bind=127.0.0.${at + 2}`, ...portsOf(machine), ...(at > 0 ? [`-node=${machine.name}`] : [])];
        const words = [command, ...rest, ...(command === "init" ? place : [])];
        const { code, out, err } = await machine.run(words, at === 0 ? { env } : { input: said.invite });
        assert.equal(code, 0, `${line}: ${err}`);
        said[command] ??= out;
      }
    }
  assert.match(said.init!, /now needs a token.*: web\..*create-app/s);
  await untilVoters(s1, s1.token, 3);
  assert.equal((await s3.api("GET", "status/leader", "")).json.includes("127.0.0.1:"), false);
  await hasAll(s3, /SecretID: +(\S+)/.exec(said.acl!)?.[1] ?? said.acl!.trim());
  await s1.kill();
  await s2.until("another server signs", async () => (await s2.api("GET", "agent/connect/ca/leaf/web", s1.token)).json);
  assert.equal((await s2.api("GET", "connect/ca/roots", s1.token)).json.ActiveRootID, ActiveRootID);
});

for (const [runtime, isOld] of [
  ["node", true],
  ["deno", false],
] as const)
  test(`a killed server${isOld ? " of 0.8.0" : ""} is adopted on ${runtime}`, async (t) => {
    const s1 = await Machine.create(t, "s1", runtime);
    const service = 'service { name = "db" }';
    const role = isOld ? ["-server", "-bootstrap-expect=1", `-encrypt=${btoa("sixteen byte key")}`] : ["-dev"];
    if (isOld) s1.command = [...runtimeCommand(runtime), releasedTool()];
    s1.start([...role, "-datacenter=shop", `-hcl=${service}`, ...s1.flags, ...NO_GRPC]);
    await s1.untilNodes("", ["s1"]);
    const hasAll = await fill(s1);
    s1.command = null;
    assert.match((await s1.init(undefined, "-adopt")).err, /is in use.*Stop that agent first/);
    await s1.kill();
    assert.match((await s1.init()).err, /Nothing was changed.*init -adopt/);
    const { out, err } = await s1.init(undefined, "-adopt", ...NO_GRPC);
    assert.match(out + err, /Adopted s1 as the first server of shop.*only if their files are in .*: db\./s);
    s1.start(["-dev", ...s1.flags, ...NO_GRPC]);
    await s1.until("-dev is refused", () => /would be unprotected.*in place of -dev/.test(s1.log));
    assert.equal(await s1.exitCode(), 1);

    writeFileSync(`${s1.configDir}/db.hcl`, service.replace("}", ", port = 5432 }"));
    s1.start();
    await s1.until(
      "the file's service is synced",
      async () => (await s1.api("GET", "catalog/service/db", s1.token)).json?.[0]?.ServicePort,
    );
    await hasAll(s1);
    assert.doesNotMatch(s1.log, /keyring|ACL not found|blocked by ACLs/);
    await s1.stop();
    assert.match((await s1.init(undefined, "-adopt")).err, /nothing was changed.*already/);
  });

test("an open cluster shrinks to one server, is adopted, and invites the others", async (t) => {
  const names = ["s1", "s2", "s3", "c1"];
  const [s1, s2, s3, c1] = await Promise.all(names.map((name) => Machine.create(t, name)));
  const open = (machine: Machine): void => {
    const role = machine === c1 ? [] : ["-server", "-bootstrap-expect=3"];
    const join = [`-retry-join=127.0.0.1:${s1.ports["serf-lan"]}`, "-retry-interval=1s"];
    machine.start([...role, ...join, ...machine.flags, ...NO_GRPC]);
  };
  for (const machine of [s1, s2, s3, c1]) open(machine);
  await s1.untilNodes("", names);
  await s3.stop();
  assert.match((await s3.init(undefined, "-adopt")).err, /has other servers.*proconsul leave/);
  open(s3);
  await s3.untilNodes("", names);
  for (const [at, server] of [s3, s2].entries()) {
    assert.equal((await server.run(["leave"])).code, 0);
    await server.exitCode();
    await untilVoters(s1, "", 2 - at);
  }
  const hasAll = await fill(s1);
  await Promise.all([c1.kill(), s1.stop()]);
  for (const machine of [s2, c1]) assert.match((await machine.init(undefined, "-adopt")).err, /Cannot adopt/);
  assert.match((await s1.init(undefined, "-adopt", ...NO_GRPC)).out, /cut off until they join by invitation: .*c1/);
  s1.start();
  await untilVoters(s1, s1.token, 1);
  for (const machine of [s2, s3, c1]) {
    const invitation = await s1.invite(s1.token, ...(machine === c1 ? [] : ["-server"]));
    if (machine === s2) assert.match((await machine.init(invitation)).err, /move the old one aside/);
    rmSync(machine.dataDir, { recursive: true });
    await machine.setUp(invitation);
  }
  await c1.untilNodes(s1.token, names);
  await untilVoters(s1, s1.token, 3);
  await hasAll(c1);
});
