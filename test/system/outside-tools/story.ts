// The README's five-minute walkthrough, from an agent's first start to a crash and restart.
import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { type AgentProcess, eventually, type RuntimeName, startAgent, temporaryDir } from "../../support/process.ts";
import { missing, run } from "./command.ts";

const noDig = missing("dig");

/** Stands in for the user's service. It is healthy until closed. */
async function healthyServer(): Promise<{ port: number; close(): Promise<void> }> {
  const server: Server = createServer((_request, response) => response.end("fine"));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    port: (server.address() as { port: number }).port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** Declares the walkthrough as one test, with a subtest for each step. */
export function storyTest(runtime: RuntimeName): void {
  test(
    `a new user's first steps with services, DNS, keys and locks work on ${runtime}`,
    { timeout: HUNG_MS },
    async (t) => {
      const dir = temporaryDir();
      let agent: AgentProcess = await startAgent({ runtime, dataDir: dir.path });
      const web = await healthyServer();
      t.after(async () => {
        await agent.terminate();
        await web.close();
        dir.remove();
      });

      const passing = async (): Promise<string[]> =>
        (await agent.send("GET", "/v1/health/service/web?passing"))
          .json()
          .map((row: { Service: { ID: string } }) => row.Service.ID);
      const dig = async (...words: string[]): Promise<string> =>
        (await run("dig", ["@127.0.0.1", "-p", String(agent.ports.dns), "+short", "+tries=3", ...words]))
          .toString()
          .trim();
      const create = async (body: object): Promise<string> =>
        (await agent.send("PUT", "/v1/session/create", body)).json().ID;

      await t.test("a service with a check is registered, and found once it passes", async () => {
        const registered = await agent.send("PUT", "/v1/agent/service/register", {
          Name: "web",
          ID: "web-1",
          Port: web.port,
          Tags: ["v1"],
          Check: { HTTP: `http://127.0.0.1:${web.port}/`, Interval: "1s", Timeout: "1s" },
        });
        assert.equal(registered.status, 200, registered.text);
        await eventually("web passes", async () => (await passing()).length === 1);
      });

      await t.test("dig finds the registered service's address and port", { skip: noDig }, async () => {
        assert.equal(await dig("web.service.consul"), "127.0.0.1");
        assert.match(await dig("SRV", "web.service.consul"), new RegExp(`^1 1 ${web.port} `));
      });

      await t.test("a registered service is no longer found after it stops", async () => {
        await web.close();
        await eventually("web is critical", async () => (await passing()).length === 0);
        const [check] = (await agent.send("GET", "/v1/health/checks/web")).json();
        assert.equal(check.Status, "critical");
        assert.match(check.Output, /refused|connect/i);
        if (noDig === false) assert.equal(await dig("web.service.consul"), "");
      });

      let lockHolder = "";
      await t.test("a user can store keys and lock a key", async () => {
        for (let i = 0; i < 20; i++)
          assert.match((await agent.send("PUT", `/v1/kv/app/config/${i}?flags=${i}`, `value ${i}`)).text, /^true/);
        lockHolder = await create({ Name: "leader", TTL: "1h", LockDelay: "1ms" });
        const other = await create({ Name: "follower", TTL: "1h" });
        assert.match((await agent.send("PUT", `/v1/kv/app/leader?acquire=${lockHolder}`, "me")).text, /^true/);
        assert.match((await agent.send("PUT", `/v1/kv/app/leader?acquire=${other}`, "me too")).text, /^false/);
      });

      await t.test("a blocking query waits for another client's write", async () => {
        const now = await agent.send("GET", "/v1/kv/app/config/0");
        let answered = false;
        const waiting = agent.send(
          "GET",
          `/v1/kv/app/config/0?raw&index=${now.headers.get("x-consul-index")}&wait=20s`,
        );
        void waiting.then(() => (answered = true));
        await agent.send("PUT", "/v1/kv/app/config/1", "another key");
        const { Stats } = (await agent.send("GET", "/v1/agent/self")).json();
        assert.equal(Stats.runtime.blocked_queries, "1");
        assert.equal(answered, false, "a write to another key does not end it");
        await agent.send("PUT", "/v1/kv/app/config/0", "written elsewhere");
        assert.equal((await waiting).text, "written elsewhere");
      });

      await t.test("all data survives kill -9 and a restart on the same data directory", async () => {
        const everything = async (): Promise<unknown[]> => [
          (await agent.send("GET", "/v1/kv/?recurse")).json(),
          (await agent.send("GET", "/v1/session/list")).json(),
          (await agent.send("GET", "/v1/catalog/service/web")).json(),
          (await agent.send("GET", "/v1/catalog/nodes")).json(),
          Object.keys((await agent.send("GET", "/v1/agent/services")).json()),
          (await agent.send("GET", "/v1/health/checks/web"))
            .json()
            .map(({ CheckID, Status }: { CheckID: string; Status: string }) => [CheckID, Status]),
        ];
        const before = await everything();
        await agent.kill();
        agent = await startAgent({ runtime, dataDir: dir.path, ports: agent.ports });
        assert.deepEqual(await everything(), before);
        const [held] = (await agent.send("GET", "/v1/kv/app/leader")).json();
        assert.equal(held.Session, lockHolder);
        // The agent still works: it releases the lock and stores new writes.
        assert.match((await agent.send("PUT", `/v1/kv/app/leader?release=${lockHolder}`, "free")).text, /^true/);
        assert.equal((await agent.send("GET", "/v1/kv/app/leader?raw")).text, "free");
      });

      await t.test("the agent exits when it is asked to stop", async () => {
        await agent.terminate();
        assert.match(agent.log(), /Caught: signal=terminated/);
        assert.doesNotMatch(agent.log(), /this is a bug|unhandled/i);
      });
    },
  );
}
