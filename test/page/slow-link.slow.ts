// The web page in Chromium behind a proxy that counts bytes, or passes them on slowly.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, test, type TestContext } from "node:test";
import type { Browser } from "playwright-core";
import { eventually, pace } from "../support/eventually.ts";
import { launchBrowser, Visitor } from "./browser.ts";
import { send, startPageAgent } from "./scene.ts";

let browser: Browser;
before(async () => void (browser = await launchBrowser()));
after(() => browser?.close());

type Pass = (path: string, from: IncomingMessage, to: ServerResponse) => unknown;

async function behindProxy(t: TestContext, pass: Pass) {
  const agent = await startPageAgent({ args: ["-ui"] });
  t.after(() => agent.stop());
  const proxy = createServer((asked, reply) => {
    const { method, headers, url = "" } = asked;
    const onward = request(agent.base + url, { method, headers }, (answer) => {
      reply.writeHead(answer.statusCode!, answer.headers);
      pass(url, answer, reply);
    });
    asked.pipe(onward.on("error", () => reply.destroy()));
  }).listen(0, "127.0.0.1");
  t.after(() => proxy.close().closeAllConnections());
  await once(proxy, "listening");
  return { agent, base: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
}

test("the web page gets a large change compressed", async (t) => {
  let streamed: number | undefined;
  const { agent, base } = await behindProxy(t, (path, from, to) => {
    if (from.headers["content-type"] === "text/event-stream" && path.includes("color"))
      from.on("data", (piece: Buffer) => (streamed = (streamed ?? 0) + piece.length));
    from.pipe(to);
  });
  await send(agent, "PUT", "kv/color", "blue");
  await using visitor = await Visitor.open(browser, `${base}/ui/dc1/kv/color`);
  await visitor.sees("blue", ".code");
  await eventually("the stream", () => streamed !== undefined);
  await send(agent, "PUT", "kv/color", "green, ".repeat(10_000));
  await visitor.sees("green, green", ".code");
  assert.ok(streamed! < 20_000, `${streamed} bytes`);
});

test("the web page waits for a reply that arrives for longer than its limit on silence", async (t) => {
  const PIECES = 7;
  let sent = 0;
  const { base } = await behindProxy(t, async (path, from, to) => {
    if (!path.startsWith("/v1/internal/ui/self")) return from.pipe(to);
    const body = Buffer.concat(await from.toArray());
    const size = Math.ceil(body.length / PIECES);
    for (let piece = 0; piece < PIECES; piece++) {
      await pace(5000);
      to.write(body.subarray(piece * size, (piece + 1) * size));
      sent++;
    }
    return to.end();
  });
  await using visitor = await Visitor.open(browser, `${base}/ui/dc1/now`);
  await visitor.sees("No problems");
  assert.equal(sent, PIECES);
});
