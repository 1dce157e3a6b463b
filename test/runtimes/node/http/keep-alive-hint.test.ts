// Node's `http.Agent` takes a hint as the timeout of its next request, and would end a blocking query.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { listenHttp } from "../../../../runtimes/node/http.ts";
import { textReply } from "../../../../src/http/reply.ts";
import { requestBytes } from "../../../support/raw-http.ts";

test("both parsers keep a connection, and send no Keep-Alive header", async () => {
  const options = { address: "127.0.0.1", port: 0, connectionsPerClientMax: 0 };
  const listener = await listenHttp(() => textReply(200, "ok"), options);
  try {
    for (const headers of [[], ["TE: trailers"]]) {
      const socket = connect(listener.port, "127.0.0.1");
      for (let round = 0; round < 2; round++) {
        socket.write(requestBytes("GET", "/", "", headers));
        let reply = "";
        while (!reply.endsWith("ok")) reply += String(await once(socket, "data"));
        assert.deepEqual(reply.match(/^(?:connection|keep-alive):.*/gim), ["Connection: keep-alive"]);
      }
      socket.destroy();
    }
  } finally {
    await listener.close();
  }
});
