// Clients that send or read slowly.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { BEFORE_IDLE_MS, pace } from "../../support/eventually.ts";
import type { AgentProcess } from "../../support/process.ts";
import { RawConnection, requestBytes } from "../../support/raw-http.ts";
import { assertInTime, inTime } from "../../support/time-bounds.ts";
import { runtimeStats } from "./live-suite.ts";

const HEADER_MS_MAX = 25_000;

/**
 * Declares the tests. `agent` is not called until they run. The slowest clients start right away, and the returned
 * function declares the test that checks how they ended.
 */
export function slowClientTests(agent: () => AgentProcess): () => void {
  const slow: { what: string; client: RawConnection }[] = [];
  before(() => {
    for (const [what, bytes] of [
      ["half a request line", "GET /v1/kv"],
      ["a header that never ends", "GET /v1/status/leader HTTP/1.1\r\nHost: h\r\n"],
      [
        "a header that never ends, of a write",
        "PUT /v1/kv/input/slow-header HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n",
      ],
    ] as const) {
      const client = new RawConnection(agent().ports.http);
      client.write(bytes);
      slow.push({ what, client });
    }
    const dripping = new RawConnection(agent().ports.http);
    dripping.write("GET /v1/status/leader HTTP/1.1\r\nHost: h\r\n");
    const drip = setInterval(() => dripping.write("X: y\r\n"), 200);
    dripping.socket.once("close", () => clearInterval(drip));
    slow.push({ what: "a header that comes line by line", client: dripping });
  });

  test("a body that is sent byte by byte is accepted", async () => {
    for (const chunked of [false, true]) {
      const client = new RawConnection(agent().ports.http);
      client.write(
        `PUT /v1/kv/input/dripped HTTP/1.1\r\nHost: h\r\n${chunked ? "Transfer-Encoding: chunked" : "Content-Length: 10"}\r\n\r\n`,
      );
      for (let i = 0; i < 10; i++) {
        client.write(chunked ? "1\r\nx\r\n" : "x");
        await pace(20);
      }
      if (chunked) client.write("0\r\n\r\n");
      assert.equal((await client.next())?.status, 200);
      client.close();
      assert.equal((await agent().send("GET", "/v1/kv/input/dripped?raw")).text, "x".repeat(10));
    }
  });

  test("a slow reader gets the whole reply and does not delay other clients", async () => {
    const value = "v".repeat(400 * 1024);
    for (let i = 0; i < 10; i++) await agent().send("PUT", `/v1/kv/input/read-slowly/${i}`, value);
    const readers = Array.from({ length: 4 }, () => new RawConnection(agent().ports.http));
    for (const reader of readers) {
      reader.socket.pause();
      reader.write(requestBytes("GET", "/v1/kv/input/read-slowly/?recurse"));
    }
    await sleep(300);
    const from = performance.now();
    assert.equal((await agent().send("GET", "/v1/status/leader")).status, 200);
    assertInTime("the other clients are served", performance.now() - from, 2000);
    for (const [at, reader] of readers.entries()) {
      // Half of them disconnect without reading.
      if (at % 2 === 0) {
        reader.close();
        continue;
      }
      reader.socket.resume();
      const answer = await reader.next();
      assert.equal(answer?.status, 200);
      assert.equal((JSON.parse(answer.body.toString()) as unknown[]).length, 10);
      reader.close();
    }
    await agent().send("DELETE", "/v1/kv/input/read-slowly/?recurse");
  });

  test("an unread log stream does not grow the agent's memory", async () => {
    const followers = Array.from({ length: 5 }, () => new RawConnection(agent().ports.http));
    for (const follower of followers) follower.write(requestBytes("GET", "/v1/agent/monitor?loglevel=trace"));
    await sleep(100);
    for (const follower of followers) follower.socket.pause();
    const { rss } = await runtimeStats(agent());
    for (let i = 0; i < 100; i++) await agent().send("PUT", `/v1/agent/service/register`, { Name: `followed-${i}` });
    for (let i = 0; i < 100; i++) await agent().send("PUT", `/v1/agent/service/deregister/followed-${i}`);
    assert.ok((await runtimeStats(agent())).rss - rss < 64 * 1024 * 1024);
    for (const follower of followers) follower.close();
  });

  return () => {
    test("a request whose header never completes times out", async () => {
      for (const { what, client } of slow) {
        assert.equal(await inTime(HEADER_MS_MAX, what, client.ended(BEFORE_IDLE_MS)), true, what);
        const answer = await client.next(0);
        assert.ok(answer === null || answer.status === 408 || answer.status === 400, `${what}: ${answer?.status}`);
      }
      assert.equal((await agent().send("GET", "/v1/kv/input/slow-header")).status, 404);
    });

    test("the test's remaining slow clients close their connections", () => {
      for (const { client } of slow) client.close();
    });
  };
}
