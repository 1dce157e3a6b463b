// Kills a real agent while a client uses it. The client keeps its cache, keeps calling instances, and reconnects.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { createClient, json } from "../../src/client/index.ts";
import { eventually, startAgent, temporaryDir } from "../support/process.ts";

const CALLS = 100;

test("lookups and calls succeed while the agent is down, and the client reconnects to a new agent", async () => {
  const service = createServer((_, response) => response.end("here"));
  await new Promise<void>((resolve) => service.listen(0, "127.0.0.1", resolve));
  const { port } = service.address() as AddressInfo;
  const dir = temporaryDir();
  const first = await startAgent({ dataDir: dir.path });
  const { ports } = first;
  const consul = createClient({ address: first.base });
  let second: Awaited<ReturnType<typeof startAgent>> | null = null;
  try {
    const node = { Node: "outside", Address: "127.0.0.1" };
    await consul.register({ Name: "web", Address: "127.0.0.1", Port: port }, { node, background: false });
    await consul.kv.entry("flag", json<boolean>()).set(true);
    const web = consul.discover("web");
    const flag = consul.kv.follow("flag", json<boolean>());
    await Promise.all([web.ready(), flag.ready()]);
    await first.kill();
    await eventually("the client knows that nobody is there", () => web.lookup().error !== null);
    const { ageMs } = web.lookup();
    for (let call = 0; call < CALLS; call += 1) {
      const { value, stale } = web.lookup();
      assert.deepEqual([value.length, stale, flag.lookup().value], [1, true, true]);
      assert.equal(await (await web.fetch("/")).text(), "here");
    }
    await eventually("what it knows grows older", () => web.lookup().ageMs > ageMs);
    second = await startAgent({ dataDir: dir.path, ports });
    await eventually("the client is up to date again", () => !web.lookup().stale && !flag.lookup().stale);
    await consul.kv.entry("flag", json<boolean>()).set(false);
    await eventually("changes come again", () => flag.lookup().value === false);
  } finally {
    await consul.close();
    await first.kill();
    await second?.kill();
    service.closeAllConnections();
    service.close();
    dir.remove();
  }
});
