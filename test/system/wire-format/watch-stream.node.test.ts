// Streams changes over real connections on each runtime. They must arrive promptly and one by one, and the stream must
// outlast the idle timeout. Heartbeats on a quiet stream are tested in test/http/watch/routes.test.ts, with a manual clock.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";
import { RUNTIMES, type RuntimeName, startAgent } from "../../support/process.ts";

interface Message {
  Event: string;
  Changes?: { Op: string }[];
}

/** Parses a stream's messages. */
async function* messages(response: Response): AsyncGenerator<Message, void> {
  let text = "";
  for await (const chunk of response.body as unknown as AsyncIterable<Uint8Array>) {
    text += new TextDecoder().decode(chunk);
    for (let end = text.indexOf("\n\n"); end >= 0; end = text.indexOf("\n\n")) {
      const data = text.slice(0, end).split("\n").at(-1) as string;
      text = text.slice(end + 2);
      yield JSON.parse(data.replace(/^data: /, ""));
    }
  }
}

// The runtimes run concurrently, because most of the time is spent waiting for idle timeouts.
test("an agent on each runtime streams changes to a watcher", async (t) => {
  await Promise.all(RUNTIMES.map((runtime) => watched(t, runtime)));
});

/** Resolves when the agent closes an idle connection. */
async function idleClosed(port: number): Promise<void> {
  const socket = connect(port, "127.0.0.1").resume();
  socket.on("error", () => {});
  socket.write("GET /v1/status/leader HTTP/1.1\r\nHost: agent\r\n\r\n");
  await once(socket, "close");
}

async function watched(t: TestContext, runtime: RuntimeName): Promise<void> {
  const agent = await startAgent({ runtime, config: { http_config: { idle_timeout: "10s" } } });
  t.after(() => agent.kill());
  const over = new AbortController();
  const url = `${agent.base}/v1/watch/kv/a/?recurse`;
  const response = await fetch(url, { signal: over.signal, headers: { "accept-encoding": "gzip" } });
  assert.deepEqual([response.status, response.headers.get("content-type")], [200, "text/event-stream"]);
  const stream = messages(response);
  const next = async (): Promise<string> => {
    const { value } = await stream.next();
    const { Event, Changes = [] } = value as Message;
    return `${Event} ${Changes.map(({ Op }) => Op)}`;
  };
  assert.equal(await next(), "state ");
  for (let round = 0; round < 3; round++) {
    await agent.send("PUT", "/v1/kv/a/b", String(round));
    assert.equal(await next(), "change put");
  }
  await agent.send("DELETE", "/v1/kv/a/b");
  assert.equal(await next(), "change delete");
  // Wait until an ordinary idle connection is closed. Deno never closes them.
  if (runtime !== "deno") await idleClosed(agent.ports.http);
  await agent.send("PUT", "/v1/kv/a/c", "late");
  assert.equal(await next(), "change put");
  over.abort();
  const last = messages(await fetch(url));
  assert.equal(((await last.next()).value as Message).Event, "state");
  let lastSaid = "";
  const ended = (async () => {
    for await (const { Event } of last) lastSaid = Event;
    return lastSaid;
  })().catch(() => "cut");
  // Null would mean that it had to be killed.
  assert.notEqual(await agent.terminate(), null);
  // A watch never ends by itself, so its reader must see either a broken connection or an end message.
  assert.match(await ended, /^(cut|end)$/);
}
