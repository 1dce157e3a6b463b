// Two datacenters from `init`, with three servers and a client agent each, and a Worker, whichever servers lead.
// Runner: 1 core
import { runtimeCommand } from "../../support/process.ts";
import { startEdge } from "../invited-worker/edge.ts";
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { FORMAT_VERSIONS } from "../../../src/version.ts";
import { pace } from "../../support/eventually.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { releasedTool } from "../../system/upgrades/released.ts";
import { Machine } from "./machines.ts";

type Side = Pick<Machine, "api" | "until">;

const SETTINGS = { ports: { grpc_tls: -1 }, autopilot: { server_stabilization_time: "1s" } };
const WRITE_PAUSE_MS = 100;

// Each running agent has one.
process.setMaxListeners(50);

/** Waits until the machine's DNS gives this address. */
function resolves(machine: Machine, name: string, address: string): Promise<void> {
  const resolver = new Resolver();
  resolver.setServers([`${machine.host}:${machine.ports.dns}`]);
  return machine.until(name, async () => String(await resolver.resolve4(name).catch(() => "")) === address);
}

/** In each list, the client agent is last. @param command another version of the tool */
async function startPair(t: TestContext, command: string[] | null) {
  const hook = await WebhookReceiver.start(t);
  const alerts = { after: "0s", clear_after: "0s", receivers: [hook.settings({})] };
  const add = async (name: string, invitation?: string): Promise<Machine> => {
    const machine = await Machine.create(t, name);
    machine.command = command;
    const { code, err } = await machine.init(invitation);
    assert.equal(code, 0, err);
    writeFileSync(join(machine.configDir, "more.json"), JSON.stringify({ ...SETTINGS, alerts }));
    machine.start();
    return machine;
  };
  const a1 = await add("a1");
  const admin = { token: a1.token };
  /** Repeats a request until it succeeds. */
  const ask = async (machine: Side, line: string, body?: object) => {
    const [method, path] = line.split(" ") as [string, string];
    let reply!: Awaited<ReturnType<Machine["api"]>>;
    await machine.until(line, async () => (reply = await machine.api(method, path, admin.token, body)).status === 200);
    return reply.json;
  };
  const whole = (machine: Machine) =>
    machine.until(
      "three healthy voters",
      async () => (await ask(machine, "GET operator/autopilot/health")).FailureTolerance === 1,
    );
  const grow = async (first: Machine): Promise<Machine[]> => {
    await first.untilNodes(admin.token, [first.name]);
    const forServers = await first.invite(admin.token, "-server", "-uses=2");
    const invitations = [forServers, forServers, await first.invite(admin.token)];
    const all = [first, ...(await Promise.all(invitations.map((each, at) => add(`${first.name[0]}${at + 2}`, each))))];
    await first.untilNodes(
      admin.token,
      all.map(({ name }) => name),
    );
    await whole(first);
    return all;
  };
  const dc1 = await grow(a1);
  const dc2 = await grow(await add("b1", await a1.invite(admin.token, "-server", "-datacenter=dc2")));
  return {
    admin,
    hook,
    dc1,
    dc2,
    ask,
    whole,
    formatVersionOf: async (server: Machine) => Number((await ask(server, "GET agent/self")).Stats.consul.level),
    letLead: (server: Machine) =>
      server.until(`${server.name} leads`, async () => {
        const { Servers } = await ask(server, "GET operator/raft/configuration");
        const { ID, Leader } = Servers.find(({ Node }) => Node === server.name);
        if (!Leader) await server.api("POST", `operator/raft/transfer-leader?id=${ID}`, admin.token);
        return Leader;
      }),
    /** A token is created and deleted at one agent, and the other follows. So does a config entry. */
    async replicates(from: Machine, to: Side): Promise<void> {
      const { AccessorID, SecretID } = await ask(from, "PUT acl/token", {});
      const gives = (status: number) => async () => (await to.api("GET", "acl/token/self", SecretID)).status === status;
      await to.until("the token arrives", gives(200));
      await ask(from, `DELETE acl/token/${AccessorID}`);
      await to.until("the token ends", gives(403));
      await ask(from, "PUT config", { Kind: "service-defaults", Name: AccessorID });
      await ask(to, `GET config/service-defaults/${AccessorID}`);
    },
  };
}

async function upgradeUnderWrites({ admin, dc1, dc2, ask, whole }: Awaited<ReturnType<typeof startPair>>) {
  for (const machines of [dc2, dc1]) {
    const client = machines[3]!;
    const acknowledged: string[] = [];
    const over = new AbortController();
    const writing = (async () => {
      for (let at = 0; !over.signal.aborted; at++, await pace(WRITE_PAUSE_MS)) {
        const reply = await client.api("PUT", `kv/w/${at}`, admin.token, {}).catch(() => null);
        if (reply?.status === 200) acknowledged.push(`w/${at}`);
      }
    })();
    try {
      for (const machine of machines) {
        await machine.stop();
        machine.command = null;
        machine.start();
        await whole(machine);
        const { length } = acknowledged;
        await client.until("more writes", () => acknowledged.length > length + 3);
      }
    } finally {
      over.abort();
      await writing;
    }
    const keys = new Set(await ask(client, "GET kv/w/?keys"));
    assert.deepEqual(
      acknowledged.filter((key) => !keys.has(key)),
      [],
    );
  }
}

for (const isUpgraded of [false, true])
  test(`two secured datacenters${isUpgraded ? " that 0.8.0 made" : ""}`, async (t) => {
    const pair = await startPair(t, isUpgraded ? [...runtimeCommand("node"), releasedTool()] : null);
    const { admin, ask, letLead, formatVersionOf, replicates } = pair;
    const [a1, a2, a3, a4] = pair.dc1 as [Machine, Machine, Machine, Machine];
    const [b1, b2, b3, b4] = pair.dc2 as [Machine, Machine, Machine, Machine];
    const cli = (machine: Machine, line: string) =>
      machine.run(line.split(" "), { env: { CONSUL_HTTP_TOKEN: admin.token } });
    if (isUpgraded) await upgradeUnderWrites(pair);
    for (const server of [a1, b1])
      await server.until(
        "it has the newest format",
        async () => (await formatVersionOf(server)) === FORMAT_VERSIONS.max,
      );

    await t.test("every server replicates, also after all descriptions were edited", async () => {
      for (const server of [a1, b1])
        for (const token of await ask(server, "GET acl/tokens"))
          await ask(server, `PUT acl/token/${token.AccessorID}`, { ...token, Description: "mine" });
      for (const leader of [b3, a2, b2]) {
        await letLead(leader);
        await replicates(a4, b4);
      }
    });

    await t.test("DNS and a query that fails over reach the other datacenter", async () => {
      await ask(b4, "PUT agent/service/register", { Name: "db", Address: "10.2.0.1" });
      await ask(a4, "POST query", { Name: "db", Service: { Service: "db", Failover: { Datacenters: ["dc2"] } } });
      for (const name of ["db.service.dc2.consul", "db.query.consul"]) await resolves(a4, name, "10.2.0.1");
      await resolves(b4, "a1.node.dc1.consul", a1.host);
    });

    const edge = await startEdge(t);
    const inviteEdge = async () =>
      edge.deploy({
        PROCONSUL_INVITATION: await a2.invite(admin.token, "-datacenter=edge", `-worker=${edge.address}`),
      });
    await t.test("an invited Worker is joined to both", async () => {
      await inviteEdge();
      await replicates(b4, edge);
      assert.equal((await ask(edge, "GET health/service/db?dc=dc2")).length, 1);
      for (const client of [a4, b4]) await resolves(client, "edge-object.node.edge.consul", "127.0.0.1");
    });

    await t.test("a lock-out ends a machine's relabelled tokens", async () => {
      const { tokens } = JSON.parse(readFileSync(join(a4.dataDir, "init-settings.json"), "utf8")).acl;
      for (const path of ["acl/token/self", "acl/tokens", "kv/a"])
        assert.equal((await a4.api("GET", `${path}?dc=dc2`, tokens.dns)).status, 403, path);
      assert.deepEqual((await a4.api("GET", "catalog/nodes?dc=dc2", tokens.agent)).json, []);
      // The invitation must not be what remembers them.
      for (const { ID, Worker } of await ask(a2, "GET operator/invitations"))
        if (!Worker) await ask(a2, `DELETE operator/invitation/${ID}`);
      const { code, out, err } = await cli(a2, "lock-out a4");
      assert.equal(code, 0, out + err);
      for (const secret of [tokens.agent, tokens.dns])
        assert.equal((await a2.api("GET", "acl/token/self", secret)).status, 403);
      assert.equal((await a2.api("GET", "catalog/nodes?dc=dc2", tokens.dns)).status, 403);
      await a4.kill();
      await replicates(a2, edge);
    });

    await t.test("after a stolen server, the old management token ends in both datacenters", async () => {
      const old = admin.token;
      const { code, out, err } = await cli(a2, "authority replace -stolen=a3 -new-token-file=new.token");
      assert.deepEqual([code, /can regain access.*(?:\n .*)*mine/.test(out)], [2, true], out + err);
      await a3.kill();
      admin.token = readFileSync(join(a2.dir, "new.token"), "utf8").trim();
      await b4.until("it ends", async () => (await b4.api("GET", "acl/token/self", old)).status === 403);
      await replicates(a1, b4);
      assert.match(out, /edge: this Worker is cut off/);
      assert.equal((await edge.api("GET", "acl/token/self", admin.token)).status, 403);
      await a2.until("doctor names the Worker", async () =>
        /edge is cut off.*invite create -datacenter=edge/s.test((await cli(a2, "doctor -format=json")).out),
      );
      await inviteEdge();
      await replicates(a1, edge);
      assert.equal((await edge.api("GET", "acl/token/self", old)).status, 403);
      await resolves(a1, "db.service.dc2.consul", "10.2.0.1");
    });

    await t.test("doctor and an alert report a deleted replication token, and the remedy works", async () => {
      const { replication } = JSON.parse(readFileSync(join(b1.dataDir, "init-settings.json"), "utf8")).acl.tokens;
      const found = async (machine: Machine) =>
        JSON.parse((await cli(machine, "doctor -format=json")).out).Findings.find(
          ({ Check }) => Check === "other-datacenters",
        );
      // All links share one alert, and an open alert's new text is not sent. The Worker's link has just been down.
      await b1.until("every link works", async () => (await found(b1)) === undefined);
      await b1.until("the alert about the links is closed", async () =>
        (await ask(b1, "GET alerts")).Alerts.every(({ Name }) => Name !== "replication"),
      );
      const { length } = pair.hook.arrivals;
      const told = (text: RegExp) =>
        b1.until(`${text}`, () => pair.hook.arrivals.slice(length).some(({ body }) => text.test(body)));
      await ask(a1, `DELETE acl/token/${(await a1.api("GET", "acl/token/self", replication)).json.AccessorID}`);
      await told(/ACLs.* from dc1 fails.*refuses the replication token/);
      assert.match((await found(b4)).Problem, /ACLs.* from dc1 fails.*last worked at 20/);
      const Description = /-description='(.*)'/.exec((await found(b1)).Commands[0])![1];
      const { SecretID } = await ask(a1, "PUT acl/token", { Description, Policies: [{ Name: "global-management" }] });
      const steps = await Promise.all(
        [b1, b2, b3].map(async (server) => [server, (await found(server)).Commands[1]] as const),
      );
      for (const [server, command] of steps) {
        execSync(command.replace("<SecretID>", SecretID));
        assert.equal((await cli(server, "reload")).code, 0);
      }
      await replicates(a1, b4);
      await told(/No link to another datacenter fails/);
      assert.equal(await found(b4), undefined);
    });

    await t.test("the primary moves and moves back, without an edit or a restart", async () => {
      for (const [name, from, to] of [
        ["dc2", b4, a1],
        ["dc1", a1, b4],
      ] as const) {
        await from.until(
          `a move to ${name}`,
          async () => (await cli(from, `operator primary move ${name}`)).code === 0,
        );
        await replicates(from, to);
        await replicates(from, edge);
      }
    });

    await t.test("a lost primary returns, and follows the new one", async () => {
      await Promise.all([a1.kill(), a2.kill()]);
      const { code, err } = await cli(b2, "operator primary move -force dc2");
      assert.equal(code, 0, err);
      await replicates(b4, edge);
      for (const server of [a1, a2]) server.start();
      await replicates(b4, a1);
    });

    await t.test("a server without a configured token moves on to the next one when its own is deleted", async () => {
      const old = (await ask(b4, "GET acl/tokens")).find(({ Description }) => Description.includes('"dc2"'));
      const next = await ask(b4, `PUT acl/token/${old.AccessorID}/clone`, { Description: old.Description });
      await ask(a1, `GET acl/token/${next.AccessorID}`);
      await ask(b4, `DELETE acl/token/${old.AccessorID}`);
      await replicates(b4, a1);
    });
  });
