// Oversized bodies, and declared lengths that do not match the body.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentProcess, RuntimeName } from "../../support/process.ts";
import { RawConnection, requestBytes } from "../../support/raw-http.ts";
import { inTime } from "../../support/time-bounds.ts";

const KIB_512 = 512 * 1024;
/** The body limit of each kind of route. */
const ROUTES: readonly (readonly [method: string, path: string, bytesMax: number])[] = [
  ["PUT", "/v1/kv/input/large", KIB_512],
  ["PUT", "/v1/catalog/register", KIB_512],
  ["PUT", "/v1/catalog/deregister", KIB_512],
  ["PUT", "/v1/agent/service/register", KIB_512],
  ["PUT", "/v1/agent/check/register", KIB_512],
  ["PUT", "/v1/agent/check/update/c", KIB_512],
  ["PUT", "/v1/session/create", KIB_512],
  ["POST", "/v1/query", KIB_512],
  ["PUT", "/v1/coordinate/update", KIB_512],
  ["PUT", "/v1/config", KIB_512],
  ["PUT", "/v1/txn", 2 * KIB_512],
  ["PUT", "/v1/event/fire/e", 300],
];

/** Declares the tests. `agent` is not called until they run. */
export function bodyTests(agent: () => AgentProcess, runtime: RuntimeName): void {
  const connection = (): RawConnection => new RawConnection(agent().ports.http);

  for (const [method, path, bytesMax] of ROUTES) {
    test(`${method} ${path} returns 413 above ${bytesMax} bytes, declared or chunked`, async () => {
      const body = Buffer.alloc(bytesMax + 1, " ");
      for (const headers of ["Content-Length: ", "Transfer-Encoding: chunked"]) {
        const chunked = headers.startsWith("T");
        const client = connection();
        client.write(`${method} ${path} HTTP/1.1\r\nHost: h\r\n${headers}${chunked ? "" : body.length}\r\n\r\n`);
        if (chunked) client.write(`${body.length.toString(16)}\r\n`);
        client.write(body);
        if (chunked) client.write("\r\n0\r\n\r\n");
        const answer = await client.next();
        client.close();
        assert.equal(answer?.status, 413, headers);
        assert.match(answer.body.toString(), /too large/, headers);
      }
    });
  }

  test("a body at the size limit is accepted", async () => {
    assert.equal((await agent().send("PUT", "/v1/kv/input/largest", Buffer.alloc(KIB_512, "x"))).text.trim(), "true");
    assert.equal((await agent().send("PUT", "/v1/event/fire/largest", "x".repeat(300))).status, 200);
    await agent().send("DELETE", "/v1/kv/input/largest");
  });

  test("a Content-Length of 10 GB is refused before the body arrives", async () => {
    for (const path of ["/v1/kv/input/large", "/v1/catalog/register", "/v1/txn"]) {
      const client = connection();
      client.write(`PUT ${path} HTTP/1.1\r\nHost: h\r\nContent-Length: 10737418240\r\n\r\nten bytes.`);
      assert.equal((await inTime(3000, "the refusal", client.next()))?.status, 413, path);
      client.close();
    }
  });

  const lingers = { skip: runtime === "bun" ? "Bun closes such a connection itself" : false };
  test("a client with Connection: close can send an oversized body and still read the error", lingers, async () => {
    const client = connection();
    const body = Buffer.alloc(2 * 1024 * 1024, "x");
    client.write(
      `PUT /v1/kv/input/large HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n`,
    );
    client.write(body.subarray(0, 1_000_000));
    assert.equal((await client.next())?.status, 413);
    // The connection must stay open, because many clients read the reply only after sending the whole body.
    await agent().send("GET", "/v1/status/leader");
    assert.equal(client.closed, false);
    client.write(body.subarray(1_000_000));
    assert.equal(await client.ended(), true);
  });

  test("an endless chunked body is refused at the limit without buffering", async () => {
    const client = connection();
    client.write("PUT /v1/kv/input/endless HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n");
    const chunk = Buffer.concat([Buffer.from("10000\r\n"), Buffer.alloc(65_536, "x"), Buffer.from("\r\n")]);
    let sent = 0;
    while (!client.closed && sent < 128 * 1024 * 1024) {
      sent += 65_536;
      if (!client.socket.write(chunk))
        await new Promise<void>((resolve) => void client.socket.once("drain", resolve).once("close", resolve));
    }
    assert.equal((await client.next())?.status, 413);
    client.close();
    assert.equal((await agent().send("GET", "/v1/kv/input/endless")).status, 404);
  });

  test("bytes beyond Content-Length are not part of the request", async () => {
    const client = connection();
    client.write(
      "PUT /v1/kv/input/short HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello, and this is no request\r\n\r\n",
    );
    assert.equal((await client.next())?.status, 200);
    const second = await client.next();
    assert.ok(second === null || second.status >= 400, String(second?.status));
    assert.equal(await client.ended(), true);
    assert.equal((await agent().send("GET", "/v1/kv/input/short?raw")).text, "hello");
  });

  test("a client that disconnects in the middle of a body writes nothing", async () => {
    for (const path of ["/v1/kv/input/cut", "/v1/txn", "/v1/catalog/register"]) {
      const declared = connection();
      declared.write(`PUT ${path} HTTP/1.1\r\nHost: h\r\nContent-Length: 100\r\n\r\nhalf`);
      const chunked = connection();
      chunked.write(`PUT ${path} HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n`);
      // The reply to a later request shows that both have arrived.
      await agent().send("GET", "/v1/status/leader");
      declared.close();
      chunked.close();
    }
    assert.equal((await agent().send("GET", "/v1/kv/input/cut")).status, 404);
  });

  test("the body of a GET is not parsed as the next request", async () => {
    const client = connection();
    client.write(
      requestBytes(
        "GET",
        "/v1/status/leader",
        "PUT /v1/kv/input/smuggled HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\nx",
      ),
    );
    assert.equal((await client.next())?.status, 200);
    client.write(requestBytes("GET", "/v1/kv/input/smuggled"));
    assert.equal((await client.next())?.status, 404);
    client.close();
  });
}
