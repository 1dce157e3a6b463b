// Large headers and streamed bodies at a real agent with 200 MiB.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { http2Server } from "../../../../runtimes/node/tls/http2.ts";
import { textReply } from "../../../../src/http/reply.ts";
import { eventually } from "../../../support/eventually.ts";
import { RUNTIMES, startAgentProcess, toolCommand } from "../../../support/process.ts";

const LARGE = `X-Large: ${"x".repeat(1_000_000)}\r\n`;
const CHUNKED = "Transfer-Encoding: chunked\r\n\r\n";
const head = (line: string) => `${line} HTTP/1.1\r\nHost: 127.0.0.1\r\n`;
const floods = (index: string | null) => ({
  unfinished: head("GET /v1/kv/a") + LARGE,
  held: `${head(`GET /v1/kv/a?index=${index}`)}${LARGE}\r\n`,
  trailers: `${head("PUT /v1/kv/a")}${CHUNKED}0\r\n${LARGE}`,
});

for (const runtime of RUNTIMES)
  test(`on ${runtime}, headers and streamed bodies count with what has arrived`, async (t) => {
    const command = ["env", "PROCONSUL_MEMORY_LIMIT=200MiB", ...toolCommand(runtime)];
    const agent = await startAgentProcess(command, { role: "server", node: "n1", args: ["-server", "-bootstrap"] });
    t.after(() => agent.stop());
    const send = (bytes: string) => {
      const socket: Socket & { status?: string } = connect(Number(new URL(agent.base).port), "127.0.0.1");
      socket.on("error", () => {}).on("data", (reply) => (socket.status ??= reply.toString("latin1", 9, 12)));
      socket.write(bytes);
      return socket;
    };
    const statusOf = async (socket: ReturnType<typeof send>) => {
      await eventually("a reply comes", () => socket.status !== undefined);
      socket.destroy();
      return socket.status;
    };
    const read = (headers = "") => statusOf(send(`${head("GET /v1/status/leader")}${headers}\r\n`));

    await fetch(`${agent.base}/v1/kv/a`, { method: "PUT" });
    const index = (await fetch(`${agent.base}/v1/kv/a`)).headers.get("x-consul-index");
    for (const [name, bytes] of Object.entries(floods(index))) {
      const sockets = Array.from({ length: 30 }, () => send(bytes));
      // Eight fit in their share.
      await eventually(`${name} ones are refused`, () => sockets.filter(({ status }) => status === "429").length >= 22);
      assert.equal(await read(), "200");
      for (const socket of sockets) socket.destroy();
      await eventually("the room is free again", async () => (await read(LARGE)) === "200");
    }

    // An answered request frees its room, though its connection stays.
    const kept = send("");
    for (let i = 0; i < 12; i++) {
      kept.write(`${head("GET /v1/kv/missing")}${LARGE}\r\n`);
      assert.match(String(await once(kept, "data")), /^HTTP\/1.1 404/);
    }
    kept.destroy();

    const chunk = `${(40_000).toString(16)}\r\n${"x".repeat(40_000)}\r\n`;
    const uploads = Array.from({ length: 60 }, (_, n) => send(head(`PUT /v1/kv/k${n}`) + CHUNKED + chunk));
    assert.equal(await read(), "200");
    for (const socket of uploads) socket.write("0\r\n\r\n");
    assert.deepEqual(new Set(await Promise.all(uploads.map(statusOf))), new Set(["200"]));
  });

test("over HTTP/2, large headers need room until their reply", async (t) => {
  let freeBytes = 20_000;
  const headerRoom = {
    takeForHeaders: (bytes: number) => bytes <= freeBytes && (freeBytes -= bytes) >= 0,
    freeHeaders: (bytes: number) => void (freeBytes += bytes),
  };
  const options = { address: "", port: 0, connectionsPerClientMax: 0, headerRoom };
  const server = createServer(http2Server(() => textReply(200, "ok"), options)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const session = connectHttp2(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  t.after(() => (session.destroy(), void server.close()));
  const status = async (bytes: number) =>
    (await once(session.request({ "x-large": "x".repeat(bytes) }).resume(), "response"))[0][":status"];
  assert.deepEqual([await status(30_000), await status(50_000), await status(10)], [200, 429, 200]);
  await eventually("the room is free again", () => freeBytes === 20_000);
});
