// Client agents follow a server from `init -rebuild` without their wait of two minutes, but never a drill.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { inTime } from "../../support/time-bounds.ts";
import { firstServer, Machine } from "../init/machines.ts";

/** A server and two client agents. */
async function datacenter(t: TestContext) {
  const s1 = await firstServer(t);
  const { token } = s1;
  const clients = [await Machine.create(t, "c1"), await Machine.create(t, "c2")];
  const save = async (words: string): Promise<void> => {
    const ran = await s1.run(words.split(" "), { env: { CONSUL_HTTP_TOKEN: token } });
    assert.equal(ran.code, 0, ran.err);
  };
  const invitation = await s1.invite(token, "-uses=2");
  for (const client of clients) await client.setUp(invitation);
  await s1.untilNodes(token, ["c1", "c2", "s1"]);
  await save("recovery-file save recovery");
  await save("snapshot save snap");
  const rebuild = async (name: string, ...flags: string[]): Promise<Machine> => {
    const next = await Machine.create(t, name);
    const ran = await next.init(undefined, `-rebuild=${s1.dir}/recovery`, `-snapshot=${s1.dir}/snap`, ...flags);
    assert.equal(ran.code, 0, ran.err);
    next.start();
    return next;
  };
  const untilWith = async (server: Machine): Promise<void> => {
    for (const client of clients)
      await client.until(`${client.name} uses ${server.name}`, async () => {
        const { json } = await client.api("GET", "status/leader", token);
        return json === `${server.host}:${server.ports.server}`;
      });
  };
  return { s1, token, clients, rebuild, untilWith };
}

for (const [name, signal] of [
  ["s1", "SIGKILL"],
  ["s2", "SIGSTOP"],
] as const)
  test(`client agents follow their only server to a new address, as ${name} after ${signal}`, async (t) => {
    const { s1, token, clients, rebuild, untilWith } = await datacenter(t);
    s1.signal(signal);
    const next = await rebuild(name, "-rehearse=false");
    await next.until("it leads", () => /leadership acquired/.test(next.log));
    await inTime(15_000, "they follow", untilWith(next));
    for (const { log } of clients) assert.match(log, /follows the rebuilt one/);
    await next.untilNodes(token, ["c1", "c2", name]);
    await next.until("its claim has ended", () => !existsSync(join(next.dataDir, "replaced-servers.json")));
  });

test("a drill takes no client agent, even if the original goes down later", async (t) => {
  const { s1, clients, rebuild, untilWith } = await datacenter(t);
  const rehearsal = await rebuild("rehearsal");
  assert.equal(existsSync(join(rehearsal.dataDir, "replaced-servers.json")), false);
  await rehearsal.kill();
  const drill = await rebuild("drill", "-rehearse=false");
  await drill.until("it learns of the original", () => /the original cluster still answers/.test(drill.log));
  await drill.until("its claim has ended", () => !existsSync(join(drill.dataDir, "replaced-servers.json")));
  await untilWith(s1);

  await Promise.all([s1.kill(), drill.kill()]);
  for (const client of clients) await client.until("s1 has failed", () => /EventMemberFailed: s1/.test(client.log));
  drill.start();
  await drill.until("it leads", async () => (await drill.api("GET", "status/ready", "")).status === 200);
  s1.start();
  await untilWith(s1);
  for (const { log } of clients) assert.doesNotMatch(log, /cluster is gone/);
});
