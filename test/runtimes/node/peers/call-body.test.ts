import assert from "node:assert/strict";
import { PassThrough, Readable } from "node:stream";
import { test } from "node:test";
import { CallBodies } from "../../../../runtimes/node/peers/call-body.ts";
import { cipher } from "../../../../runtimes/node/cipher.ts";
import { NOBODY, Seal } from "../../../../src/rpc/seal/seal.ts";
import { startTestAgent } from "../../../support/agent.ts";

const MIB = 1024 * 1024;
const FORWARD = "/rpc/1/forward";
const sent = (mebibytes) => Readable.from(Array.from({ length: mebibytes }, (_, at) => Buffer.alloc(MIB, at)));
const echo = async (body) => body;

test("only RPC paths for writes and restores accept large calls", async () => {
  const calls = new CallBodies(40 * MIB);
  for (const path of [FORWARD, "/raft/1/message"]) assert.equal(calls.refusal({ path, bytes: 30 * MIB }), null, path);
  const path = "/raft/1/snapshot";
  assert.equal(calls.refusal({ path, bytes: 4 * MIB }), null);
  assert.equal(await calls.answer(new PassThrough(), { path, bytes: 4 * MIB + 1 }, echo), 413);
  await assert.rejects(calls.answer(sent(5), { path, bytes: Number.NaN }, echo), /too large/);
});

test("a large RPC call arrives intact, and counts against the memory budget until it is answered", async () => {
  const calls = new CallBodies(30 * MIB);
  const call = { path: FORWARD, bytes: 20 * MIB };
  const body = await calls.answer(sent(20), call, async (first) => {
    assert.equal(await calls.answer(new PassThrough(), call, echo), 429);
    assert.equal(await calls.answer(sent(17), { ...call, bytes: Number.NaN }, echo), 429);
    assert.equal((await calls.answer(sent(16), { ...call, bytes: 16 * MIB }, echo)).length, 16 * MIB);
    return first;
  });
  assert.equal(body.length, 20 * MIB);
  for (let at = 0; at < 20; at += 1) assert.deepEqual([body[at * MIB], body[(at + 1) * MIB - 1]], [at, at]);
  assert.equal(calls.refusal(call), null);
});

test("a large RPC call is buffered in full only if it is encrypted with the agent's key", async (t) => {
  const ours = new Uint8Array(32).fill(1);
  const other = new Uint8Array(32).fill(2);
  const settings = { encrypt: Buffer.from(ours).toString("base64") };
  const { agent, platform, stop } = await startTestAgent({ settings, platform: { cipher } });
  t.after(stop);
  const sealed = async (key) =>
    (await new Seal({ keys: [key], name: "n", platform }).request(FORWARD, NOBODY, new Uint8Array(99))).bytes;
  const starts = [await sealed(ours), await sealed(other), new Uint8Array(99)];
  assert.deepEqual(
    starts.map((start) => agent.encryption.refuses(start)),
    [false, true, true],
  );
  const call = { path: FORWARD, bytes: 20 * MIB, refuses: (start) => agent.encryption.refuses(start) };
  assert.equal((await new CallBodies(30 * MIB).answer(sent(20), call, echo)).length, 5 * MIB);
});
