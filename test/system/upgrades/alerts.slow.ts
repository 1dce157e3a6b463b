// Receivers of alerts beside servers of version 0.2.0, which cannot apply an alert's entry.
// Runner: every change
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually, temporaryDir } from "../../support/process.ts";
import { instanceWith, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { GroupProcesses, type ServerProcess } from "../clusters/group.ts";
import { releasedTool } from "./released.ts";

const read = async (server: ServerProcess, path: string) => JSON.parse((await server.send("GET", path)).text);

test("alerts harm no 0.2.0 server, and begin when the last one is upgraded", async (t) => {
  const hook = await WebhookReceiver.start(t);
  const dir = temporaryDir();
  t.after(dir.remove);
  const file = join(dir.path, "alerts.json");
  writeFileSync(file, "{}");
  const options = { tool: releasedTool("0.2.0"), words: [`-config-file=${file}`] };
  const group = await GroupProcesses.start(["node", "node", "node"], options);
  t.after(() => group.stop());
  await group.settled();
  // Only a server that starts again reads this.
  writeFileSync(file, JSON.stringify({ alerts: { after: "0s", receivers: [hook.settings({ services: ["web"] })] } }));
  const [first, second, last] = group.servers as [ServerProcess, ServerProcess, ServerProcess];
  const upgrade = async (server: ServerProcess) => {
    await server.signal("SIGKILL");
    server.tool = toolFile();
    server.start();
    await group.settled();
  };
  await first.send("PUT", "/v1/catalog/register", instanceWith("critical"));

  await upgrade(first);
  await upgrade(second);
  const { NodeID } = (await read(second, "/v1/agent/self")).Config;
  const isBlocked = async () => {
    if ((await group.leader()) !== second) await second.send("POST", `/v1/operator/raft/transfer-leader?id=${NodeID}`);
    const { text } = await second.send("GET", "/v1/alerts");
    return text.includes('"blocked"') && text.includes("cannot start until all servers");
  };
  await eventually("the leader to say why it is blocked", isBlocked);
  assert.equal((await last.send("PUT", "/v1/kv/upgraded", "yes")).text.trim(), "true");
  await group.settled();
  assert.equal((await last.send("GET", "/v1/kv/upgraded?raw&stale")).text, "yes");
  // The level rises as far as all servers allow, and 0.2.0 supports level 2.
  assert.match((await read(last, "/v1/agent/self")).Stats.consul.level, /^[12]$/);
  assert.doesNotMatch(last.log, /newer version|this is a bug/);
  assert.equal(hook.arrivals.length, 0);

  await upgrade(last);
  const [{ type, data }] = await hook.messages(1);
  assert.deepEqual([type, data.name], ["alert.opened", "web"]);
  assert.equal((await read(last, "/v1/alerts")).State, "on");
});

test("a server of fbef0ca0 applies the alert of a removed service and a retirement, and can lead after them", async (t) => {
  const hook = await WebhookReceiver.start(t);
  const dir = temporaryDir();
  t.after(dir.remove);
  const file = join(dir.path, "alerts.json");
  const receivers = [hook.settings({ services: ["web", "db", "cart"] })];
  writeFileSync(file, JSON.stringify({ alerts: { after: "0s", clear_after: "0s", receivers } }));
  const options = { tool: releasedTool("fbef0ca0"), words: [`-config-file=${file}`] };
  const group = await GroupProcesses.start(["node", "node", "node"], options);
  t.after(() => group.stop());
  await group.settled();
  const [first, second, old] = group.servers as [ServerProcess, ServerProcess, ServerProcess];
  for (const server of [first, second]) {
    await server.signal("SIGKILL");
    server.tool = toolFile();
    server.start();
    await group.settled();
  }
  const makeLeader = async (server: ServerProcess): Promise<void> => {
    const { NodeID } = (await read(server, "/v1/agent/self")).Config;
    const leads = async () => {
      if ((await group.leader()) !== server)
        await server.send("POST", `/v1/operator/raft/transfer-leader?id=${NodeID}`);
      return (await group.leader()) === server && /"State": ?"on"/.test((await server.send("GET", "/v1/alerts")).text);
    };
    await eventually("the server to lead, with alerts", leads);
  };
  const put = (path: string, body = "") =>
    eventually(path, async () => (await first.send("PUT", `/v1/${path}`, body)).status < 300);
  const told = (wanted: RegExp) => eventually(`${wanted}`, () => hook.arrivals.some(({ body }) => wanted.test(body)));

  await makeLeader(first);
  for (const name of ["web", "db"]) {
    await put("catalog/register", instanceWith("passing", "", name));
    await put("catalog/deregister", JSON.stringify({ Node: "box", ServiceID: name }));
    await told(new RegExp(`alert.opened.*${name} has no instance left`));
  }
  await put("alerts/retire/db");
  await told(/alert.closed.*"name":"db"/);

  // The older version does not know such an alert, so it ends it.
  await makeLeader(old);
  await told(/alert.closed.*"name":"web"/);
  await put("catalog/register", instanceWith("critical", "", "cart"));
  await told(/alert.opened.*"name":"cart"/);
  // It reads all of that from its own log too.
  assert.doesNotMatch(old.log, /newer version|this is a bug/);
  await old.signal("SIGKILL");
  old.start();
  await group.settled();
  await makeLeader(second);
  await put("catalog/register", instanceWith("passing", "", "cart"));
  await told(/alert.closed.*"name":"cart"/);
  await put("kv/last", "yes");
  for (const server of group.servers) {
    const hasIt = async () => (await server.send("GET", "/v1/kv/last?raw&stale")).text === "yes";
    await eventually("the last write", hasIt);
    assert.equal((await read(server, "/v1/agent/self")).Stats.consul.level, "3");
    assert.doesNotMatch(server.log, /newer version|this is a bug|differs/);
  }
});
