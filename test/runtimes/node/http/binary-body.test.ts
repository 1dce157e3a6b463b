// The fast path hands a connection to `node:http` in the middle of a long body.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { listenHttp } from "../../../../runtimes/node/http.ts";
import { textReply } from "../../../../src/http/reply.ts";

test("a long binary body arrives unchanged", async () => {
  const body = Buffer.from(Uint32Array.from({ length: 100_000 }, (_, at) => at).buffer);
  const listener = await listenHttp(
    async (request) => textReply(200, body.equals(await request.body(body.length)) ? "same" : "different"),
    { address: "127.0.0.1", port: 0, connectionsPerClientMax: 10 },
  );
  const head = `PUT /v1/kv/a HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n`;
  const socket = connect(listener.port, "127.0.0.1");
  let reply = "";
  socket.on("data", (chunk) => (reply += chunk)).write(Buffer.concat([Buffer.from(head), body]));
  await once(socket, "close").finally(() => listener.close());
  assert.match(reply, /^HTTP\/1.1 200 .*\r\nsame$/s);
});
