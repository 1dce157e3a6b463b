import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { listenHttpOnSockets } from "../../../../runtimes/node/http.ts";
import { textReply } from "../../../../src/http/reply.ts";
import { requestBytes } from "../../../support/raw-http.ts";

for (const [idleTimeoutMs, seconds] of [
  [120_000, 6],
  [0, 6],
  [3000, 3],
] as const)
  test(`with an idle timeout of ${idleTimeoutMs} ms, both parsers advertise ${seconds} s`, async () => {
    const options = { address: "127.0.0.1", port: 0, connectionsPerClientMax: 0, idleTimeoutMs };
    const listener = await listenHttpOnSockets(() => textReply(200, "ok"), options);
    try {
      for (const headers of [[], ["TE: trailers"]]) {
        const socket = connect(listener.port, "127.0.0.1");
        socket.write(requestBytes("GET", "/", "", headers));
        const reply = String(await once(socket, "data"));
        socket.destroy();
        assert.deepEqual(reply.match(/timeout=\d+/g), [`timeout=${seconds}`]);
      }
    } finally {
      await listener.close();
    }
  });
