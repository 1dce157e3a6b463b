// Large calls pass through reused memory, and must arrive unchanged.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BodyBudget } from "../../runtimes/peer-body-budget.ts";
import { CALL, type Frame, frameHead, PeerFrameReader } from "../../runtimes/peer-frames.ts";
import { serveStream } from "../../runtimes/peer-stream-server.ts";
import { FORWARD_PATH } from "../../src/rpc/forward/forward-request.ts";
import { MESSAGE_PATH } from "../../src/rpc/wire/raft-message-sender.ts";
import { concat, utf8 } from "../../src/util/bytes.ts";

const pattern = (length: number, seed: number): Uint8Array => new Uint8Array(length).map((_, i) => (i % 251) + seed);
const frame = (id: number, payload: Uint8Array): Uint8Array => concat([frameHead(CALL, id, payload.length), payload]);

function inChunks(bytes: Uint8Array, size: number, take: (chunk: Uint8Array) => void): void {
  for (let at = 0; at < bytes.length; at += size) take(bytes.slice(at, at + size));
}

test("frames are the same however they are cut, and only small chunks are joined", () => {
  const payloads = [16_373, 40_000, 0, 3, 50_000, 0].map(pattern);
  const bytes = concat(payloads.map((payload, id) => frame(id, payload)));
  for (const size of [1, 3, 1400, 8000, 16_382, 16_384, 16_386, 16_400, 65_536]) {
    const frames: Frame[] = [];
    const reader = new PeerFrameReader((each) => frames.push(each));
    inChunks(bytes, size, (chunk) => reader.push(chunk));
    assert.deepEqual(
      frames.map(({ id, payload, rest }) => [id, concat([payload, ...rest])]),
      [...payloads.entries()],
    );
    assert.equal(
      frames.some(({ rest }) => rest.length > 0),
      size >= 8000,
    );
    assert.equal(reader.isPartial, false);
  }
});

for (const [which, path, answer] of [
  ["Raft's call is not overwritten before its answer", MESSAGE_PATH, new Promise<Uint8Array>(() => {})],
  ["a forwarded call is never overwritten", FORWARD_PATH, Promise.resolve(new Uint8Array(0))],
] as const)
  test(which, async () => {
    const bodies: Uint8Array[] = [];
    const handle = (_path: string, body: Uint8Array): Promise<Uint8Array> => {
      bodies.push(body);
      return answer;
    };
    const caller = { from: "10.0.0.2", budget: new BodyBudget(Infinity) };
    const link = serveStream(handle, caller, { write: () => true, close() {} });
    const sent = [40_000, 40_000, 40_000].map(pattern);
    for (const [id, body] of sent.entries()) {
      inChunks(frame(id, concat([Uint8Array.of(path.length), utf8(path), body])), 16_384, (chunk) => link.chunk(chunk));
      await Promise.resolve();
    }
    link.close("the test has ended");
    assert.deepEqual(bodies, sent);
  });
