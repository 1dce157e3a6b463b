// Gossip over real sockets: the listener, the client and its connection limit, and joining pools.
import assert from "node:assert/strict";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { test } from "node:test";
import type { PeerListener } from "../../../../runtimes/node/peers/listener.ts";
import { CallClient } from "../../../../runtimes/node/peers/call-client.ts";
import { listenGossip } from "../../../../runtimes/node/peers/gossip-listener.ts";
import type { PeerHandle } from "../../../../runtimes/node/peers.ts";
import { NodePlatform } from "../../../../runtimes/node/platform.ts";
import { GossipPool } from "../../../../src/agent/pool/gossip-pool.ts";
import { poolSettings } from "../../../../src/agent/pool/gossip-settings.ts";
import { Logs } from "../../../../src/agent/telemetry/logger.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../../src/host/memory-store.ts";
import { Timers } from "../../../../src/host/timers.ts";
import { OperationalError } from "../../../../src/types/error.ts";
import { testConfig } from "../../../support/agent.ts";
import { eventually, WAIT_MS_MAX } from "../../../support/eventually.ts";
import { unreadMeter } from "../../../support/meter.ts";

const TIMEOUT_MS = WAIT_MS_MAX;
const PATH = "/gossip/1/lan";

const failsWith =
  (code: string, more: (error: OperationalError) => boolean = () => true) =>
  (error: unknown): boolean =>
    error instanceof OperationalError && error.code === code && more(error);

async function withListener(handle: PeerHandle, body: (address: string) => Promise<void>): Promise<void> {
  const listener = await listenGossip(handle, { address: "127.0.0.1", port: 0, path: PATH });
  try {
    await body(`127.0.0.1:${listener.port}`);
  } finally {
    await listener.close();
  }
}

test("gossip calls: calls and replies of any size arrive, with the sender's address", async () => {
  await withListener(
    async (path, body, from) => {
      assert.equal(path, PATH);
      assert.match(from, /127\.0\.0\.1$/);
      const answer = new Uint8Array(Math.min(2, body.length) + body.length);
      answer.set(body.subarray(0, 2));
      return answer;
    },
    async (address) => {
      const peers = new CallClient();
      for (const size of [0, 1, 1000, 2_000_000]) {
        let sent = 0;
        const answer = await peers.call(address, PATH, new Uint8Array(size).fill(7), TIMEOUT_MS, () => (sent += 1));
        assert.equal(answer.length, Math.min(2, size) + size);
        assert.deepEqual([...answer.subarray(0, Math.min(1, size))], size === 0 ? [] : [7]);
        assert.equal(sent, 1);
      }
      assert.equal(peers.idle, 1, "one connection for the small calls, none is kept of the large one");
    },
  );
});

test("a gossip port serves only its own pool's path", async () => {
  await withListener(
    async () => new Uint8Array(0),
    async (address) => {
      const peers = new CallClient();
      await assert.rejects(
        peers.call(address, "/gossip/1/wan", Uint8Array.of(1), TIMEOUT_MS),
        failsWith("unsupported", ({ message }) => message.includes("check the port")),
      );
      for (const path of ["/raft/1/message", "/rpc/1/call"])
        await assert.rejects(peers.call(address, path, Uint8Array.of(1), TIMEOUT_MS), /it answered 404/);
      const { status } = await fetch(`http://${address}${PATH}`);
      assert.equal(status, 405);
    },
  );
});

test("a gossip call's error suggests a Consul agent if the peer disconnects at the first bytes", async () => {
  const foreign = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", () => socket.destroy());
  });
  await new Promise<void>((resolve) => foreign.listen(0, "127.0.0.1", resolve));
  const { port } = foreign.address() as AddressInfo;
  await assert.rejects(
    new CallClient().call(`127.0.0.1:${port}`, PATH, Uint8Array.of(1), TIMEOUT_MS),
    failsWith("outcome-unknown", ({ message }) =>
      /HashiCorp's Consul, .* use the address of a Proconsul agent/.test(message),
    ),
  );
  foreign.close();
});

test("a cross-origin web page cannot join through the gossip port", async () => {
  await withListener(
    async () => new Uint8Array(0),
    async (address) => {
      const headers = { origin: "https://page.example", "sec-fetch-site": "cross-site" };
      const { status } = await fetch(`http://${address}${PATH}`, { method: "POST", headers, body: "x" });
      assert.equal(status, 403);
    },
  );
});

test("gossip calls: a call to a closed port or an invalid address fails", async () => {
  let taken = "";
  await withListener(
    async () => new Uint8Array(0),
    async (address) => {
      taken = address;
    },
  );
  const peers = new CallClient();
  await assert.rejects(
    peers.call(taken, PATH, Uint8Array.of(1), TIMEOUT_MS),
    failsWith("unreachable", ({ isRefused, message }) => isRefused && message.endsWith("connection refused")),
  );
  for (const address of ["a b:1", "x\r\nHost: y:1", "", "n1"])
    await assert.rejects(peers.call(address, PATH, Uint8Array.of(1), TIMEOUT_MS), failsWith("unreachable"));
});

test("gossip calls: an unanswered call times out", async () => {
  const answers: (() => void)[] = [];
  await withListener(
    () => new Promise((resolve) => answers.push(() => resolve(new Uint8Array(0)))),
    async (address) => {
      const peers = new CallClient();
      await assert.rejects(peers.call(address, PATH, Uint8Array.of(1), 100), failsWith("timeout"));
      assert.equal(peers.idle, 0);
      for (const answer of answers) answer();
    },
  );
});

/** Runs a raw TCP server that the test scripts. */
async function withServer(serve: (socket: Socket) => void, body: (address: string) => Promise<void>): Promise<void> {
  const open = new Set<Socket>();
  const server: Server = createServer((socket) => {
    open.add(socket);
    socket.on("error", () => {});
    serve(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    await body(`127.0.0.1:${(server.address() as { port: number }).port}`);
  } finally {
    for (const socket of open) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  }
}

test("a gossip call succeeds even if the idle connection was closed", async () => {
  let connections = 0;
  await withServer(
    (socket) => {
      connections += 1;
      let answered = 0;
      socket.on("data", () => {
        // The second call on a connection finds it dead.
        if (answered > 0) socket.destroy();
        else socket.write("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nx");
        answered += 1;
      });
    },
    async (address) => {
      const peers = new CallClient();
      for (let at = 0; at < 4; at += 1)
        assert.equal((await peers.call(address, PATH, Uint8Array.of(1), TIMEOUT_MS)).length, 1);
      assert.equal(connections, 4);
    },
  );
});

test("a gossip call fails on a malformed reply", async () => {
  const rows: [string, string, string][] = [
    ["nothing", "", "outcome-unknown"],
    ["no HTTP", "hello\r\n\r\n", "outcome-unknown"],
    ["an error", "HTTP/1.1 500 No\r\nContent-Length: 0\r\n\r\n", "outcome-unknown"],
    ["no length", "HTTP/1.1 200 OK\r\n\r\nabc", "outcome-unknown"],
    ["more than it says", "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nabc", "outcome-unknown"],
    ["less than it says", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc", "outcome-unknown"],
    ["too much", "HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\nabc", "outcome-unknown"],
    ["an endless head", "x".repeat(40_000), "outcome-unknown"],
  ];
  for (const [what, bytes, code] of rows) {
    await withServer(
      (socket) => socket.once("data", () => socket.end(bytes)),
      async (address) => {
        const call = new CallClient().call(address, PATH, Uint8Array.of(1), TIMEOUT_MS);
        await assert.rejects(call, failsWith(code), what);
      },
    );
  }
});

test("gossip calls: the number of idle connections is limited", async () => {
  const handle: PeerHandle = async () => new Uint8Array(1);
  const listeners: PeerListener[] = [];
  for (let at = 0; at < 40; at += 1)
    listeners.push(await listenGossip(handle, { address: "127.0.0.1", port: 0, path: PATH }));
  const peers = new CallClient();
  for (const { port } of listeners) await peers.call(`127.0.0.1:${port}`, PATH, Uint8Array.of(1), TIMEOUT_MS);
  assert.equal(peers.idle, 32);
  for (const listener of listeners) await listener.close();
  await eventually("closed by the other side, none is left", () => peers.idle === 0);
});

/** One agent's pool on the platform of this runtime, with a listener of its own. */
async function startPool(
  name: string,
  at: number,
): Promise<{ pool: GossipPool; address: string; stop(): Promise<void> }> {
  let handle: PeerHandle = async () => new Uint8Array(0);
  const listener = await listenGossip((path, bytes, from) => handle(path, bytes, from), {
    address: "127.0.0.1",
    port: 0,
    path: PATH,
  });
  const { port } = listener;
  const platform = new NodePlatform({
    log: new MemoryLogStore(),
    blobs: new MemoryBlobs(),
    report: () => {},
    wake: () => timers.wake(),
  });
  const timers = new Timers(platform);
  const base = testConfig({ flags: ["-dev"] });
  const pool = new GossipPool({
    ...poolSettings(
      {
        ...base,
        nodeName: name,
        nodeId: `${String(at).padStart(8, "0")}-1111-1111-1111-111111111111`,
        gossipLan: { ...base.gossipLan, advertiseAddress: "127.0.0.1", port },
      },
      "lan",
    ),
    platform,
    peers: platform.peers,
    timers,
    logs: new Logs(platform),
    meter: unreadMeter,
    module: "agent.server.serf",
    listener: {
      member: () => {},
      userEvent: () => {},
      nameLost: () => {},
      joinExhausted: () => {},
      failed: (error) => assert.fail(String(error)),
    },
  });
  handle = (_path, bytes, from) => pool.handle(from, bytes);
  await pool.start();
  return {
    pool,
    address: `127.0.0.1:${port}`,
    stop: async () => {
      await pool.stop();
      await listener.close();
      platform.wakeAt(null);
    },
  };
}

test("gossip: three members join over real sockets, and detect a failure and a leave", async () => {
  const a = await startPool("a", 1);
  const b = await startPool("b", 2);
  const c = await startPool("c", 3);
  for (const { pool } of [b, c]) assert.equal((await pool.join([a.address, "127.0.0.1:1"], true)).contacted, 1);
  const counts = (pool: GossipPool, alive: number): boolean => pool.counts.alive === alive;
  await eventually("all know all", () => [a, b, c].every(({ pool }) => counts(pool, 3)));
  await c.stop();
  await eventually("the stopped one has failed", () => a.pool.counts.failed === 1 && b.pool.counts.failed === 1);
  assert.equal(a.pool.member("c")?.status, "failed");
  await b.pool.leave();
  await eventually("the other one has left", () => a.pool.member("b")?.status === "left");
  await b.stop();
  await a.stop();
});
