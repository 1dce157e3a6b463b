// What a storage sees of the requests of a process.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { processSender } from "../../../../runtimes/node/backup/store-access.ts";
import { snapshotStorage } from "../../../../runtimes/node/cli/snapshot-storage.ts";
import { StorageLink } from "../../../../runtimes/storage/storage-link.ts";
import { loginHeaders } from "../../../../runtimes/storage/web-store.ts";
import { HUNG_MS } from "../../../support/eventually.ts";

test("a large upload has the same User-Agent and Accept as a small one", async () => {
  const server = createServer((request, response) => {
    const { accept, "user-agent": agent } = request.headers;
    request.resume().on("end", () => response.setHeader("Connection", "close").end(`${agent} ${accept}`));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/a`);
  const { fetch } = processSender({}, new StorageLink(HUNG_MS, () => {}));
  const put = async (bytes: number) => (await fetch(url, { method: "PUT", body: new Uint8Array(bytes) })).text();
  try {
    assert.equal(await put(1_000_000), await put(10));
  } finally {
    server.close();
  }
});

test("the user and password in a snapshot's URL become basic authentication", async () => {
  const seen: string[] = [];
  const server = createServer((request, response) => {
    seen.push(`${request.method} ${request.url} ${request.headers.authorization}`);
    request.resume().on("end", () => response.setHeader("Connection", "close").end("x"));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const { port } = server.address() as AddressInfo;
    const storage = await snapshotStorage(`http://ada:p%40%C3%BC@127.0.0.1:${port}/saved`, {});
    await storage.set("a.snap", new Uint8Array(1));
    await storage.get("a.snap");
  } finally {
    server.close();
  }
  const login = `Basic ${Buffer.from("ada:p@ü").toString("base64")}`;
  assert.deepEqual(seen, [`PUT /saved/a.snap ${login}`, `GET /saved/a.snap ${login}`]);
});

test("a percent sign that begins no escape stays in the password", () => {
  assert.deepEqual(loginHeaders(new URL("http://ada:50%zz@a")), { authorization: `Basic ${btoa("ada:50%zz")}` });
});
