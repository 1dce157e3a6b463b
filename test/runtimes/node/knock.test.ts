// `Platform.knock`, the TCP probe, tells an open port from one that refuses connections or drops them.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { knock } from "../../../runtimes/node/peers/knock.ts";

const LONG_MS = 60_000;

async function listening(take: (socket: Socket) => void) {
  const server = createServer(take).listen(0, "127.0.0.1");
  await once(server, "listening");
  return { server, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

/** What a probe has reported by the time it reports a failure. */
const untilFailure = (address: string): Promise<boolean[]> =>
  new Promise((resolve) => {
    const told: boolean[] = [];
    knock(address, LONG_MS, (isOpen) => told.push(isOpen) && !isOpen && resolve(told));
  });

test("a probe sends nothing, and closing its own connection is no failure", async (t) => {
  const { promise: ended, resolve } = Promise.withResolvers<number>();
  const { server, address } = await listening((socket) => {
    let bytes = 0;
    socket.on("data", ({ length }) => (bytes += length)).on("error", () => {});
    socket.on("close", () => resolve(bytes));
  });
  t.after(() => void server.close());
  const told: boolean[] = [];
  knock(address, 500, (isOpen) => told.push(isOpen));
  assert.equal(await ended, 0);
  assert.deepEqual(told, [true]);
});

test("a probe fails at a closed port, at an invalid one, and at a proxy that hangs up", async (t) => {
  const closed = await listening(() => {});
  await new Promise((resolve) => closed.server.close(resolve));
  // A probe keeps no process alive, but this server does.
  const proxy = await listening((socket) => socket.end());
  t.after(() => void proxy.server.close());
  assert.deepEqual(await untilFailure("127.0.0.1:99999"), [false]);
  assert.deepEqual(await untilFailure(proxy.address), [true, false]);
  if (closed.address !== proxy.address) assert.deepEqual(await untilFailure(closed.address), [false]);
});
