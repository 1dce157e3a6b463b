// A call's body may take any time, as long as it keeps the lowest rate.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { callServer, openCallListener, serveCall } from "../../../../runtimes/node/peers/listener.ts";

const GRACE_MS = 1000;
const PAUSE_MS = 50;
const PIECES = 60;

/** Sends `first` bytes of a body at once, and then the pieces. Returns the reply, which is "" if there is none. */
async function upload(first: number, pieceBytes: number): Promise<string> {
  const at = { address: "127.0.0.1", port: 0 };
  const server = callServer(at, { idleMs: 60_000, bodyMs: GRACE_MS }, (message, response) => {
    void serveCall(async () => new Uint8Array(0), message, response);
  });
  const listener = await openCallListener(server, at);
  const socket = connect(listener.port, at.address).on("error", () => {});
  await once(socket, "connect");
  const length = first + Math.max(1, PIECES * pieceBytes);
  socket.write(`POST /rpc/1/forward HTTP/1.1\r\nHost: a\r\nContent-Length: ${length}\r\n\r\n${"x".repeat(first)}`);
  let left = pieceBytes === 0 ? 0 : PIECES;
  const timer = setInterval(() => left-- > 0 && socket.write("x".repeat(pieceBytes)), PAUSE_MS);
  try {
    return await new Promise((resolve) =>
      socket.on("data", (data) => resolve(String(data))).on("close", () => resolve("")),
    );
  } finally {
    clearInterval(timer);
    socket.destroy();
    await listener.close();
  }
}

test("a body that keeps moving may take longer than the port's time", async () => {
  assert.match(await upload(0, 2000), /^HTTP\/1\.1 200/);
});

test("a body that trickles is ended", async () => {
  assert.equal(await upload(0, 1), "");
});

test("a body that stalls is ended, however fast it began", async () => {
  assert.equal(await upload(900_000, 0), "");
});
