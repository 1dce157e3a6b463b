// The limits for a client that sends a body slowly, at the listener that this runtime's agent uses.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";
import type { Handle } from "../../../../runtimes/node/http.ts";
import { reply } from "../../../../src/http/reply.ts";
import { BEFORE_IDLE_MS, pace } from "../../../support/eventually.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const { listenHttp } = await import(`../../../../runtimes/${runtime}/http.ts`);
const LIMIT = { timeout: BEFORE_IDLE_MS };
const READ_MS = 1500;
const PAUSE_MS = 50;
const PIECES = (2 * READ_MS) / PAUSE_MS;
const BYTES_MAX = 1e7;

const inChunks =
  (restMs: number): Handle =>
  async (request) => {
    const chunks = request.chunks!(BYTES_MAX)!;
    await chunks.next();
    await pace(restMs);
    while (!(await chunks.next()).done);
    return reply(200, [], "");
  };
const READERS: Record<string, Handle> = {
  whole: async (request) => (await request.body(BYTES_MAX), reply(200, [], "")),
  "in chunks": inChunks(0),
};

/** Sends pieces of a body, and never closes its side. Returns the status line once the agent has closed its own. */
async function upload(
  t: TestContext,
  read: Handle,
  pieceBytes: number,
  pieces: number,
  declared = pieces,
): Promise<string> {
  const handle: Handle = async (request) => Promise.resolve(read(request)).catch(() => reply(400, [], ""));
  const listener = await listenHttp(handle, {
    address: "127.0.0.1",
    port: 0,
    connectionsPerClientMax: 0,
    readTimeoutMs: READ_MS,
  });
  t.after(() => listener.close());
  const socket = connect({ host: "127.0.0.1", port: listener.port, allowHalfOpen: true });
  t.after(() => void socket.destroy());
  let text = "";
  const ended = new Promise((resolve) =>
    socket
      .on("data", (chunk) => (text += chunk))
      .on("end", resolve)
      .on("error", resolve),
  );
  socket.write(`PUT / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: ${pieceBytes * declared}\r\n\r\n`);
  for (let at = 0; at < pieces; at++) {
    await pace(PAUSE_MS);
    if (text === "") socket.write("x".repeat(pieceBytes));
  }
  await ended;
  return text.split("\r\n")[0]!;
}

for (const [how, read] of Object.entries(READERS))
  test(`a body that is read ${how} may outlast the read timeout, unless it stalls or trickles`, LIMIT, async (t) => {
    const outcomes = await Promise.all([
      upload(t, read, 4000, PIECES),
      upload(t, read, 100_000, 2, 3),
      upload(t, read, 1, PIECES),
    ]);
    assert.deepEqual(outcomes, ["HTTP/1.1 200 OK", "HTTP/1.1 408 Request Timeout", "HTTP/1.1 408 Request Timeout"]);
  });

test("the time in which the agent does not read is not the client's", LIMIT, async (t) => {
  assert.equal(await upload(t, inChunks(2 * READ_MS), 200_000, 5), "HTTP/1.1 200 OK");
});
