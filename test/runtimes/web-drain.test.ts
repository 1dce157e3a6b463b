import assert from "node:assert/strict";
import { test } from "node:test";
import { WebDrain } from "../../runtimes/web-drain.ts";
import { type Reply, textReply } from "../../src/http/reply.ts";
import { TestRequest } from "../support/agent.ts";
import { eventually } from "../support/eventually.ts";

test("a stop on Bun.serve waits for a write, but not for an abandoned query, and refuses new requests", async () => {
  const drain = new WebDrain();
  const written = Promise.withResolvers<Reply>();
  const handle = drain.guard(({ method }) => (method === "PUT" ? written.promise : new Promise(() => {})));
  const query = new TestRequest("GET", "/", undefined, {});
  const write = new TestRequest("PUT", "/", "1", {});
  void handle(query);
  void handle(write);
  query.leave();
  drain.begin();
  assert.equal((await handle(write)).status, 503);
  assert.equal(drain.isDone(), false);
  written.resolve(textReply(200, ""));
  await eventually("it is drained", () => drain.isDone());
});
