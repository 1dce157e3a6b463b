// The connection to Consul, on each runtime.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { consulTransport } from "../../../../runtimes/node/consul-transport.ts";

test("a migration sends each request to Consul once, and treats a truncated reply as an error", async () => {
  const seen: string[] = [];
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => {}));
    socket.on("data", (bytes) => {
      const path = String(bytes).split(" ")[1] as string;
      seen.push(path);
      if (path === "/drop") socket.destroy();
      else if (path === "/half") socket.end("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf");
      else socket.write("HTTP/1.1 307 Moved\r\nLocation: /next\r\nContent-Length: 0\r\n\r\n");
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const transport = consulTransport({
    address: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    caFile: "",
  });
  const send = (target: string) => transport({ method: "PUT", target }, "", new AbortController().signal);
  try {
    assert.equal((await send("/a%2Fb?x=%20")).status, 307);
    await assert.rejects(send("/drop"), (error: { code?: string }) => error.code !== "unreachable");
    await assert.rejects(send("/half"), /the connection was closed or lost/);
    assert.deepEqual(seen, ["/a%2Fb?x=%20", "/drop", "/half"]);
  } finally {
    for (const socket of sockets) socket.destroy();
    await once(server.close(), "close");
  }
  await assert.rejects(send("/"), { code: "unreachable" });
});
