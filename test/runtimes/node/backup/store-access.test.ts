// What a storage sees of the requests of a process.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { processSender } from "../../../../runtimes/node/backup/store-access.ts";
import { StorageLink } from "../../../../runtimes/storage/storage-link.ts";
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
