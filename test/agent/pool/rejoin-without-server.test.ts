// Agents that find other agents automatically.
import assert from "node:assert/strict";
import { test } from "node:test";
import { clientPauseMs } from "../../../src/agent/pool/rejoin-without-server.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Random } from "../../../src/util/random.ts";
import { startTestAgent } from "../../support/agent.ts";

test("a server whose retry_join name resolved only to itself finds servers that appear later", async () => {
  const called = new Set<string>();
  const hosts = ["10.0.0.1"];
  const agent = await startTestAgent({
    flags: ["-server", "-bootstrap-expect=3", "-data-dir=/none", "-advertise=10.0.0.1", "-retry-join=servers"],
    platform: {
      resolve: async () => hosts,
      peers: {
        call(address) {
          called.add(address);
          return Promise.reject(new OperationalError("unreachable", `${address}: not up yet`));
        },
      },
    },
  });
  await agent.advance(60_000);
  assert.equal(called.size, 0);
  hosts.push("10.0.0.2");
  await agent.advance(10_000);
  assert.deepEqual([...called], ["10.0.0.2:8301"]);
  await agent.stop();
});

test("the rejoin delay spreads 5,000 client agents over 50 seconds, but stays short in a small pool", () => {
  const random = new Random(1);
  assert.equal(clientPauseMs(300, random), 3000);
  const seconds = Array.from({ length: 5000 }, () => Math.floor(clientPauseMs(5000, random) / 1000));
  assert.deepEqual([Math.min(...seconds), Math.max(...seconds)], [3, 49]);
  for (const joins of Map.groupBy(seconds, (second) => second).values()) assert.ok(joins.length < 150);
  assert.ok(clientPauseMs(1_000_000, random) < 60_000);
});

test("a client agent without a server searches every 3 s, and far less often in a pool of 5,000", async () => {
  let joins = 0;
  const agent = await startTestAgent({
    flags: ["-data-dir=/none", "-advertise=10.0.0.1", "-retry-join=10.0.0.2", "-retry-interval=1h"],
    platform: {
      peers: {
        call(address) {
          joins += 1;
          return Promise.reject(new OperationalError("unreachable", `${address}: down`));
        },
      },
    },
  });
  await agent.advance(1000);
  joins = 0;
  await agent.advance(60_000);
  assert.equal(joins, 20);
  Object.defineProperty(agent.agent.lan, "size", { value: 5000 });
  joins = 0;
  await agent.advance(120_000);
  assert.ok(joins >= 3 && joins < 12, `${joins} joins`);
  await agent.stop();
});
