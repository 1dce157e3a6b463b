import assert from "node:assert/strict";
import { test } from "node:test";
import { send } from "../../../src/features/alerts/server/send.ts";
import { Timers } from "../../../src/host/timers.ts";
import { pagedBody } from "../../support/paged-body.ts";

const sendWith = (fetch) =>
  send(
    { platform: { fetch }, timers: new Timers({ now: () => 0, wakeAt: () => {} }) },
    { url: "http://127.0.0.1/hook", headers: [], body: "{}" },
    new AbortController().signal,
  );

test("a redirect whose status is hidden is final, but an error with similar words is retried", async () => {
  const hidden = await sendWith(async () => ({ type: "opaqueredirect" }));
  assert.deepEqual([hidden.outcome, hidden.error], ["failed", "redirected, and redirects are disabled"]);
  const other = await sendWith(() => Promise.reject(new Error("redirected.example not found")));
  assert.equal(other.outcome, "retry");
});

test("a receiver's long reply is read to its end", async () => {
  const page = pagedBody();
  assert.equal((await sendWith(async () => new Response(page.body))).outcome, "delivered");
  assert.equal(await page.ending, "read");
});
