// Datacenters that form from a secret, with real processes.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Machine } from "../machines.ts";
import { Fleet, hasOwnTokens, untilLogged, wipe } from "./fleet.ts";

const OPTIONS = { timeout: 600_000 };
const WAITS = /no new cluster forms until this address answers/;

const isEmpty = ({ dataDir }: Machine): boolean => !existsSync(join(dataDir, "cluster-id"));
const tokensOf = async (asked: Machine, node: string, token: string): Promise<string[]> =>
  (await asked.api("GET", "acl/tokens", token)).json
    .filter(({ Description }: { Description: string }) => Description.includes(`"${node}"`))
    .map(({ AccessorID }: { AccessorID: string }) => AccessorID);

async function secretsFindings(fleet: Fleet, at: Machine): Promise<string> {
  const { Findings } = JSON.parse((await fleet.run(at, "doctor -format=json")).out);
  return Findings.flatMap(({ Check, Problem }: Record<string, string>) => (Check === "secrets" ? Problem : [])).join();
}

test("servers on three runtimes form one closed datacenter, and show the secret to nobody", OPTIONS, async (t) => {
  const fleet = await Fleet.create(t);
  const servers = [await fleet.machine("s1"), await fleet.machine("s2", "bun"), await fleet.machine("s3", "deno")];
  const secret = readFileSync(join(fleet.secrets, "server.env"), "utf8").trim().split("=")[1]!;
  const granted: string[] = [];
  const stranger = new AbortController();
  const asking = servers.map(async (server) => {
    while (!stranger.signal.aborted)
      for (const [method, path] of [
        ["PUT", "acl/bootstrap"],
        ["PUT", "kv/stranger"],
        ["GET", "agent/self"],
      ] as const)
        if ((await server.api(method, path, "")).status === 200) granted.push(path);
  });
  t.after(() => stranger.abort());
  for (const server of servers) {
    const watch = `watches = [{ type = "nodes", args = ["sh", "-c", "env > ${server.dir}/e; mv ${server.dir}/e ${server.dir}/env"] }]`;
    server.start([...fleet.words(server), "-server", "-bootstrap-expect=3", "-log-level=debug", `-hcl=${watch}`], {
      PROCONSUL_SECRET: secret,
    });
  }
  await fleet.untilVoters(servers[0]!, servers);
  stranger.abort();
  await Promise.all(asking);
  assert.deepEqual(granted, []);
  for (const server of servers) {
    await server.until("its watch has run", () => existsSync(join(server.dir, "env")));
    await server.until("it drops the management token", () => !existsSync(join(server.dataDir, "awaits-admission")));
    const self = (await server.api("GET", "agent/self", fleet.token)).text;
    for (const shown of [server.log, self, readFileSync(join(server.dir, "env"), "utf8")])
      assert.ok(!shown.includes(secret.slice(0, 40)) && !shown.includes(fleet.token), server.name);
  }
  assert.equal(await secretsFindings(fleet, servers[0]!), "");
});

test("enough empty servers wait while one address is silent, or has other keys", OPTIONS, async (t) => {
  const fleet = await Fleet.create(t);
  const servers = [await fleet.machine("s1"), await fleet.machine("s2"), await fleet.machine("s3")];
  const fourth = await fleet.machine("s4");
  fleet.join.push(fourth.host);
  for (const server of servers) fleet.startServer(server);
  for (const server of servers) await untilLogged(server, WAITS);
  // The reply takes as long as a request waits for a leader, and forming takes less.
  const hasNoLeader = async () => assert.equal((await servers[0]!.api("PUT", "kv/a", fleet.token)).status, 500);
  await servers[0]!.until("all have met", () =>
    ["s2", "s3"].every((name) => servers[0]!.log.includes(`Join: ${name}`)),
  );
  await hasNoLeader();

  fleet.startServer(fourth, await fleet.makeSecrets("others"));
  await untilLogged(fourth, /secret is wrong or outdated/);
  await hasNoLeader();
  assert.ok(servers.every(isEmpty));

  await fourth.stop();
  fleet.startServer(fourth);
  await fleet.untilVoters(servers[0]!, [...servers, fourth]);
  assert.match(await secretsFindings(fleet, servers[0]!), /There are 4 servers, but these expect fewer/);
});

test("wiped servers join again, form no second cluster, and bring no deleted token back", OPTIONS, async (t) => {
  const fleet = await Fleet.create(t);
  const [s1, s2, s3] = await fleet.formed();
  const manages = { Policies: [{ Name: "global-management" }] };
  const token = (await s1.api("PUT", "acl/token", fleet.token, manages)).json.SecretID;
  const first = (await s1.api("GET", "acl/token/self", fleet.token)).json.AccessorID;
  assert.equal((await s1.api("DELETE", `acl/token/${first}`, token)).status, 200);
  assert.equal((await s1.api("PUT", "kv/kept", token, {})).status, 200);

  await wipe(s3);
  fleet.move(s3);
  fleet.join[2] = s3.host;
  fleet.startServer(s3);
  await fleet.untilVoters(s1, [s1, s2, s3], token);
  assert.equal((await tokensOf(s1, "s3", token)).length, 2);
  const { NodeID } = (await s3.api("GET", "agent/self", token)).json.Config;
  await s3.until("it leads", async () => {
    await s1.api("POST", `operator/raft/transfer-leader?id=${NodeID}`, token);
    return (await s3.api("GET", "status/leader", "")).json?.startsWith(`${s3.host}:`);
  });
  assert.equal((await s3.api("GET", "acl/token/self?consistent", fleet.token)).status, 403);

  // Three empty servers are enough for bootstrap_expect, but the only one with the data is down.
  await Promise.all([s1.kill(), wipe(s2), wipe(s3)]);
  const empty = [s2, s3, await fleet.machine("s4")];
  for (const server of empty) fleet.startServer(server);
  for (const server of empty) await untilLogged(server, WAITS);
  assert.equal((await s2.api("PUT", "kv/a", fleet.token)).status, 500);
  // A restarted server without a leader knows only the tokens that it was started with.
  fleet.startServer(s1, fleet.secrets, [`-hcl=acl { tokens { initial_management = "${token}" } }`]);
  await untilLogged(s2, /returned without data, and the data is still on s1/);
  await s1.until("it recovers", async () => (await fleet.run(s1, "operator raft recover", token)).code === 0);
  await fleet.untilVoters(s1, [s1, ...empty], token);
  assert.equal((await s2.api("GET", "kv/kept", token)).status, 200);
  assert.equal((await s2.api("GET", "acl/token/self", fleet.token)).status, 403);
});

test("a wiped server with a fixed node ID joins again", OPTIONS, async (t) => {
  const fleet = await Fleet.create(t);
  const s1 = await fleet.machine("s1");
  const s2 = await fleet.machine("s2");
  const s3 = await fleet.machine("s3");
  const fixed = ["-node-id=00000000-0000-4000-8000-000000000003"];
  for (const server of [s1, s2, s3]) fleet.startServer(server, fleet.secrets, server === s3 ? fixed : []);
  await fleet.untilVoters(s1, [s1, s2, s3]);
  assert.equal((await s1.api("PUT", "kv/kept", fleet.token, {})).status, 200);
  await wipe(s3);
  fleet.startServer(s3, fleet.secrets, fixed);
  await s3.until("it has the log", async () => (await s3.api("GET", "status/ready?stale", "")).status === 200);
  await fleet.untilVoters(s1, [s1, s2, s3]);
  await s1.kill();
  await s3.until(
    "its vote counts",
    async () => (await s3.api("GET", "kv/kept?consistent", fleet.token)).status === 200,
  );
});

test("a restarted survivor recovers the quorum with the management token of its secret", OPTIONS, async (t) => {
  const fleet = await Fleet.create(t);
  const [s1, s2, s3] = await fleet.formed();
  await Promise.all([s1, s2, s3].map((server) => server.kill()));
  const others = await fleet.makeSecrets("others");
  const foreign = readFileSync(join(others, "management.token"), "utf8").trim();
  const planFor = async (token: string) => (await s1.api("GET", "operator/raft/recovery", token)).text;
  fleet.startServer(s1, others);
  await s1.until("a wrong secret's token is refused", async () =>
    /cannot check this token/.test(await planFor(foreign)),
  );
  await s1.kill();
  fleet.startServer(s1);
  await s1.until("another token is refused", async () => /cannot check this token/.test(await planFor(foreign)));
  const { code, err } = await fleet.run(s1, "operator raft recover");
  assert.equal(code, 0, err);
  await s1.until("it serves", async () => (await s1.api("PUT", "kv/a", fleet.token)).status === 200);
});

test("a client agent's secret takes only free names, and those of dead client agents", OPTIONS, async (t) => {
  const fleet = await Fleet.create(t);
  const [s1, , s3] = await fleet.formed();
  const web = await fleet.machine("web");
  fleet.startClient(web);
  await s1.untilNodes(fleet.token, ["s1", "s2", "s3", "web"]);
  const before = await tokensOf(s1, "web", fleet.token);

  const twin = await fleet.machine("WEB");
  fleet.startClient(twin);
  await untilLogged(twin, /The node name "web" is in use/);
  assert.ok(await hasOwnTokens(web));

  await s3.kill();
  await s1.untilNodes(fleet.token, ["s1", "s2", "web"]);
  for (const name of ["s1", "S3"]) {
    const impostor = await fleet.machine(name);
    fleet.startClient(impostor);
    assert.equal(await impostor.exitCode(), 1);
    assert.match(impostor.log, /belongs to a server/);
  }

  await twin.kill();
  await wipe(web);
  fleet.move(web);
  fleet.startClient(web);
  await web.until("it has its name again", async () => {
    const { json } = await s1.api("GET", "catalog/node/web", fleet.token);
    return json?.Node.Address === web.host;
  });
  await s1.untilNodes(fleet.token, ["s1", "s2", "web"]);
  const after = await tokensOf(s1, "web", fleet.token);
  assert.deepEqual([after.length, after.filter((id) => before.includes(id))], [2, []]);
});

for (const command of ["lock-out stolen", "authority replace"])
  test(`${command} outdates both secrets, which only empty agents need`, OPTIONS, async (t) => {
    const fleet = await Fleet.create(t);
    const [s1, s2, s3] = await fleet.formed();
    const stolen = await fleet.machine("stolen");
    const asleep = await fleet.machine("asleep");
    for (const client of [stolen, asleep]) fleet.startClient(client);
    await s1.untilNodes(fleet.token, ["s1", "s2", "s3", "stolen", "asleep"]);
    await Promise.all([stolen.kill(), asleep.kill()]);
    await s1.untilNodes(fleet.token, ["s1", "s2", "s3"]);
    const rotated = await fleet.run(s1, command);
    assert.match(rotated.out, /secrets are now outdated/, rotated.err);
    assert.match(await secretsFindings(fleet, s1), /outdated secret.*: s\d, s\d, s\d\.$/);

    await s2.stop();
    fleet.startServer(s2);
    await untilLogged(s2, /is outdated by a lock-out or a rotation. This agent uses its data/);
    await s2.until("it serves", async () => (await s2.api("PUT", "kv/a", fleet.token)).status === 200);

    const late = await fleet.machine("late");
    fleet.startClient(late);
    assert.equal(await late.exitCode(), 1);
    assert.match(late.log, /The secret is wrong or outdated/);
    await wipe(s3);
    fleet.startServer(s3);
    await untilLogged(s3, /secret is wrong or outdated/);
    assert.ok(isEmpty(s3));

    assert.equal((await fleet.run(s1, `secrets save ${fleet.secrets}`)).code, 0);
    await s3.stop();
    fleet.startServer(s3);
    fleet.startClient(late);
    await fleet.untilVoters(s1, [s1, s2, s3]);
    await s1.untilNodes(fleet.token, ["s1", "s2", "s3", "late"]);
    assert.match(await secretsFindings(fleet, s1), /: s[12], s[12]\.$/);

    // Only the new server is left to tell the agent that was off about the rotation.
    await s3.until("it has the roster", () =>
      readFileSync(join(s3.dataDir, "rotation.json"), "utf8").includes("asleep"),
    );
    fleet.startClient(asleep);
    await s1.untilNodes(fleet.token, ["s1", "s2", "s3", "late", "asleep"]);
    assert.doesNotMatch(asleep.log, /secret in PROCONSUL_SECRET is/);

    const others = await fleet.makeSecrets("others");
    assert.match((await fleet.run(s1, `secrets save ${others}`)).err, /has the secrets of another datacenter/);
    for (const rights of [{ Policies: [{ Name: "global-management" }], ExpirationTTL: "1h" }, {}]) {
      const { SecretID } = (await s1.api("PUT", "acl/token", fleet.token, rights)).json;
      assert.match((await fleet.run(s1, "secrets save new", SecretID)).err, /global-management and no expiry/);
    }
  });

test("invitations, a second datacenter and a rebuild work in a datacenter from a secret", OPTIONS, async (t) => {
  const fleet = await Fleet.create(t);
  const [s1, s2, s3] = await fleet.formed();
  const far = await fleet.machine("far");
  await far.setUp(await s1.invite(fleet.token, "-datacenter=dc2"));
  await s1.until("dc2 answers", async () => (await s1.api("PUT", "kv/a?dc=dc2", fleet.token)).status === 200);
  const invitation = await s1.invite(fleet.token, "-ttl=8760h");
  await far.kill();

  assert.equal((await s1.api("PUT", "kv/kept", fleet.token, {})).status, 200);
  for (const line of ["recovery-file save dc1.recovery", "snapshot save dc1.snap"])
    assert.equal((await fleet.run(s1, line)).code, 0);

  // Every server moves, so the invitation's addresses lead nowhere.
  await Promise.all([s1, s2, s3].map((server) => server.kill()));
  for (const server of [s1, s2, s3]) fleet.move(server);
  fleet.join = [s1, s2, s3].map(({ host }) => host);
  for (const server of [s1, s2, s3]) fleet.startServer(server);
  await fleet.untilVoters(s1, [s1, s2, s3]);
  const guest = await fleet.machine("guest");
  assert.match((await guest.init(invitation)).err, /If the servers have moved, name them with -retry-join/);
  const joined = await guest.init(invitation, `-retry-join=${s2.host}`);
  assert.equal(joined.code, 0, joined.err);

  await Promise.all([s1, s2, s3].map(wipe));
  const files = [`-rebuild=${s1.dir}/dc1.recovery`, `-snapshot=${s1.dir}/dc1.snap`, `-config-dir=${s1.dataDir}/init`];
  const rebuilt = await s1.run(["init", ...files, ...s1.flags]);
  assert.equal(rebuilt.code, 0, rebuilt.err);
  for (const server of [s1, s2, s3]) fleet.startServer(server);
  await fleet.untilVoters(s1, [s1, s2, s3]);
  assert.equal((await s3.api("GET", "kv/kept", fleet.token)).status, 200);
});
