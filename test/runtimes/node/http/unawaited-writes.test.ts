// A script that writes without waiting for replies gets far ahead of the agent, and must not meet the client's limit.
// Runner: repeats
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { listenWithHeldLimit } from "../../../../runtimes/held-requests.ts";
import { listenHttp } from "../../../../runtimes/node/http.ts";
import { UNAWAITED_MAX } from "../../../../runtimes/node/sockets/connection-limits.ts";
import { textReply } from "../../../../src/http/reply.ts";
import { eventually } from "../../../support/eventually.ts";
import { requestBytes } from "../../../support/raw-http.ts";

const LIMIT = 200;
const LISTENERS = { connections: listenHttp, "held requests": listenWithHeldLimit };

/** A listener that answers nothing until `answer` is called, like an agent with a slow disk. */
async function stalled(t: TestContext, listen: typeof listenHttp, connectionsPerClientMax: number) {
  const seen = { ran: 0, hungUp: 0, refused: 0, answered: 0 };
  let gate = Promise.withResolvers<void>();
  const listener = await listen(
    async (request) => {
      const { promise } = gate;
      await request.body(100);
      seen.ran += 1;
      request.onHangUp!(() => (seen.hungUp += 1));
      await promise;
      return textReply(200, "done");
    },
    {
      address: "127.0.0.1",
      port: 0,
      connectionsPerClientMax,
      report: { refused: () => void seen.refused++, evicted() {} },
    },
  );
  const sockets: Socket[] = [];
  t.after(() => (sockets.forEach((socket) => socket.destroy()), listener.close()));
  return {
    seen,
    async send(request: string, isClosed = false): Promise<void> {
      const socket = connect({ host: "127.0.0.1", port: listener.port, allowHalfOpen: true }).on("error", () => {});
      sockets.push(socket.on("end", () => (seen.answered += 1)).resume());
      await once(socket, "connect");
      await new Promise((sent) => socket.write(request, sent));
      if (isClosed) socket.destroy();
      else socket.end();
    },
    answer(): void {
      gate.resolve();
      gate = Promise.withResolvers();
    },
  };
}

for (const [counted, listen] of Object.entries(LISTENERS)) {
  for (const [parser, headers] of Object.entries({ "fast path": [], "node:http": ["TE: trailers"] }))
    for (const isClosed of [true, false])
      test(`limit on ${counted}, ${parser}: 1,000 writes all run, each ${isClosed ? "closed" : "half-closed"} at once`, async (t) => {
        const { seen, send } = await stalled(t, listen, LIMIT);
        for (let n = 0; n < 1000; n++) await send(requestBytes(n % 2 ? "PUT" : "DELETE", "/a", "x", headers), isClosed);
        await eventually("all have arrived", () => seen.ran + seen.refused === 1000);
        assert.equal(seen.refused, 0);
      });

  test(`limit on ${counted}: such writes have a limit of their own, and leave it when they end`, async (t) => {
    const { seen, send, answer } = await stalled(t, listen, 1);
    const each = UNAWAITED_MAX + 2;
    for (const round of [1, 2]) {
      for (let n = 1; n <= each; n++) {
        await send(requestBytes("PUT", "/a", "x"));
        while (seen.hungUp + seen.refused < (round - 1) * each + n) await new Promise(setImmediate);
      }
      assert.equal(seen.refused, round);
      answer();
      await eventually("all are answered", () => seen.answered === round * each);
    }
  });
}

test("a read keeps its place after a half-close", async (t) => {
  const { seen, send } = await stalled(t, listenHttp, 1);
  await send(requestBytes("GET", "/a"));
  await eventually("its input has ended", () => seen.hungUp === 1);
  await send(requestBytes("GET", "/a"));
  await eventually("the second has arrived", () => seen.ran + seen.refused === 2);
  assert.equal(seen.refused, 1);
});
