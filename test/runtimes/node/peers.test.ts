import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { connect, createServer, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { BodyBudget } from "../../../runtimes/peer-body-budget.ts";
import { readBody } from "../../../runtimes/node/peers/call-body.ts";
import type { CallKind } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { BEFORE_IDLE_MS, eventually } from "../../support/eventually.ts";
import { tracked } from "../tracked-call.ts";

declare const Bun: unknown;
declare const Deno: unknown;
const runtime = typeof Bun !== "undefined" ? "bun" : typeof Deno !== "undefined" ? "deno" : "node";
const { httpPeers, listenPeers } = (await import(
  `../../../runtimes/${runtime}/peers.ts`
)) as typeof import("../../../runtimes/node/peers.ts");

const TIMEOUT_MS = BEFORE_IDLE_MS;
const rejectsWith =
  (code: string) =>
  (error: unknown): boolean =>
    error instanceof OperationalError && error.code === code;

async function withListener(
  handle: Parameters<typeof listenPeers>[0],
  body: (address: string) => Promise<void>,
): Promise<void> {
  const listener = await listenPeers(handle, { address: "127.0.0.1", port: 0 });
  try {
    await body(`127.0.0.1:${listener.port}`);
  } finally {
    await listener.close();
  }
}

test("RPC transport: the listener reports the caller's address", async () => {
  await withListener(
    async (_path, _body, from) => new TextEncoder().encode(from),
    async (address) => {
      const answer = await httpPeers().call(address, "/rpc/1/from", new Uint8Array(1), TIMEOUT_MS);
      assert.equal(new TextDecoder().decode(answer), "127.0.0.1");
    },
  );
});

test("RPC transport: calls and replies of any size arrive, with their path", async () => {
  await withListener(
    async (path, body) => Uint8Array.from([path.length, ...body.subarray(0, 4), ...new Uint8Array(body.length)]),
    async (address) => {
      const peers = httpPeers();
      for (const size of [0, 1, 1000, 3_000_000]) {
        const answer = await peers.call(address, "/rpc/1/forward", new Uint8Array(size).fill(7), TIMEOUT_MS);
        assert.deepEqual([...answer.subarray(0, 2)], size === 0 ? [14] : [14, 7]);
        assert.equal(answer.length, 1 + Math.min(4, size) + size);
      }
      const many = await Promise.all(
        Array.from({ length: 200 }, (_, i) => peers.call(address, "/raft/1/message", Uint8Array.of(i), TIMEOUT_MS)),
      );
      assert.deepEqual(
        many.map((answer) => answer[1]),
        Array.from({ length: 200 }, (_, i) => i),
      );
    },
  );
});

test("the RPC listener refuses cross-origin browser requests, but accepts proxied same-origin requests", async () => {
  const calls: string[] = [];
  await withListener(
    async (path) => {
      calls.push(path);
      return new Uint8Array(0);
    },
    async (address) => {
      const post = async (path: string, headers: Record<string, string>): Promise<number> =>
        (await fetch(`http://${address}${path}`, { method: "POST", headers, body: "x" })).status;
      const origin = "https://page.example";
      assert.equal(await post("/rpc/1/foreign", { origin, "sec-fetch-site": "cross-site" }), 403);
      assert.equal(await post("/rpc/1/rebound", { origin: `http://${address}` }), 403);
      assert.equal(await post("/rpc/1/proxied", { origin, "sec-fetch-site": "same-origin" }), 200);
    },
  );
  assert.deepEqual(calls, ["/rpc/1/proxied"]);
});

test("RPC transport: the largest body is refused when concurrent bodies exceed the memory limit", async () => {
  const room = new BodyBudget(100);
  const small = new PassThrough();
  const large = new PassThrough();
  const calls = [room.hold(small, readBody(small)), room.hold(large, readBody(large))] as const;
  const isRefused = assert.rejects(calls[1], /exceed the memory budget/);
  large.write(new Uint8Array(80));
  small.write(new Uint8Array(15));
  small.end(new Uint8Array(15));
  await isRefused;
  assert.equal((await calls[0]).length, 30);
  const next = new PassThrough();
  next.end(new Uint8Array(100));
  assert.equal((await room.hold(next, readBody(next))).length, 100);
});

test("RPC transport: a call to a closed port is reported as not delivered", async () => {
  let taken = "";
  await withListener(
    async () => new Uint8Array(0),
    async (address) => {
      taken = address;
    },
  );
  await assert.rejects(httpPeers().call(taken, "/rpc/1/x", Uint8Array.of(1), TIMEOUT_MS), rejectsWith("unreachable"));
});

test("RPC transport: an unanswered call times out", async () => {
  const answers: (() => void)[] = [];
  await withListener(
    () => new Promise((resolve) => answers.push(() => resolve(new Uint8Array(0)))),
    async (address) => {
      await assert.rejects(httpPeers().call(address, "/rpc/1/x", Uint8Array.of(1), 100), rejectsWith("timeout"));
      for (const answer of answers) answer();
    },
  );
});

test("RPC transport: a connection that ends before the answer leaves the outcome unknown", async () => {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", () => socket.destroy());
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  await assert.rejects(
    httpPeers().call(`127.0.0.1:${port}`, "/rpc/1/x", Uint8Array.of(1), TIMEOUT_MS),
    rejectsWith("outcome-unknown"),
  );
  await new Promise((resolve) => server.close(resolve));
});

for (const isGone of [false, true])
  test(`an RPC call is not resent if its connection breaks${isGone ? " and the listener is gone" : ""}`, async () => {
    const seen: string[] = [];
    const server = createServer((socket) => {
      let text = "";
      socket.on("error", () => {});
      socket.on("data", (chunk) => {
        text += chunk.toString();
        const [, body] = /\r\n\r\n(call \d)/.exec(text) ?? [];
        if (body === undefined) return;
        text = "";
        seen.push(body);
        if (body === "call 1") socket.write("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
        else {
          if (isGone) server.close();
          socket.destroy();
        }
      });
    });
    await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", () => resolve()));
    const { port } = server.address() as { port: number };
    const peers = httpPeers();
    const call = (text: string): Promise<Uint8Array> =>
      peers.call(`127.0.0.1:${port}`, "/once", new TextEncoder().encode(text), TIMEOUT_MS);
    assert.equal((await call("call 1")).length, 2);
    await assert.rejects(call("call 2"), rejectsWith("outcome-unknown"));
    assert.deepEqual(seen, ["call 1", "call 2"]);
    if (!isGone) server.close();
  });

test("the RPC listener refuses unknown paths, and points HTTP API requests to the right port", async () => {
  await withListener(
    async () => new Uint8Array(0),
    async (address) => {
      for (const [path, status, said] of [
        ["/gossip/1/lan", 404, /^$/],
        ["/v1/kv/a", 400, /^This port is for calls between agents\. The HTTP API has a port of its own: 8500/],
        ["/", 400, /^This port is for calls between agents/],
      ] as const) {
        const answer = await fetch(`http://${address}${path}`, { method: "POST", body: "x" });
        assert.match(await answer.text(), said);
        assert.equal(answer.status, status, path);
      }
    },
  );
});

const nothing = new Uint8Array(0);
type TestPeers = ReturnType<typeof httpPeers>;

/** Keeps calling until a stream is open for the next call. */
async function untilOpen(peers: TestPeers, address: string, kind: CallKind = "request", count = 1): Promise<void> {
  await eventually("a stream is open", async () => {
    if (peers.open < count) await tracked(peers, address, kind).call(nothing);
    return peers.open >= count;
  });
}

test("RPC transport: a stream carries calls and replies of any size, with the caller's address", async () => {
  const heard: string[] = [];
  await withListener(
    async (path, body, from) => {
      heard.push(`${path} ${from}`);
      return Uint8Array.from([...body.subarray(0, 3), ...new Uint8Array(body.length)]);
    },
    async (address) => {
      const peers = httpPeers();
      await untilOpen(peers, address);
      for (const size of [0, 1, 70_000, 300_000, 1_000_000, 3_000_000]) {
        const answer = await peers.call(address, "/rpc/1/other", new Uint8Array(size).fill(7), TIMEOUT_MS);
        assert.equal(answer.length, Math.min(3, size) + size);
        assert.deepEqual([...answer.subarray(0, 3)], size === 0 ? [] : size === 1 ? [7, 0] : [7, 7, 7]);
      }
      assert.equal(heard.at(-1), "/rpc/1/other 127.0.0.1");
      const many = await Promise.all(
        Array.from({ length: 500 }, (_, i) =>
          peers.call(address, "/rpc/1/forward", Uint8Array.of(i, i >> 8), TIMEOUT_MS),
        ),
      );
      assert.deepEqual(
        many.map((answer) => (answer[0] as number) | ((answer[1] as number) << 8)),
        Array.from({ length: 500 }, (_, i) => i),
      );
      assert.equal(peers.open, 1);
    },
  );
});

test("RPC transport: a slow call does not block its stream, and each kind of call has its own stream", async () => {
  let release: () => void = () => {};
  const slow = new Promise<void>((resolve) => {
    release = resolve;
  });
  await withListener(
    async (_path, body) => {
      if (body[0] === 1) await slow;
      return body.slice();
    },
    async (address) => {
      const peers = httpPeers();
      await untilOpen(peers, address);
      await untilOpen(peers, address, "control", 2);
      await untilOpen(peers, address, "bulk", 3);
      const first = peers.call(address, "/rpc/1/forward", Uint8Array.of(1), TIMEOUT_MS);
      const second = await peers.call(address, "/rpc/1/forward", Uint8Array.of(2), TIMEOUT_MS);
      assert.deepEqual([...second], [2]);
      release();
      assert.deepEqual([...(await first)], [1]);
      assert.equal(peers.open, 3);
    },
  );
});

test("RPC transport: gossip calls do not open a stream", async () => {
  await withListener(
    async () => nothing,
    async (address) => {
      const peers = httpPeers();
      for (let i = 0; i < 20; i += 1) await peers.call(address, "/gossip/1/lan", nothing, TIMEOUT_MS).catch(() => {});
      assert.equal(peers.open, 0);
    },
  );
});

test("RPC transport: an unanswered call on a stream times out, and its late reply is dropped", async () => {
  const answers: (() => void)[] = [];
  await withListener(
    (_path, body) =>
      body[0] === 1
        ? new Promise((resolve) => answers.push(() => resolve(Uint8Array.of(1))))
        : Promise.resolve(Uint8Array.of(2)),
    async (address) => {
      const peers = httpPeers();
      await untilOpen(peers, address);
      await assert.rejects(peers.call(address, "/rpc/1/forward", Uint8Array.of(1), 100), rejectsWith("timeout"));
      for (const answer of answers) answer();
      assert.deepEqual([...(await peers.call(address, "/rpc/1/forward", Uint8Array.of(3), TIMEOUT_MS))], [2]);
    },
  );
});

test("RPC transport: a closed stream gives pending calls an unknown outcome, and is reopened later", async () => {
  const asked: Promise<void>[] = [];
  let port = 0;
  const peers = httpPeers();
  const listener = await listenPeers(
    (_path, body) => (body[0] === 1 ? new Promise(() => asked.push(Promise.resolve())) : Promise.resolve(nothing)),
    { address: "127.0.0.1", port: 0 },
  );
  ({ port } = listener);
  const address = `127.0.0.1:${port}`;
  await untilOpen(peers, address);
  const lost = [peers.call(address, "/rpc/1/forward", Uint8Array.of(1), TIMEOUT_MS)];
  const lostCalls = Promise.allSettled(lost);
  await eventually("the call has arrived", () => asked.length > 0);
  await listener.close();
  for (const outcome of await lostCalls) {
    assert.equal(outcome.status, "rejected");
    assert.equal((outcome as PromiseRejectedResult).reason.code, "outcome-unknown");
  }
  await assert.rejects(peers.call(address, "/rpc/1/forward", Uint8Array.of(2), TIMEOUT_MS), rejectsWith("unreachable"));
  const again = await listenPeers(async () => nothing, { address: "127.0.0.1", port });
  try {
    await untilOpen(peers, address);
  } finally {
    await again.close();
  }
});

test("RPC transport: calls fall back to plain requests if the peer has no streams", async () => {
  const server = createHttpServer((message, response) => {
    message.resume();
    if (message.url === "/rpc/1/stream") {
      response.writeHead(404, { "Content-Length": 0 }).end();
      return;
    }
    message.on("end", () => response.writeHead(200, { "Content-Length": 1 }).end("x"));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  const peers = httpPeers();
  for (let i = 0; i < 20; i += 1)
    assert.equal((await peers.call(`127.0.0.1:${port}`, "/rpc/1/forward", Uint8Array.of(i), TIMEOUT_MS)).length, 1);
  assert.equal(peers.open, 0);
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

const HEAD = "POST /rpc/1/stream HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n";
const BROKEN: readonly (readonly [what: string, bytes: string])[] = [
  ["a frame without a length", "9\r\n\0\0\0\0\0\0\0\0\0\r\n"],
  ["an oversized frame", "9\r\n\x7f\0\0\0\x01\0\0\0\x01\r\n"],
  ["a frame of an unknown kind", "9\r\n\0\0\0\x05\x09\0\0\0\x01\r\n"],
  ["a reply in place of a call", "9\r\n\0\0\0\x05\x02\0\0\0\x01\r\n"],
  ["a path longer than its call", "a\r\n\0\0\0\x06\x01\0\0\0\x01\x7f\r\n"],
  ["a malformed chunk", "zz\r\nabc\r\n"],
  ["the last chunk", "0\r\n\r\n"],
];

for (const [what, bytes] of BROKEN) {
  test(`RPC transport: ${what} closes the stream, but not the listener`, async () => {
    await withListener(
      async () => Uint8Array.of(1),
      async (address) => {
        const socket = connect(Number(address.slice(address.indexOf(":") + 1)), "127.0.0.1");
        socket.on("error", () => {});
        let isSent = false;
        const ended = new Promise<void>((resolve) => {
          socket.on("close", () => resolve());
          socket.on("end", () => resolve());
          socket.on("data", (data: Uint8Array) => {
            // After the headers, either the last chunk or a closed connection ends the reply.
            if (isSent && /(?:^|\n)0\r\n\r\n$/.test(new TextDecoder("latin1").decode(data))) resolve();
            if (!isSent) socket.write(bytes, "latin1");
            isSent = true;
          });
        });
        socket.write(HEAD, "latin1");
        await ended;
        socket.destroy();
        assert.equal((await httpPeers().call(address, "/rpc/1/forward", nothing, TIMEOUT_MS)).length, 1);
      },
    );
  });
}

test("the RPC listener closes promptly even if a refused stream's connection is still open", async () => {
  let socket: Socket | undefined;
  await withListener(
    async () => nothing,
    async (address) => {
      const port = Number(address.slice(address.indexOf(":") + 1));
      socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
      socket.on("error", () => {});
      socket.write("POST /rpc/1/stream HTTP/1.1\r\nHost: a\r\n\r\n");
      await once(socket, "data");
    },
  );
  socket?.destroy();
});

test("RPC transport: a stream is parsed correctly wherever its bytes are split", async () => {
  await withListener(
    async (path) => new TextEncoder().encode(path),
    async (address) => {
      const socket = connect(Number(address.slice(address.indexOf(":") + 1)), "127.0.0.1");
      let came = "";
      const answered = new Promise<void>((resolve) => {
        socket.on("data", (data: Uint8Array) => {
          came += new TextDecoder("latin1").decode(data);
          if (came.includes("/rpc/1/a")) resolve();
        });
      });
      const call = `${HEAD}4\r\n\0\0\0\x0e\r\n3;x=y\r\n\x01\0\0\r\nb\r\n\0\x05\x08/rpc/1/a\r\n`;
      for (const byte of call) {
        socket.write(byte, "latin1");
        await new Promise((resolve) => setImmediate(resolve));
      }
      await answered;
      assert.match(came, /^HTTP\/1\.1 200 /);
      socket.destroy();
    },
  );
});
