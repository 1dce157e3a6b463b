// Each kind of socket takes its addresses from the shared lookup.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { recurse } from "../../../../runtimes/node/dns/recursor-sockets.ts";
import { verifiedFetch } from "../../../../runtimes/node/tls/outside-fetch.ts";
import { openWebSocket } from "../../../../runtimes/node/sockets/web-socket.ts";
import { eventually } from "../../../support/eventually.ts";

test("a recursor is reached by its name", async (t) => {
  const echo = createSocket("udp4");
  t.after(() => void echo.close());
  echo.on("message", (packet, { port, address }) => echo.send(packet, port, address));
  await once(echo.bind(0, "127.0.0.1"), "listening");
  assert.equal((await recurse(new Uint8Array(12), "udp", `localhost:${echo.address().port}`, 60_000)).length, 12);
});

test("plain requests and WebSockets reach a server by its name", async (t) => {
  const paths: string[] = [];
  const server = createServer((socket) => {
    socket
      .on("error", () => {})
      .once("data", (head) => {
        paths.push(String(head).split(" ")[1]!);
        socket.end("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 4\r\n\r\nwell");
      });
  });
  t.after(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const host = `localhost:${(server.address() as AddressInfo).port}`;
  assert.equal(await (await verifiedFetch(new Request(`http://${host}/plain`))).text(), "well");
  let isClosed = false;
  openWebSocket(`ws://${host}/socket`, {}, { opened() {}, message() {}, closed: () => void (isClosed = true) });
  await eventually("the upgrade is refused", () => isClosed);
  assert.deepEqual(paths, ["/plain", "/socket"]);
});
