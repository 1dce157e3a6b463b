// A rolling upgrade from 0.8.0 and back, in a datacenter from `init`.
// Runner: 1 core, every change
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { VERSION } from "../../../src/version.ts";
import { Machine } from "../../features/init/machines.ts";
import { toolFile } from "../../support/built.ts";
import { pace } from "../../support/eventually.ts";
import { runtimeCommand } from "../../support/process.ts";
import { instanceWith, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { releasedTool } from "./released.ts";

const CURRENT = [...runtimeCommand("node"), toolFile()];
const PAUSE_MS = 20;

test("servers of 0.8.0 keep writes, invitations and alerts through an upgrade and a downgrade", async (t) => {
  const earlier = [...runtimeCommand("node"), releasedTool()];
  const hook = await WebhookReceiver.start(t);
  const settings = {
    ports: { grpc_tls: -1 },
    alerts: { after: "0s", clear_after: "0s", receivers: [hook.settings({ services: ["web"] })] },
    autopilot: { server_stabilization_time: "1s" },
    // So that a server starts from both a snapshot and a log.
    raft_snapshot_threshold: 20,
    raft_snapshot_interval: "1s",
  };
  const released = async (name: string, invitation?: string): Promise<Machine> => {
    const machine = await Machine.create(t, name);
    machine.command = earlier;
    const { code, err } = await machine.init(invitation);
    assert.equal(code, 0, err);
    writeFileSync(join(machine.configDir, "more.json"), JSON.stringify(settings));
    machine.start();
    return machine;
  };
  const first = await released("s1");
  const { token } = first;
  await first.untilNodes(token, ["s1"]);
  const forServers = await first.invite(token, "-server", "-uses=2");
  const servers = [first, ...(await Promise.all(["s2", "s3"].map((name) => released(name, forServers))))];
  const read = async (server: Machine, path: string) => (await server.api("GET", path, token)).json;
  const whole = (server: Machine): Promise<void> =>
    server.until("three healthy voters", async () => {
      return (await read(server, "operator/autopilot/health"))?.FailureTolerance === 1;
    });
  const register = (status: string): Promise<void> =>
    first.until("a registration", async () => {
      return (await first.api("PUT", "catalog/register", token, JSON.parse(instanceWith(status)))).status === 200;
    });
  const unused = await first.invite(token);
  await register("critical");
  await hook.messages(1);
  await whole(first);
  const invitations = await read(first, "operator/invitations");
  assert.ok(invitations.length > 0);
  assert.equal((await read(first, "agent/self")).Stats.consul.level, "6");

  const acknowledged: string[][] = [[], [], []];
  const writing = new AbortController();
  t.after(() => writing.abort());
  const writers = servers.map(async (server, at) => {
    for (let i = 0; !writing.signal.aborted; i += 1) {
      const key = `upgrade/${server.name}/${i}`;
      const reply = await server.api("PUT", `kv/${key}`, token, {}).catch(() => null);
      if (reply?.status === 200) acknowledged[at].push(key);
      await pace(PAUSE_MS);
    }
  });
  const moreWrites = (server: Machine): Promise<void> => {
    const before = acknowledged.map(({ length }) => length);
    return server.until("writes at every server", () =>
      acknowledged.every(({ length }, at) => length > before[at] + 10),
    );
  };
  const replace = async (server: Machine, command: string[]): Promise<void> => {
    await server.stop();
    assert.doesNotMatch(server.log, /this is a bug|newer version|lost its data/);
    server.command = command;
    server.start();
    await moreWrites(server);
    await whole(server);
    assert.deepEqual(await read(server, "operator/invitations?stale"), invitations);
  };
  await moreWrites(first);
  await replace(first, CURRENT);
  // The doctor of either version sees both.
  for (const server of servers.slice(0, 2)) {
    const { out } = await server.run(["doctor", "-format=json", `-token=${token}`]);
    const versions = /different versions: ([\d.]+)[^(]* \(s[23][^)]+s[23]\), ([^+\s]+)\S* \(s1\)/.exec(out);
    assert.deepEqual(versions?.slice(1), ["0.8.0", VERSION], out);
  }
  for (const server of servers.slice(1)) await replace(server, CURRENT);

  // The alert was opened once, by the older version, and this one closes it.
  await register("passing");
  await first.until("the alert's end", () => hook.arrivals.some(({ body }) => body.includes("alert.closed")));
  const messages = new Map((await hook.messages(2)).map(({ id, type }) => [id, type]));
  assert.deepEqual([...messages.values()], ["alert.opened", "alert.closed"]);
  await replace(first, earlier);
  const client = await Machine.create(t, "c1");
  await client.setUp(unused);
  await client.untilNodes(token, ["c1", "s1", "s2", "s3"]);

  writing.abort();
  await Promise.all(writers);
  for (const server of servers)
    await server.until(`${server.name} has every acknowledged write`, async () => {
      const keys = new Set(await read(server, "kv/upgrade?keys&stale"));
      return acknowledged.flat().every((key) => keys.has(key));
    });
});
