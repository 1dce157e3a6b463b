// Runner: own process
import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import { createClient } from "../../src/client/index.ts";

test("the address in CONSUL_HTTP_ADDR obeys CONSUL_HTTP_SSL, and no other address does", async (t) => {
  const { env } = process;
  for (const name of ["CONSUL_HTTP_ADDR", "CONSUL_HTTP_SSL"]) {
    const before = env[name];
    t.after(() => void (before === undefined ? delete env[name] : (env[name] = before)));
  }
  for (const [address, ssl, given, expected] of [
    ["agent.test:8501", "true", "agent.test:8501", "https://agent.test:8501"],
    ["agent.test:8501/", "1", "agent.test:8501/", "https://agent.test:8501"],
    ["http://agent.test:8501", "T", "http://agent.test:8501", "https://agent.test:8501"],
    ["https://agent.test:8501", "false", "https://agent.test:8501", "https://agent.test:8501"],
    ["agent.test:8500", "false", "agent.test:8500", "http://agent.test:8500"],
    ["agent.test:8501", "true", "other.test:8500", "http://other.test:8500"],
  ])
    for (const options of [{ address: given }, { addresses: [given] }]) {
      Object.assign(env, { CONSUL_HTTP_ADDR: address, CONSUL_HTTP_SSL: ssl });
      const origins = new Set();
      const fetch = async (url: string) => (origins.add(new URL(url).origin), Response.json("leader"));
      await using client = createClient({ ...options, fetch });
      await client.status.leader();
      assert.deepEqual([...origins], [expected]);
    }
});
