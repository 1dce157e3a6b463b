// Running agents replace their certificates, with real processes. Most of the time goes to waiting for their timer.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "node:tls";
import { Machine } from "../machines.ts";

const DAY_MS = 24 * 3_600_000;

/** How many more days the certificate on this port is valid. */
async function daysLeft({ configDir, ports }: Machine, port: string): Promise<number> {
  const ca = readFileSync(join(configDir, "tls/agent-ca.pem"));
  const socket = connect({ host: "127.0.0.1", port: ports[port], ca });
  await once(socket, "secureConnect");
  const days = Math.round((Date.parse(socket.getPeerCertificate().valid_to) - Date.now()) / DAY_MS);
  socket.destroy();
  return days;
}

test("running agents on Node, Bun and Deno renew their certificates halfway to expiry", async (t) => {
  const all: Machine[] = [];
  for (const role of ["s", "c"])
    for (const runtime of ["node", "bun", "deno"] as const)
      all.push(await Machine.create(t, `${role}-${runtime}`, runtime));
  for (const machine of all) machine.aheadMs = -16 * DAY_MS;
  const [first, ...others] = all;
  await first.setUp();
  const { token } = first;
  await first.untilNodes(token, [first.name]);
  const invitations = { s: await first.invite(token, "-server", "-uses=2"), c: await first.invite(token, "-uses=3") };
  for (const machine of others) await machine.setUp(invitations[machine.name[0]]);
  const names = all.map(({ name }) => name);
  await first.untilNodes(token, names);
  for (const machine of all) assert.equal(await daysLeft(machine, "https"), 14, machine.name);

  for (const { dir } of all) writeFileSync(join(dir, "clock-is-set"), "");
  for (const machine of all) {
    await machine.until("it has renewed", () => machine.log.includes("renewed the agent's certificate"));
    for (const port of machine.name.startsWith("s") ? ["https", "serf-lan", "server"] : ["https", "serf-lan"])
      assert.equal(await daysLeft(machine, port), 30, `${machine.name} ${port}`);
  }
  for (const machine of all) assert.equal((await machine.api("PUT", "kv/a", token, {})).status, 200, machine.name);
  await first.untilNodes(token, names);
});
