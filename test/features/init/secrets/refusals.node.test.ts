// What `secrets create` writes, and the starts with a secret that are refused.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Fleet, untilLogged } from "./fleet.ts";

test("secrets create writes four files and a .gitignore for their owner alone, and never replaces one", async (t) => {
  const fleet = await Fleet.create(t);
  const paths = readdirSync(fleet.secrets).map((name) => join(fleet.secrets, name));
  assert.deepEqual(
    [fleet.secrets, ...paths].map((path) => statSync(path).mode & 0o777),
    [0o700, 0o600, 0o600, 0o600, 0o600, 0o600],
  );
  const before = paths.map((path) => readFileSync(path, "utf8"));
  await assert.rejects(fleet.makeSecrets("secrets"), /exists, and a datacenter may depend on it/);
  assert.deepEqual(
    paths.map((path) => readFileSync(path, "utf8")),
    before,
  );
  await assert.rejects(fleet.makeSecrets("more", "-datacenter=a b"), /A datacenter's name has/);
});

test("a start that could not be safe is refused, and leaves no data", async (t) => {
  const fleet = await Fleet.create(t);
  const east = await fleet.makeSecrets("east", "-datacenter=east");
  const machine = await fleet.machine("s1");
  const file = (name: string, folder = fleet.secrets) => ({ PROCONSUL_SECRET_FILE: join(folder, name) });
  const server = file("server.env");
  const client = file("client.env");
  const word = readFileSync(server.PROCONSUL_SECRET_FILE, "utf8").trim().split("=")[1]!;
  const usual = fleet.words(machine);
  const serving = [...usual, "-server", "-bootstrap-expect=3"];
  const rows: [string[], Record<string, string>, RegExp][] = [
    [[...usual, "-server", "-bootstrap-expect=1"], server, /-bootstrap-expect=1 are refused/],
    [[...usual, "-server", "-bootstrap"], server, /-bootstrap-expect=1 are refused/],
    [[...machine.flags, "-server", "-bootstrap-expect=3"], server, /needs -retry-join/],
    [["-dev"], server, /would be unprotected/],
    [serving, client, /cannot make a server/],
    [usual, server, /add -server, or use client.env/],
    [[...serving, "-datacenter=dc1"], file("server.env", east), /is for datacenter "east"/],
    [serving, { PROCONSUL_SECRET: "" }, /PROCONSUL_SECRET: It is empty/],
    [serving, { PROCONSUL_SECRET: word.slice(0, -9) }, /incomplete/],
    [serving, { PROCONSUL_SECRET_FILE: "" }, /PROCONSUL_SECRET_FILE: It is empty/],
    [serving, { PROCONSUL_SECRET_FILE: word }, /It takes a path/],
    [serving, { PROCONSUL_SECRET_FILE: "/dev/zero" }, /is not the file of a secret/],
    [serving, file("missing.env"), /missing.env/],
    [serving, file("management.token"), /This is not a secret/],
    [serving, { ...server, PROCONSUL_INVITATION: "x" }, /are both set/],
    [usual, { PROCONSUL_INVITATION: word }, /This is a secret, and not an invitation/],
  ];
  for (const [words, env, message] of rows) {
    const { code, out, err } = await machine.run(["agent", ...words], { env });
    assert.deepEqual([code, existsSync(machine.dataDir)], [1, false], err);
    assert.match(err, message);
    assert.ok(![word.slice(0, 40), fleet.token].some((secret) => (out + err).includes(secret)), err);
  }
  const creating = await machine.run(["init", `-config-dir=${machine.configDir}`, ...machine.flags], { env: server });
  assert.match(creating.err, /init would create a datacenter with other keys/);

  mkdirSync(join(machine.dataDir, "raft"), { recursive: true });
  assert.match((await machine.run(["agent", ...serving], { env: server })).err, /has been set up before/);
  assert.deepEqual(readdirSync(machine.dataDir), ["raft"]);
});

test("a server that has data starts whatever its secret is, and without one it refuses bootstrap_expect", async (t) => {
  const fleet = await Fleet.create(t);
  const machine = await fleet.machine("s1");
  assert.equal((await machine.init()).code, 0);
  const settings = [`-config-dir=${machine.configDir}`];
  const refused = await machine.run(["agent", ...settings, "-bootstrap-expect=3"]);
  assert.match(refused.err, /could start a second Raft group/);

  const broken = join(machine.dir, "broken");
  mkdirSync(broken);
  writeFileSync(join(broken, "server.env"), "PROCONSUL_SECRET=\n");
  for (const [folder, message] of [
    [fleet.secrets, /is wrong: it is for another datacenter.* This agent uses its data/],
    [broken, /It is empty.* This agent uses its data/],
  ] as const) {
    fleet.startServer(machine, folder, settings);
    await untilLogged(machine, message);
    await machine.untilNodes(machine.token, ["s1"]);
    assert.equal((await machine.api("GET", "acl/token/self", fleet.token)).status, 403);
    assert.match((await fleet.run(machine, "doctor", machine.token)).out, /wrong or outdated secret.*: s1\./);
    await machine.stop();
  }
});
