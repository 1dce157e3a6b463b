// A server's routing to other datacenters, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Link } from "../../../src/rpc/link/link.ts";
import { PING_PATH } from "../../../src/rpc/servers/ping.ts";
import { DatacenterRouter } from "../../../src/rpc/route/datacenter-router.ts";
import type { Peer, PeerClient } from "../../../src/rpc/wire/peer-calls.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Random } from "../../../src/util/random.ts";
import { VirtualTime } from "../../agent/local/local-fixture.ts";

const ends: [string, OperationalError][] = [
  ["disconnects", new OperationalError("outcome-unknown", "the connection ended before its answer")],
  ["is shutting down", new OperationalError("shutting-down", "server is shutting down", { isAnswer: true })],
];
for (const [how, error] of ends)
  test(`RPC: a long read is retried on another server if the first server ${how}`, async () => {
    const time = new VirtualTime();
    const asked: string[] = [];
    const call = async ({ id }: Peer, path: string): Promise<Uint8Array> => {
      if (path === PING_PATH) return new Uint8Array(0);
      asked.push(id);
      if (asked.length > 1) return Uint8Array.of(7);
      await new Promise<void>((resolve) => void time.timers.after(20_000, resolve));
      throw error;
    };
    const servers = ["a", "b"].map((id) => ({
      peer: { id, address: `${id}:8300`, datacenter: "dc2" },
      name: `${id}.dc2`,
      isAlive: true,
      distanceMs: null,
    }));
    const router = new DatacenterRouter({
      datacenter: "dc1",
      client: { call, linkTo: () => new Link(() => time.now()) } as unknown as PeerClient,
      timers: time.timers,
      random: new Random(1),
      now: () => time.now(),
      asked: () => {},
      others: () => [{ name: "dc2", servers }],
    });
    const answer = router.deliver("dc2", {
      isWrite: false,
      isBlocking: true,
      holdMs: 7000,
      send: (peer) => call(peer, "/rpc/1/x"),
    });
    await time.advance(21_000);
    assert.deepEqual(await answer, Uint8Array.of(7));
    assert.equal(new Set(asked).size, 2);
  });

for (const [lostPings, outcome] of [
  [1, "written"],
  [2, "outcome-unknown"],
] as const)
  test(`RPC: a slow write to another datacenter ends as ${outcome} if ${lostPings} pings in a row fail`, async () => {
    const time = new VirtualTime();
    let pings = 0;
    const call = async (): Promise<Uint8Array> => {
      await time.timers.sleep(1000);
      if (++pings <= lostPings) throw new OperationalError("timeout", "no answer in time");
      return new Uint8Array(0);
    };
    const peer = { id: "a", address: "a:8300", datacenter: "dc2" };
    const router = new DatacenterRouter({
      datacenter: "dc1",
      client: { call, linkTo: () => new Link(() => time.now()) } as unknown as PeerClient,
      timers: time.timers,
      random: new Random(1),
      now: () => time.now(),
      asked: () => {},
      others: () => [{ name: "dc2", servers: [{ peer, name: "a.dc2", isAlive: true, distanceMs: null }] }],
    });
    const send = () => time.timers.sleep(20_000).then(() => "written");
    const ended = router
      .deliver("dc2", { isWrite: true, isBlocking: false, holdMs: 7000, send })
      .catch(({ code }) => code);
    await time.advance(30_000);
    assert.equal(await ended, outcome);
  });
