// An unreadable reply means that the outcome is unknown. It must not be reported as a bad request or as safe to retry.
// An unreadable call was not carried out.
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "../../../src/codec/value.ts";
import { kvGet, kvPut } from "../../../src/endpoint/kv.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { Peers } from "../../../src/platform.ts";
import { callCommand, callQuery, type CallTarget, FORWARD_PATH } from "../../../src/rpc/forward/forward-request.ts";
import { encodeAnswer } from "../../../src/rpc/wire/envelope.ts";
import { PeerClient, PeerDispatcher } from "../../../src/rpc/wire/peer-calls.ts";
import { RequestIds } from "../../../src/rpc/forward/deduplicate-commands.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { utf8 } from "../../../src/util/bytes.ts";

const identity = { id: "a", datacenter: "dc1", address: "10.0.0.1:8300" };

function target(call: Peers["call"]): CallTarget {
  const client = new PeerClient(
    identity,
    { call },
    new RequestIds((length) => new Uint8Array(length)),
    new Timers({ now: () => 0, wakeAt: () => {} }),
  );
  return { client, peer: { id: "b", address: "10.0.0.2:8300" }, leaderOnly: true, holdMs: 0 };
}

const UNREADABLE: readonly [string, Uint8Array][] = [
  ["nothing", new Uint8Array(0)],
  ["noise", Uint8Array.of(0x7f, 3, 200, 17, 0)],
  ["another version", Uint8Array.of(0x50, 9, 0, 0)],
  ["neither answer nor error", Uint8Array.of(0x50, 1, 7, 0)],
  ["an answer without a value", encodeAnswer(Uint8Array.of(255, 255))],
  ["a truncated answer", encodeAnswer(encode({ value: "a longer text", index: 5 }).subarray(0, 9))],
  ["a malformed answer", encodeAnswer(encode(null))],
  ["an error without a value", Uint8Array.of(0x50, 1, 1, 255)],
  ["a malformed error", Uint8Array.of(0x50, 1, 1, ...encode({ code: 7 }))],
  ["a null error", Uint8Array.of(0x50, 1, 1, ...encode(null))],
  ["text", utf8("HTTP/1.1 400 Bad Request")],
];

for (const [name, bytes] of UNREADABLE)
  test(`RPC: an unreadable reply (${name}) gives an unknown outcome`, async () => {
    const to = target(async () => bytes);
    const put = { key: "a", value: new Uint8Array(1), flags: 0 };
    await assert.rejects(callCommand(to, newRequest(kvPut, put, askedBy(""))), { code: "outcome-unknown" });
    const options = { consistency: "default", index: 0, waitMs: 0 } as const;
    await assert.rejects(callQuery(to, newRequest(kvGet, "a", askedBy(""), options)), { code: "outcome-unknown" });
  });

test("RPC: a call that is corrupted in transit is not run, and may be retried", async () => {
  let served = 0;
  const dispatcher = new PeerDispatcher({ ...identity, id: "b" }, (error) => assert.fail(String(error)));
  dispatcher.serve(FORWARD_PATH, () => {
    served += 1;
    return new Uint8Array(0);
  });
  for (const garble of [
    (bytes: Uint8Array) => bytes.fill(0x7f, 0, 1),
    (bytes: Uint8Array) => bytes.subarray(0, 1),
    (bytes: Uint8Array) => bytes.fill(0xff, 3, 5),
  ]) {
    const { client, peer } = target((_address, path, body) =>
      dispatcher.handle(path, garble(body.slice()), "10.0.0.1"),
    );
    await assert.rejects(client.call(peer, FORWARD_PATH, new Uint8Array(3), 1000), { code: "unreachable" });
  }
  assert.equal(served, 0);
});
