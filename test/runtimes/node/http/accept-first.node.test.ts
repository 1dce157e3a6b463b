// Connections that queue at a busy port are accepted before further requests are served.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { listenHttp } from "../../../../runtimes/node/http.ts";
import { acceptedCount } from "../../../../runtimes/node/sockets/open-port.ts";
import { reply } from "../../../../src/http/reply.ts";

const plain = (body: string) => `PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const chunked = (body: string) =>
  `PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n${body.length}\r\n${body}\r\n0\r\n\r\n`;

/** Opens all connections at once, and half-closes each. Returns how many were accepted when each request ran. */
async function crowd(t: TestContext, count: number, request: (body: string) => string): Promise<number[]> {
  const before = acceptedCount();
  const accepted: number[] = [];
  const listener = await listenHttp(
    async (asked) => {
      accepted.push(acceptedCount() - before);
      return reply(200, [], new TextDecoder().decode(await asked.body(100)));
    },
    { address: "127.0.0.1", port: 0, connectionsPerClientMax: count },
  );
  t.after(() => listener.close());
  await Promise.all(
    Array.from({ length: count }, async (_, at) => {
      const answer = await text(connect(listener.port, "127.0.0.1").end(request(`<${at}>`)));
      assert.match(answer, new RegExp(`^HTTP/1.1 200 .*<${at}>$`, "s"));
    }),
  );
  assert.equal(accepted.length, count);
  return accepted;
}

for (const [kind, request] of Object.entries({ plain, chunked }))
  test(`${kind} requests wait until the queue of connections is accepted, and each is answered once`, async (t) => {
    const early = (await crowd(t, 40, request)).filter((accepted) => accepted < 40);
    assert.ok(early.length <= 3, `requests ran after only ${early.join(", ")} connections`);
  });

test("requests are served in between if connections keep arriving", async (t) => {
  const accepted = await crowd(t, 120, plain);
  assert.ok(accepted[30]! <= 64, `the 30th request ran after ${accepted[30]} connections`);
});
