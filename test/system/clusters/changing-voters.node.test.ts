// Who votes when servers start for the first time, leave, or return as client agents.
// Runner: 1 core
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { joining, MixedAgents, read } from "./mixed-agents.ts";
import { runTool } from "./tool.ts";

const ONE_OF_THREE = ["-server", "-bootstrap-expect=3"];
const ADVISES_RECOVERY = /returned without data|raft recover/;
const options = { timeout: HUNG_MS };

describe("the voters of a small cluster", { concurrency: true }, () => {
  test("a server that has joined a -dev server hands over before it leaves", options, async (t) => {
    const agents = new MixedAgents(t);
    const dev = await agents.start("dev", "-dev");
    const server = await agents.start("s1", "-server", joining(dev));
    await agents.untilVoters(dev, "s1");
    await agents.untilWritten(server, "before");

    await runTool(server, "leave");
    await agents.until("the server stops", () => !server.isRunning);
    await agents.untilWritten(dev, "after");
    await agents.untilRead(dev, "before");
    await agents.untilVoters(dev, "dev");
  });

  test("two servers that expect three form one cluster with a -dev server", options, async (t) => {
    const agents = new MixedAgents(t);
    const first = await agents.start("s1", ...ONE_OF_THREE);
    const second = await agents.start("s2", ...ONE_OF_THREE, joining(first));
    const all = [first, second, await agents.start("dev", "-dev", joining(first))];

    for (const writer of all) await agents.untilWritten(writer, writer.name);
    for (const reader of all) for (const { name } of all) await agents.untilRead(reader, name);
  });

  test("three new servers never say that voters returned without data", options, async (t) => {
    const agents = new MixedAgents(t, { canSicken: true });
    // Requests fail at once, and slow disks draw out the first election. So the errors of each step are seen.
    const words = [...ONE_OF_THREE, "-hcl", 'performance { rpc_hold_timeout = "1ms" }'];
    const servers = await Promise.all(["s1", "s2", "s3"].map((name) => agents.start(name, ...words)));
    await Promise.all(servers.map((server) => server.sicken({ syncDelayMs: 100 })));
    for (const server of servers.slice(1))
      await agents.until(`${server.name} joins`, async () => {
        return (await server.send("PUT", `/v1/agent/join/${servers[0].serfAddress}`)).status === 200;
      });

    await agents.until("every server acknowledges a write", async () => {
      const replies = await Promise.all(servers.map((server) => server.send("PUT", "/v1/kv/first", "value")));
      for (const { text } of replies) assert.doesNotMatch(text, ADVISES_RECOVERY);
      return replies.every(({ status }) => status === 200);
    });
    for (const { log } of servers) assert.doesNotMatch(log, ADVISES_RECOVERY);
  });

  test("a server that restarts as a client agent loses its vote and leaves the service consul", options, async (t) => {
    const agents = new MixedAgents(t);
    const first = await agents.start("s1", ...ONE_OF_THREE);
    const [, third] = await Promise.all(
      ["s2", "s3"].map((name) => agents.start(name, ...ONE_OF_THREE, joining(first))),
    );
    const untilListed = (...names: string[]): Promise<void> =>
      agents.until(`the service consul is on ${names.join(", ")}`, async () => {
        const instances = await read<{ Node: string }[]>(first, "/v1/catalog/service/consul");
        return instances?.map(({ Node }) => Node).join() === names.join();
      });
    await untilListed("s1", "s2", "s3");

    await third.signal("SIGTERM");
    const client = await agents.start("s3", joining(first));
    await untilListed("s1", "s2");
    await agents.untilVoters(first, "s1", "s2");
    await agents.untilWritten(client, "after");
  });
});
