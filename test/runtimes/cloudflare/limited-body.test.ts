// The size limit of calls between agents.
import assert from "node:assert/strict";
import { test } from "node:test";
import { readCallBody } from "../../../runtimes/cloudflare/datacenter/datacenter-calls.ts";

test("a Worker stops reading a body without Content-Length at the size limit", async () => {
  const mebibyte = new Uint8Array(1024 * 1024);
  let left = 64;
  const body = new ReadableStream({ pull: (stream) => (left-- > 0 ? stream.enqueue(mebibyte) : stream.close()) });
  const request = new Request("http://localhost/rpc/", { method: "POST", body, duplex: "half" } as RequestInit);
  assert.ok((await readCallBody(request)) === null);
  assert.ok(left > 0);
});
