// A client that leaves a stream frees its connection at once, so that it does not count against the client's limit.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { startAgent } from "../../support/process.ts";
import { requestBytes } from "../../support/raw-http.ts";
import { inTime } from "../../support/time-bounds.ts";
import { BEFORE_IDLE_MS } from "../../support/eventually.ts";

let agent;
before(async () => void (agent = await startAgent()));
after(() => agent.terminate());

for (const path of ["/v1/watch/kv/a", "/v1/agent/monitor?loglevel=error", "/v1/agent/metrics/stream"])
  for (const when of ["before", "after"])
    test(
      `the agent closes ${path} when its client hangs up ${when} the reply starts`,
      { timeout: BEFORE_IDLE_MS },
      async () => {
        const socket = connect({ port: agent.ports.http, host: "127.0.0.1", allowHalfOpen: true });
        socket.write(requestBytes("GET", path));
        if (when === "after") assert.match(String(await once(socket, "data")), /^HTTP\/1.1 200 [^]*chunked/);
        await inTime(8000, "the stream is closed", once(socket.end().resume(), "close"));
      },
    );

test("a client that has only half-closed its connection gets the whole snapshot", async () => {
  const socket = connect({ port: agent.ports.http, host: "127.0.0.1", allowHalfOpen: true });
  socket.write(requestBytes("GET", "/v1/snapshot"));
  await once(socket, "readable");
  assert.match((await buffer(socket.end())).toString("latin1"), /^HTTP\/1.1 200 [^]*\r\n0\r\n\r\n$/);
});
