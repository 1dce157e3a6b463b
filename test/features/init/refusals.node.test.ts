// What must not start, and which invitations must not be made, with real processes.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startAgent } from "../../../runtimes/node/index.ts";
import { formatInvitation, parseInvitation } from "../../../src/features/init/joining/invitation-text.ts";
import { startTestAgent } from "../../support/agent.ts";
import { firstServer, Machine } from "./machines.ts";

/** Starts `agent`, which must end by itself. */
async function refuses(machine: Machine, words: string[], invitation: string | null, said: RegExp): Promise<void> {
  machine.start(words, invitation === null ? {} : { PROCONSUL_INVITATION: invitation });
  await machine.until("it refuses or starts", () => said.test(machine.log) || machine.log.includes("Starting"));
  assert.match(machine.log, said);
  assert.equal(await machine.exitCode(), 1);
}

test("setup: the first server and joining machines refuse invalid invitations", async (t) => {
  const s1 = await firstServer(t, "bun");
  const { token } = s1;
  const invitation = await s1.invite(token);
  const foreign = formatInvitation({ ...parseInvitation(invitation), authorityHash: new Uint8Array(32) });

  await t.test(
    "an agent that cannot join with PROCONSUL_INVITATION exits without consuming the invitation",
    async (t) => {
      const box = await Machine.create(t, "box", "bun");
      const inMemory = box.flags.filter((flag) => !flag.startsWith("-data-dir"));
      await refuses(box, ["-dev", ...inMemory], invitation, /development agent cannot join.*-data-dir instead of -dev/);
      await refuses(box, ["-dev", ...box.flags], invitation, /development agent cannot join/);
      await refuses(box, inMemory, invitation, /To join by PROCONSUL_INVITATION, add -data-dir/);
      await refuses(box, box.flags, "", /PROCONSUL_INVITATION is empty/);
      await refuses(box, box.flags, "secret", /PROCONSUL_INVITATION: This is not an invitation/);
      await refuses(
        box,
        [...box.flags, "-server", "-bootstrap-expect=1"],
        invitation,
        /could start a second Raft group/,
      );
      const env = { PROCONSUL_INVITATION: invitation };
      const founded = await box.run(["init", `-config-dir=${box.configDir}`, ...box.flags], { env });
      assert.match(`${founded.code} ${founded.err}`, /^1 PROCONSUL_INVITATION is set, but without -join/);
      assert.deepEqual(readdirSync(box.dir), []);

      box.start(box.flags, env);
      await box.untilNodes(token, ["box", "s1"]);
      await box.kill();
      await refuses(box, box.flags, foreign, /is for another datacenter.*empty data directory/);
      // A container that restarts still has the variable.
      box.start(box.flags, env);
      await box.until("it denies", async () => (await box.api("GET", "agent/self", "")).status === 403);
      assert.match(box.log, /^==> This agent has already joined, so it does not use PROCONSUL_INVITATION/);
    },
  );

  await t.test(
    "the agent and startAgent refuse a data directory created by `init` if init.hcl is not loaded",
    async (t) => {
      const machine = await Machine.create(t, "c1", "bun");
      const { dataDir, configDir } = machine;
      const own = await s1.invite(token);
      const embedded = async (given: string | null, flags: string[] = []): Promise<void> => {
        if (given !== null) process.env.PROCONSUL_INVITATION = given;
        const options = { dataDir, cluster: flags.length > 0, flags };
        await (await startAgent(options).finally(() => delete process.env.PROCONSUL_INVITATION)).close();
      };
      await assert.rejects(embedded(own), /startAgent does not join.*init -join/);
      assert.ok(!existsSync(join(dataDir, "raft")));

      assert.equal((await machine.init(own)).code, 0);
      const lacksFile = /would be unprotected without its init\.hcl.*-config-dir/;
      for (const given of [null, own]) await refuses(machine, machine.flags, given, lacksFile);
      await assert.rejects(embedded(null), lacksFile);
      const flags = [`-config-dir=${configDir}`];
      await refuses(machine, [...flags, "-server", "-bootstrap"], null, /could start a second Raft group/);
      await refuses(machine, flags, foreign, /is for another datacenter/);
      await assert.rejects(embedded(foreign, flags), /is for another datacenter/);
      await embedded(own, flags);
    },
  );

  await t.test("`init -read-replica` needs a server invitation", async (t) => {
    const client = await Machine.create(t, "c2", "bun");
    const replica = await Machine.create(t, "r1", "bun");
    assert.match((await client.init(undefined, "-read-replica")).err, /-read-replica needs -join/);
    const joined = await client.init(await s1.invite(token), "-read-replica");
    assert.match(joined.err + joined.out, /-read-replica had no effect[^]*as client agent c2/);
    assert.match((await replica.init(await s1.invite(token, "-server"), "-read-replica")).out, /as read replica r1/);
    replica.start();
    const listed = async () => (await replica.api("GET", "operator/autopilot/state", token)).json?.ReadReplicas;
    await replica.until("it is in the group", listed);
  });

  await t.test("an invitation is accepted at each of its limits, and refused beyond them", async () => {
    const create = (terms: object) => s1.api("PUT", "operator/invitation", token, terms);
    const limits: [inside: object, past: object, said: RegExp][] = [
      [{ Uses: 1000 }, { Uses: 1001 }, /1 to 1000 uses/],
      [{ Uses: 1 }, { Uses: -1 }, /1 to 1000 uses/],
      [{ Uses: 1, Node: "db" }, { Uses: 2, Node: "db" }, /has one use/],
      [{ TTL: "1ms" }, { TTL: "-1ms" }, /must be above 0/],
      [{ TTL: "24h", Server: true }, { TTL: "24h1ms", Server: true }, /24h for a server/],
      [{ TTL: "24h", Datacenter: "dc2" }, { TTL: "24h1ms", Datacenter: "dc2" }, /24h for a server/],
      [{ TTL: "8760h" }, { TTL: "8760h1ms" }, /365 days for a client agent/],
    ];
    for (const [inside, past, said] of limits) {
      assert.equal((await create(inside)).status, 200, JSON.stringify(inside));
      const { status, text } = await create(past);
      assert.equal(status, 400, JSON.stringify(past));
      assert.match(text, said);
    }
    await s1.invite(token, "-uses=1000", "-ttl=8760h");
    const listed = await s1.run(["invite", "list", "-format=json"], { env: { CONSUL_HTTP_TOKEN: token } });
    const { Uses, CreateTime, ExpirationTime } = JSON.parse(listed.out).at(-1);
    assert.deepEqual([Uses, Date.parse(ExpirationTime) - Date.parse(CreateTime)], [1000, 365 * 86_400_000]);
    assert.match((await s1.run(["invite", "list", "-format=yaml"])).err, /^Unknown format "yaml"/);

    const many = await Promise.all(Array.from({ length: 16 }, () => fill(create)));
    for (const { status, text } of many) assert.match(`${status} ${text}`, /^409 There are 256 valid invitations/);
  });
});

/** Creates invitations until one is refused. */
async function fill(create: (terms: object) => Promise<{ status: number; text: string }>) {
  for (let count = 0; ; count++) {
    const reply = await create({});
    if (reply.status !== 200 || count > 256) return reply;
  }
}

test("a datacenter that was not set up by `init` refuses to create an invitation with 409", async (t) => {
  const agent = await startTestAgent();
  t.after(() => agent.stop());
  const { status, text } = await agent.fetch("PUT", "/v1/operator/invitation", {});
  assert.match(`${status} ${text}`, /^409 Invitations need servers that were set up by "proconsul init"/);
});

test("`init` does not take the cache of a user whose home is the data directory for data", async (t) => {
  const s1 = await Machine.create(t, "s1", "node");
  mkdirSync(join(s1.dataDir, ".cache/proconsul"), { recursive: true });
  assert.equal((await s1.init()).code, 0);
});

test("`init` names files to remove only if the data is lost, and works after that", async (t) => {
  const s1 = await Machine.create(t, "s1", "bun");
  assert.equal((await s1.init()).code, 0);
  assert.match((await s1.init()).err, /Nothing was changed\. To set up another agent/);
  rmSync(s1.dataDir, { recursive: true });
  const { err } = await s1.init();
  const [, paths] = /If its data is lost, remove (.*), and try again/.exec(err) ?? assert.fail(err);
  for (const path of paths.split(" and ")) rmSync(path);
  assert.equal((await s1.init()).code, 0);
});
