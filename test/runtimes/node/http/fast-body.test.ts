// Large bodies and heartbeats on real sockets.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";
import { listenWithHeldLimit } from "../../../../runtimes/held-requests.ts";
import { type Handle, listenHttp } from "../../../../runtimes/node/http.ts";
import { errorReply } from "../../../../src/http/error-replies.ts";
import { textReply } from "../../../../src/http/reply.ts";
import { abandoned } from "../../../../src/rpc/admission/caller.ts";
import { eventually } from "../../../support/eventually.ts";
import { requestBytes } from "../../../support/raw-http.ts";

const BODY = randomBytes(450_000).toString("hex");
const put = (target: string, headers: string[] = []) => requestBytes("PUT", target, BODY, headers);

async function listening(t: TestContext, handle: Handle, max = 0, listen = listenHttp) {
  const listener = await listen(handle, { address: "127.0.0.1", port: 0, connectionsPerClientMax: max });
  t.after(() => listener.close());
  return (bytes: string) => {
    const socket = connect(listener.port, "127.0.0.1").on("error", () => {});
    const client = { socket, text: "", got: (text: RegExp) => eventually(`${text}`, () => text.test(client.text)) };
    socket.on("data", (data) => (client.text += data)).write(bytes);
    t.after(() => void socket.destroy());
    return client;
  };
}

const compare: Handle = async (request) => {
  if (request.target === "/unread") return textReply(403, "unread");
  await new Promise(setImmediate);
  const body = await request.body(BODY.length).catch(() => null);
  return textReply(200, body === null ? "cut" : Buffer.from(body).toString() === BODY ? "same" : "other");
};

test("pipelined large bodies arrive whole, also after one that was not read", async (t) => {
  const open = await listening(t, compare);
  await open(put("/") + put("/unread") + put("/") + requestBytes("PUT", "/", "x")).got(/same.*unread.*same.*other$/s);
});

test("a client that closes its sending side after a large body gets its reply", async (t) => {
  const client = (await listening(t, compare))(put("/"));
  client.socket.end();
  await client.got(/same$/);
});

test("a large body that is cut short is never taken for a whole one", async (t) => {
  const client = (await listening(t, compare))(put("/").slice(0, -1));
  client.socket.end();
  await client.got(/cut$/);
  await eventually("the connection is closed", () => client.socket.destroyed);
});

test("a shed body gets its refusal, and then the connection ends", async (t) => {
  const client = (await listening(t, () => errorReply(abandoned(), () => {})))(put("/").slice(0, 100_000));
  await client.got(/^HTTP\/1.1 429 .*Connection: close/is);
  await eventually("the connection is closed", () => client.socket.destroyed);
});

for (const [parser, headers] of Object.entries({ "fast path": [], "node:http": ["TE: trailers"] }))
  test(`${parser}: a hang-up is reported, and the client still gets its reply`, async (t) => {
    const open = await listening(t, async (request) => {
      await request.body(BODY.length);
      await new Promise<void>((resolve) => request.onHangUp!(resolve));
      return textReply(200, "noticed");
    });
    const client = open(put("/", headers));
    client.socket.end();
    await client.got(/noticed$/);
  });

for (const listen of [listenHttp, listenWithHeldLimit])
  test(`${listen.name}: only heartbeats get through while an address is at its limit`, async (t) => {
    const ran: string[] = [];
    const handle: Handle = async (request) => {
      ran.push(request.target);
      if (request.target === "/block") await new Promise(() => {});
      return textReply(200, `got ${Buffer.from(await request.body(10))}`);
    };
    const open = await listening(t, handle, 1, listen);
    open(requestBytes("GET", "/block"));
    await eventually("the limit is reached", () => ran.length === 1);
    const write = requestBytes("PUT", "/v1/kv/a", "x");
    for (const target of [
      "/v1/session/renew/id",
      "/v1/agent/check/update/web",
      "/v1/catalog/register?heartbeat=",
      "/v1/once/catalog/register?heartbeat=",
    ])
      await open(requestBytes("PUT", target, "{}") + write).got(/^HTTP\/1.1 200 .*got \{\}/s);
    await open(write).got(/^HTTP\/1.1 429 /);
    assert.ok(!ran.includes("/v1/kv/a"));
  });
