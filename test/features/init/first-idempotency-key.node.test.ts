// A new datacenter honours `Idempotency-Key` from its first request, without any setting.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { test } from "node:test";
import { firstServer, Machine } from "./machines.ts";

test("a repeated increment counts once at -dev", async (t) => {
  const machine = await Machine.create(t, "s1");
  machine.start(["-dev", "-grpc-port=-1", ...machine.flags.filter((flag) => !flag.startsWith("-data-dir"))]);
  await machine.until("it is ready", async () => (await machine.api("GET", "status/ready", "")).status === 200);
  await assertCountsOnce(machine, "");
});

test("a repeated increment counts once after init", async (t) => {
  const machine = await firstServer(t);
  await assertCountsOnce(machine, machine.token);
});

async function assertCountsOnce(machine: Machine, token: string): Promise<void> {
  const increment = async (key: string) => {
    const reply = await fetch(`http://${machine.host}:${machine.ports.http}/v1/txn`, {
      method: "PUT",
      headers: { "X-Consul-Token": token, "Idempotency-Key": key },
      body: JSON.stringify([{ KV: { Verb: "increment", Key: "count", By: 1 } }]),
    });
    assert.equal(reply.status, 200, await reply.text());
    return {
      count: (await machine.api("GET", "kv/count?raw", token)).text,
      key: reply.headers.get("X-Proconsul-Idempotency"),
      replayed: reply.headers.get("Idempotent-Replayed"),
    };
  };
  assert.deepEqual(
    [await increment("a"), await increment("a"), await increment("b")],
    [
      { count: "1", key: "honoured", replayed: null },
      { count: "1", key: "honoured", replayed: "true" },
      { count: "2", key: "honoured", replayed: null },
    ],
  );
}
