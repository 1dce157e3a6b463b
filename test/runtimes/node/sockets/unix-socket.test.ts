// The HTTP API on Unix sockets, and `write_timeout`, with the listener of the runtime that runs the test.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, linkSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { userInfo } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { cliFetch } from "../../../../runtimes/node/cli/fetch.ts";
import { loadClientOptions } from "../../../../runtimes/node/cli/io.ts";
import type { Handle } from "../../../../runtimes/node/http.ts";
import { errorText } from "../../../../src/cli/error-text.ts";
import { createClient } from "../../../../src/client/client.ts";
import { reply, textReply } from "../../../../src/http/reply.ts";
import { testConfig } from "../../../support/agent.ts";
import { eventually } from "../../../support/eventually.ts";
import { fixture, holder, LOCAL } from "../tls/support.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const { listenHttp }: typeof import("../../../../runtimes/node/http.ts") = await import(
  `../../../../runtimes/${runtime}/http.ts`
);
const { dir, ours, server, portOf } = await fixture();
const tls = holder(server.files);
const TCP = { ...LOCAL, connectionsPerClientMax: 0 };
const at = (name: string, more = {}) => ({
  ...TCP,
  unix: { path: join(dir, name), user: "", group: "", mode: "", ...more },
});
const count: Handle = async (request) => textReply(200, String((await request.body(1e7)).length));

async function put(name: string, bytes: number, scheme = "http"): Promise<number> {
  const send = cliFetch({ unixSocket: join(dir, name), ca: ours.pem, serverName: "server.dc1.consul" });
  return Number(await (await send(`${scheme}://localhost/`, { method: "PUT", body: "x".repeat(bytes) })).text());
}

test("a Unix socket gets the configured owner and mode, serves requests and is removed on close", async () => {
  const { username, uid, gid } = userInfo();
  const group = uid === 0 ? 4242 : gid;
  const options = at("a", { mode: "0620", user: uid === 0 ? "root" : username, group: String(group) });
  const listener = await listenHttp(count, options);
  const file = statSync(options.unix.path);
  const sizes = [await put("a", 3), await put("a", 1e6)];
  await listener.close();
  assert.deepEqual([file.mode & 0o777, file.uid, file.gid, sizes], [0o620, uid, group, [3, 1e6]]);
  assert.ok(!existsSync(options.unix.path));
  const client = createClient(await loadClientOptions({ address: `unix://${dir}/none` }, {}));
  assert.match(String(await client.status.leader().catch(errorText)), /dial unix .*none: connect: no such file/);
});

test("a stale Unix socket is replaced, but a live socket or a regular file is not", async () => {
  const first = await listenHttp(count, at("b"));
  linkSync(join(dir, "b"), join(dir, "dead"));
  await first.close();
  await portOf(listenHttp(count, at("dead")));
  await assert.rejects(listenHttp(count, at("dead")), /the socket is in use/);
  assert.equal(await put("dead", 1), 1);
  writeFileSync(join(dir, "file"), "kept");
  await assert.rejects(listenHttp(count, at("file")), /is not a socket/);
  assert.equal(readFileSync(join(dir, "file"), "utf8"), "kept");
});

test("an invalid path, owner or mode for a Unix socket gets a clear error", async () => {
  await assert.rejects(listenHttp(count, at("x".repeat(120))), /choose a path of at most/);
  await assert.rejects(listenHttp(count, at("missing/a")), /create the directory/);
  await assert.rejects(listenHttp(count, at("c", { group: "no-such-group" })), /unix_sockets.group: cannot find/);
  const settings = { unix_sockets: { mode: "rw" } };
  assert.doesNotThrow(() => testConfig({ settings }));
  assert.throws(() => testConfig({ settings: { ...settings, addresses: { http: "unix://a" } } }), /must be octal/);
});

test("HTTPS on a Unix socket handles several concurrent handshakes", async () => {
  await portOf(tls.listenHttps(count, at("tls")));
  assert.deepEqual(await Promise.all([1, 2, 3].map((bytes) => put("tls", bytes, "https"))), [1, 2, 3]);
});

test("write_timeout disconnects clients that do not read, but not blocking queries", async () => {
  let dropped = 0;
  const endless = () =>
    new ReadableStream({ pull: (body) => body.enqueue(new Uint8Array(1 << 18)), cancel: () => void dropped++ });
  const handle: Handle = ({ target }) =>
    target === "/wait" ? sleep(300, textReply(200, "late")) : reply(200, [], endless());
  const options = { ...TCP, writeTimeoutMs: 80 };
  const port = await portOf(listenHttp(handle, options));
  // `TE` makes `node:http` serve the connection.
  const sockets = ["", "TE: trailers\r\n"].map((header) => {
    const socket = connect(port, "127.0.0.1")
      .pause()
      .on("error", () => {});
    socket.write(`GET / HTTP/1.1\r\nHost: a\r\n${header}\r\n`);
    return socket;
  });
  const session = connectHttp2(`https://127.0.0.1:${await portOf(tls.listenHttps(handle, options))}`, {
    ca: ours.pem,
    servername: "server.dc1.consul",
  });
  try {
    await once(
      session.on("error", () => {}),
      "connect",
    );
    session
      .request()
      .pause()
      .on("error", () => {});
    assert.equal(await (await fetch(`http://127.0.0.1:${port}/wait`)).text(), "late");
    await eventually("all three are dropped", () => dropped === 3);
  } finally {
    for (const each of [...sockets, session]) each.destroy();
  }
});
