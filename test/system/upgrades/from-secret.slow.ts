// Repairs in a datacenter from one secret, in the middle of an upgrade from 0.8.0.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Fleet, wipe } from "../../features/init/secrets/fleet.ts";
import { runtimeCommand } from "../../support/process.ts";
import { releasedTool } from "./released.ts";

const idOf = (at: number): string => `00000000-0000-4000-8000-00000000000${at}`;

test("a wiped server rejoins beside 0.8.0, and an upgraded survivor recovers", { timeout: 600_000 }, async (t) => {
  const fleet = await Fleet.create(t);
  const older = await fleet.machine("s1");
  const current = await fleet.machine("s2");
  const wiped = await fleet.machine("s3");
  const servers = [older, current, wiped];
  const start = (server: typeof older): void =>
    fleet.startServer(server, fleet.secrets, [`-node-id=${idOf(servers.indexOf(server))}`]);
  const lead = (server: typeof older): Promise<void> =>
    server.until(`${server.name} leads`, async () => {
      if ((await server.api("GET", "status/leader", "")).json === `${server.host}:${server.ports.server}`) return true;
      await server.api("POST", `operator/raft/transfer-leader?id=${idOf(servers.indexOf(server))}`, fleet.token);
      return false;
    });
  older.command = [...runtimeCommand("node"), releasedTool()];
  servers.forEach(start);
  await fleet.untilVoters(older, servers);
  await lead(older);
  assert.equal((await older.api("PUT", "kv/kept", fleet.token, {})).status, 200);

  // A leader of 0.8.0 gives it tokens but no log, so it keeps asking until a leader of this version hears it.
  const tokens = async (): Promise<string[]> =>
    (await older.api("GET", "acl/tokens", fleet.token)).json.map((each: { AccessorID: string }) => each.AccessorID);
  const before = await tokens();
  await wipe(wiped);
  start(wiped);
  await older.until("it has tokens again", async () => (await tokens()).some((id) => !before.includes(id)));
  assert.notEqual((await wiped.api("GET", "status/ready?stale", "")).status, 200);
  await lead(current);
  await wiped.until("it has the log", async () => (await wiped.api("GET", "status/ready?stale", "")).status === 200);
  await fleet.untilVoters(older, servers);

  await Promise.all(servers.map((server) => server.kill()));
  const plan = () => older.api("GET", "operator/raft/recovery", fleet.token);
  start(older);
  await older.until("0.8.0 refuses the token", async () => /cannot check this token/.test((await plan()).text));
  await older.kill();
  older.command = null;
  start(older);
  await older.until("it recovers", async () => (await fleet.run(older, "operator raft recover")).code === 0);
  await older.until("it serves", async () => (await older.api("GET", "kv/kept", fleet.token)).status === 200);
});
