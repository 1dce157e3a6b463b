import assert from "node:assert/strict";
import { test } from "node:test";
import { briefReply, formOf, SharedReply, textReply, toResponse, withHeaders } from "../../src/http/reply.ts";

test("each response of a shared reply has its own headers", async () => {
  const plain = textReply(404, "none", ["X-Twice", "1", "X-Twice", "2"]);
  const shared = new SharedReply(plain);
  const first = toResponse(shared);
  first.headers.set("x-twice", "changed");
  first.headers.delete("vary");
  const expected = toResponse(plain);
  const second = toResponse(shared);
  assert.deepEqual([...second.headers], [...expected.headers]);
  assert.deepEqual([second.status, await second.text()], [404, "none"]);
});

test("a form is made once for a shared reply and its copies, and kept for no other reply", () => {
  let made = 0;
  const make = () => ++made;
  const plain = textReply(200, "a");
  const shared = new SharedReply(plain);
  const copy = withHeaders(shared, []);
  const forms = [shared, shared, copy, copy, plain, plain].map((each) => formOf(each, make));
  assert.deepEqual(forms, [1, 1, 2, 2, 3, 4]);
  // A constant reply must not hold on to every agent that the process has had.
  for (let agents = 0; agents < 100; agents++) formOf(shared, () => agents);
  assert.equal(formOf(shared, make), 5);
});

test("a cached reply frees its large body after a delay, but keeps the body once re-encoded", () => {
  const text = "é".repeat(70_000);
  const timers: (() => void)[] = [];
  let encoded = 0;
  const encode = () => {
    encoded += 1;
    return textReply(200, text);
  };
  const brief = briefReply(encode, { after: (_ms, fire) => timers.push(fire) as never });
  const dressed = withHeaders(brief, ["X-More", "1"]);
  const expected = new TextEncoder().encode(text);
  assert.deepEqual([brief.body, dressed.body, encoded], [expected, expected, 1]);
  timers.pop()!();
  assert.deepEqual([dressed.body, encoded], [expected, 2]);
  assert.deepEqual({ ...brief }, { ...textReply(200, text), body: expected });
  assert.deepEqual([dressed.headers, encoded, timers], [["X-More", "1"], 2, []]);
});
