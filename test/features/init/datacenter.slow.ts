// A secure datacenter from `init` and invitations, with real processes.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { loadPki } from "../../../src/features/ca/pki/index.ts";
import { AgentAuthority } from "../../../src/features/init/keys/agent-ca.ts";
import { formatInvitation, parseInvitation } from "../../../src/features/init/joining/invitation-text.ts";
import { firstServer, Machine } from "./machines.ts";
import { assertUnlessBusy } from "../../support/time-bounds.ts";

const DAY_MS = 24 * 3_600_000;
const run = promisify(execFile);
const curl = (...words: string[]): Promise<string> =>
  run("curl", ["-s", "--noproxy", "*", "-w", " %{http_code}", ...words]).then(
    ({ stdout }) => stdout,
    ({ code }) => `failed with ${code}`,
  );
const isVoters = (machine: Machine, token: string, count: number) => async () =>
  (await machine.api("GET", "operator/raft/configuration", token)).json?.Servers.filter(({ Voter }) => Voter).length ===
  count;

test("servers and client agents on Node, Bun and Deno join by invitation, and DNS finds a service", async (t) => {
  const s1 = await firstServer(t);
  const { token } = s1;
  const forServers = await s1.invite(token, "-server", "-uses=2");
  const forClients = await s1.invite(token, "-uses=3");
  const all = [s1];
  for (const [name, runtime] of [
    ["s2", "bun"],
    ["s3", "deno"],
    ["c1", "node"],
    ["c2", "bun"],
    ["c3", "deno"],
  ] as const) {
    const machine = await Machine.create(t, name, runtime);
    const { out } = await machine.setUp(name.startsWith("s") ? forServers : forClients);
    assert.match(out, new RegExp(`^Joined dc1 as ${name.startsWith("s") ? "server" : "client agent"} ${name}\\.`));
    all.push(machine);
  }
  const [, s2, s3, c1, c2, c3] = all;
  await c3.untilNodes(
    token,
    all.map(({ name }) => name),
  );
  await s1.until("all three servers vote", isVoters(s1, token, 3));

  await t.test("a service registered on one client agent resolves in every agent's DNS", async () => {
    assert.equal(
      (await c1.api("PUT", "agent/service/register", token, { Name: "web", Address: "10.1.2.3" })).status,
      200,
    );
    for (const machine of all)
      await machine.until("DNS has the service", async () => {
        const { stdout } = await run("dig", [
          "+short",
          "@127.0.0.1",
          "-p",
          String(machine.ports.dns),
          "web.service.consul",
        ]);
        return stdout === "10.1.2.3\n";
      });
  });

  await t.test("every agent compiles routes", async () => {
    for (const machine of all)
      assert.equal((await machine.api("GET", "discovery-chain/web", token)).status, 200, machine.name);
  });

  await t.test("no agent has logged a warning or a secret", async () => {
    const { encrypt, acl } = JSON.parse(readFileSync(join(c2.dataDir, "init-settings.json"), "utf8"));
    for (const machine of all) {
      assert.doesNotMatch(machine.log, /\[ERROR\]/, `${machine.name}:\n${machine.log}`);
      assertUnlessBusy(!machine.log.includes("[WARN]"), `${machine.name} has warned\n${machine.log}`);
      const shown =
        machine.log +
        (await machine.api("GET", "agent/self", token)).text +
        readFileSync(join(machine.configDir, "init.hcl"));
      for (const secret of [token, encrypt, acl.tokens.agent, acl.tokens.dns, "PRIVATE KEY"])
        assert.ok(!shown.includes(secret));
    }
  });

  await t.test("`doctor` reports only the missing backup and recovery file on a newly set up datacenter", async () => {
    const env = { CONSUL_HTTP_TOKEN: token };
    await s1.until("one server may fail", async () => {
      return (await s1.api("GET", "operator/autopilot/health", token)).json?.FailureTolerance === 1;
    });
    for (const machine of [s1, s2, s3, c1]) {
      const { code, out } = await machine.run(["doctor"], { env });
      // These depend on the machine that runs the test.
      const found = out.match(/(?<=^(?:WARNING|CRITICAL) )(?!disk|open-files)[\w-]+/gm);
      assert.deepEqual([code, found], [2, ["backup", "recovery-file"]], out);
    }
  });

  await t.test("secret files have mode 0600, and only servers have the CA key", () => {
    for (const { name, dataDir } of all) {
      const files = readdirSync(dataDir).filter((file) => /^(?:init|agent-|management|may)/.test(file));
      const own =
        name === "s1"
          ? ["agent-authority.pem", "management.token"]
          : [name.startsWith("s") ? "agent-authority.pem" : "agent-certificate.json"];
      assert.deepEqual(files.sort(), [...own, "init-settings.json"].sort());
      for (const file of files) assert.equal(statSync(join(dataDir, file)).mode & 0o777, 0o600, file);
    }
  });

  await t.test(
    "HTTPS needs only the CA file and a token, but agent-to-agent ports require a client certificate",
    async () => {
      const ca = ["--cacert", join(s1.configDir, "tls/agent-ca.pem")];
      for (const { ports } of all) {
        const url = `https://127.0.0.1:${ports.https}/v1/agent/self`;
        assert.match(await curl(...ca, url), / 403$/);
        assert.match(await curl(...ca, "-H", `X-Consul-Token: ${token}`, url), / 200$/);
      }
      for (const { ports } of [s1, s2, s3]) {
        assert.match(await curl("-k", "-d", "x", `https://127.0.0.1:${ports.server}/rpc/1/hello`), / 496$/);
        assert.match(await curl("-k", "-d", "x", `https://127.0.0.1:${ports["serf-lan"]}/gossip/1/lan`), / 496$/);
      }
    },
  );

  await t.test("the invitation list shows who used each invitation, but no secrets", async () => {
    const { out } = await c2.run(["invite", "list"], { env: { CONSUL_HTTP_TOKEN: token } });
    assert.match(out, /server +2 of 2 .* s2, s3\n.*client agent +3 of 3 .* c1, c2, c3\n$/);
    assert.doesNotMatch((await c2.api("GET", "operator/invitations", token)).text, /pci1_|Hash/);
    assert.equal((await c2.api("GET", "operator/invitations", "")).status, 403);
    assert.equal((await c2.api("PUT", "operator/invitation", "")).status, 403);
  });

  await t.test(
    "a three-use invitation admits exactly three of twenty machines, even if the leader is killed",
    async () => {
      const invitation = await s1.invite(token, "-uses=3");
      const racers = await Promise.all(Array.from({ length: 20 }, (_, at) => Machine.create(t, `r${at}`, "bun")));
      const leader = (await s1.api("GET", "status/leader", token)).json;
      const doomed = [s1, s2, s3].find(({ ports }) => leader.endsWith(`:${ports.server}`))!;
      const racing = racers.map((machine) => machine.init(invitation));
      await doomed.until("the first racer has asked", () =>
        racers.some(({ dataDir }) => existsSync(join(dataDir, "init-unfinished"))),
      );
      await doomed.kill();
      const results = await Promise.all(racing);
      const joined = racers.filter((_, at) => results[at].code === 0).map(({ name }) => name);
      assert.equal(joined.length, 3, results.map(({ err }) => err).join(""));
      for (const { code, err } of results)
        if (code !== 0) assert.match(err, /^The invitation is expired, used up or unknown/);
      const { json } = await c1.api("GET", "operator/invitations", token);
      assert.deepEqual(
        json
          .at(-1)
          .UsedBy.map(({ Node }) => Node)
          .sort(),
        joined.sort(),
      );
    },
  );
});

test("`init` refuses bad input without changing files or consuming the invitation", async (t) => {
  const s1 = await firstServer(t, "deno");
  const { token } = s1;
  const machine = await Machine.create(t, "c1");
  const invitation = await s1.invite(token);
  const refuses = async (ran: Promise<{ code: number | null; err: string }>, said: RegExp): Promise<void> => {
    const { code, err } = await ran;
    assert.match(err, said);
    assert.equal(code, 1);
  };

  const before = readFileSync(join(s1.dataDir, "agent-authority.pem"), "utf8");
  await refuses(s1.init(), /init\.hcl exists.*Nothing was changed/);
  assert.equal(readFileSync(join(s1.dataDir, "agent-authority.pem"), "utf8"), before);

  await refuses(machine.init(invitation.slice(0, -12)), /incomplete/);
  const changed = (fields: object): string => formatInvitation({ ...parseInvitation(invitation), ...fields });
  await refuses(machine.init(changed({ authorityHash: new Uint8Array(32) })), /was not sent: .* another CA/);
  assert.ok(!existsSync(machine.dataDir) && !existsSync(machine.configDir));
  await refuses(
    machine.init(changed({ secret: new Uint8Array(32) })),
    /^The invitation is expired, used up or unknown/,
  );
  await s1.until("the log says which it was", () => s1.log.includes("the invitation is unknown"));
  await refuses(machine.init(await s1.invite(token, "-ttl=1ms")), /^The invitation is expired, used up or unknown/);
  await refuses(machine.init(invitation, "-node=S1"), /name "S1" is taken/);
  await refuses(machine.init(await s1.invite(token, "-node=db")), /is for the node "db"/);
  machine.aheadMs = 300_000;
  await refuses(machine.init(invitation), /clock is 30\d s ahead|clock is 29\d s ahead/);
  machine.aheadMs = -2 * DAY_MS;
  await refuses(machine.init(invitation), /clock is at least \d+ s behind/);
  machine.aheadMs = 0;
  await refuses(machine.run(["agent", ...machine.flags]), /"proconsul init" has not finished/);

  // The one use is still there. An init that is killed after its last call finishes when it is repeated.
  writeFileSync(join(machine.dir, "key"), readFileSync(join(machine.dataDir, "init-unfinished")));
  assert.equal((await machine.init(invitation)).code, 0);
  const settings = readFileSync(join(machine.dataDir, "init-settings.json"), "utf8");
  writeFileSync(join(machine.dataDir, "init-unfinished"), readFileSync(join(machine.dir, "key")));
  rmSync(join(machine.configDir, "init.hcl"));
  await machine.setUp(invitation);
  assert.equal(readFileSync(join(machine.dataDir, "init-settings.json"), "utf8"), settings);
  await machine.untilNodes(token, ["c1", "s1"]);
  assert.equal((await machine.run(["validate", machine.configDir])).code, 0);

  // A first server that has lost its log waits for its group. One that has lost everything says what to do.
  await s1.kill();
  assert.ok(!existsSync(join(s1.dataDir, "may-found")));
  rmSync(s1.dataDir, { recursive: true });
  await refuses(s1.run(["agent", `-config-dir=${s1.configDir}`]), /has no init-settings\.json.*init -join/);
});

test("a container joins with PROCONSUL_INVITATION, and restarts without the variable", async (t) => {
  const s1 = await firstServer(t, "bun");
  const container = await Machine.create(t, "box", "bun");
  container.start(container.flags, { PROCONSUL_INVITATION: await s1.invite(s1.token) });
  await container.untilNodes(s1.token, ["box", "s1"]);
  await container.kill();
  container.start(container.flags);
  await container.untilNodes(s1.token, ["box", "s1"]);
});

test("a second datacenter that joins by invitation replicates tokens and can invite its own agents", async (t) => {
  const s1 = await firstServer(t);
  const { token } = s1;
  const far = await Machine.create(t, "s1", "bun");
  const client = await Machine.create(t, "c1");
  const recovery = "operator/recovery-file";
  const { Fingerprint } = (await s1.api("PUT", recovery, token)).json;
  assert.equal((await s1.api("PUT", `${recovery}/saved`, token, { Fingerprint })).status, 200);
  assert.match((await far.setUp(await s1.invite(token, "-datacenter=dc2"))).out, /^Joined dc2 as server s1\./);
  await far.untilNodes(token, ["s1"]);
  await far.until(
    "tokens are replicated",
    async () => (await far.api("GET", "acl/replication", token)).json?.ReplicatedTokenIndex > 0,
  );
  await s1.until("dc1 writes to dc2", async () => (await s1.api("PUT", "kv/a?dc=dc2", token, {})).status === 200);
  // A rebuild from that file would not find dc2.
  assert.deepEqual((await s1.api("GET", recovery, token)).json.Changed, ["the servers of other datacenters"]);
  // Now that dc2 exists, the flag selects it.
  assert.match((await client.setUp(await s1.invite(token, "-datacenter=dc2"))).out, /^Joined dc2 as client agent c1\./);
  await client.untilNodes(token, ["c1", "s1"]);
});

test("a datacenter restarts without manual steps after 400 days offline", async (t) => {
  // TLS uses the real clock, so the datacenter is set up in the past.
  const s1 = await Machine.create(t, "s1");
  const c1 = await Machine.create(t, "c1");
  const c2 = await Machine.create(t, "c2");
  s1.aheadMs = -400 * DAY_MS;
  assert.equal((await s1.init()).code, 0);
  s1.aheadMs = 0;
  s1.start();
  const { token } = s1;
  await s1.untilNodes(token, ["s1"]);
  const invitation = await s1.invite(token, "-uses=2");
  const then = {
    wall: () => Date.now() - 400 * DAY_MS,
    random: (length) => crypto.getRandomValues(new Uint8Array(length)),
  };
  const authority = await AgentAuthority.open(readFileSync(join(s1.dataDir, "agent-authority.pem"), "utf8"), then);
  for (const client of [c1, c2]) {
    const joined = await client.init(invitation);
    assert.equal(joined.code, 0, `${joined.err}\n${s1.log}`);
    const file = join(client.dataDir, "agent-certificate.json");
    const kept = JSON.parse(readFileSync(file, "utf8"));
    const old = await authority.forClient(
      { datacenter: "dc1", domain: "consul." },
      await (await loadPki()).publicKeyOf(kept.key),
      [],
    );
    writeFileSync(file, JSON.stringify({ ...kept, ...old }));
  }
  // Deleting a node's token ends its renewals.
  const [{ UsedBy }] = (await s1.api("GET", "operator/invitations", token)).json;
  assert.equal((await s1.api("DELETE", `acl/token/${UsedBy[1].Tokens[0]}`, token)).status, 200);
  await s1.kill();

  for (const client of [c1, c2]) client.start();
  await c1.until("the client agent finds no server", () => c1.log.includes("failed to renew"));
  s1.start();
  await c2.until("the renewal without a token is refused", () => c2.log.includes("ACL not found"));
  await c1.untilNodes(token, ["c1", "s1"]);
  assert.ok(
    JSON.parse(readFileSync(join(c1.dataDir, "agent-certificate.json"), "utf8")).notAfterMs > Date.now() + 29 * DAY_MS,
  );
});
