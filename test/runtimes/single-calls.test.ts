// The transports that make one request for each call report its progress, and leave its end to the tracker.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { BrowserPlatform } from "../../runtimes/browser/platform.ts";
import { CallClient } from "../../runtimes/node/peers/call-client.ts";
import { MemoryBlobs } from "../../src/host/memory-store.ts";
import { eventually } from "../support/eventually.ts";
import { tracked } from "./tracked-call.ts";

const browser = new BrowserPlatform({
  blobs: new MemoryBlobs(),
  peerUrl: (address, path) => `http://${address}${path}`,
  logLevel: "error",
  wake() {},
});
const TRANSPORTS = { gossip: new CallClient(), "a browser": browser.peers };

for (const [name, peers] of Object.entries(TRANSPORTS))
  test(`the transport of ${name} reports half a reply, and names the peer when the call is given up`, async () => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => {
      sockets.push(socket.on("error", () => {}));
      socket.once("data", () => socket.write(`HTTP/1.1 200 OK\r\nContent-Length: 2000\r\n\r\n${"x".repeat(1000)}`));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    try {
      const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
      const { seen, call } = tracked(peers, address, "bulk");
      const outcome = call(Uint8Array.of(1)).then(String, ({ code, message }) => `${code}: ${message}`);
      await eventually("the half has arrived", () => (seen.carrier?.replyBytes ?? 0) >= 1000);
      seen.carrier!.timeOut();
      assert.equal(await outcome, `timeout: ${address}: no answer in time`);
    } finally {
      for (const socket of sockets) socket.destroy();
      server.close();
    }
  });
