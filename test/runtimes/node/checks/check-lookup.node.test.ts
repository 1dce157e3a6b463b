// Checks of `localhost` must work while name resolution hangs. Node runs two lookups at a time, and DNS may not reply.
// It needs a process of its own.
import assert from "node:assert/strict";
import dns from "node:dns";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { mock, test } from "node:test";
import { checkLookup } from "../../../../runtimes/node/checks/check-lookup.ts";
import { httpProbeBy } from "../../../../runtimes/node/checks/http-transport.ts";
import { NodePlatform } from "../../../../runtimes/node/platform.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../../src/host/memory-store.ts";

test("a check of localhost makes no DNS lookup", async () => {
  const server = createServer((_request, response) => response.end("well"));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const busy = mock.method(dns, "lookup", (_host: string, _options: object, done: (error: Error) => void) =>
    done(new Error("busy with names that nobody answers for")),
  );
  try {
    const platform = new NodePlatform({
      log: new MemoryLogStore(),
      blobs: new MemoryBlobs(),
      report: () => {},
      wake: () => {},
    });
    await platform.tcp.connect("localhost", port, 60_000);
    const answer = await httpProbeBy({}).request({
      url: `http://localhost:${port}/`,
      method: "GET",
      headers: [],
      body: "",
      followRedirects: false,
      tlsServerName: "",
      tlsSkipVerify: false,
      signal: new AbortController().signal,
    });
    assert.equal(answer.status, 200);
    await answer.body?.cancel();
    await assert.rejects(platform.tcp.connect("elsewhere", port, 60_000), /busy/);
  } finally {
    busy.mock.restore();
    server.closeAllConnections();
    server.close();
  }
});

test("a check does not repeat a pending DNS lookup, even after a timeout", async () => {
  const asked: ((error: Error) => void)[] = [];
  const busy = mock.method(dns, "lookup", (_host: string, _options: object, done: (error: Error) => void) => {
    asked.push(done);
  });
  try {
    const lookup = (host: string): Promise<string> =>
      new Promise((resolve) => checkLookup(host, { all: true }, (error) => resolve(String(error))));
    const waiting = [lookup("silent.example"), lookup("silent.example"), lookup("other.example")];
    for (const turn of [0, 1]) {
      asked[turn]!(new Error("nobody answers"));
      await waiting[2 * turn];
    }
    assert.equal(asked.length, 2);
    assert.deepEqual(await Promise.all(waiting), Array(3).fill("Error: nobody answers"));
    const again = lookup("silent.example");
    assert.equal(asked.length, 3);
    asked[2]!(new Error("nobody answers"));
    await again;
  } finally {
    busy.mock.restore();
  }
});
