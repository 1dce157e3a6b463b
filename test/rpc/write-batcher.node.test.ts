// A follower forwards the writes of one turn in one call.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "../../src/codec/value.ts";
import { BATCH, FORWARD_PATH, type WireRequest } from "../../src/rpc/forward-request.ts";
import { decodeRequest, encodeError } from "../../src/rpc/envelope.ts";
import { notLeader } from "../../src/rpc/errors.ts";
import { OperationalError } from "../../src/types/error.ts";
import { Random } from "../../src/util/random.ts";
import { Cluster, type Node } from "../server/cluster.ts";

type Write = [method: string, target: string, body: string];

/** A group, with the names of the calls that one follower forwards. `onBatch` can answer a batch in the leader's place. */
async function group(
  seed: number,
  onBatch: (deliver: () => Promise<Uint8Array>) => Promise<Uint8Array> = (deliver) => deliver(),
) {
  const cluster = await Cluster.start(3, { seed });
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader) as Node;
  const calls: string[] = [];
  const carry = cluster.carry.bind(cluster);
  await cluster.advance(5000);
  cluster.carry = (sender, address, path, bytes, timeoutMs) => {
    const deliver = () => carry(sender, address, path, bytes, timeoutMs);
    if (sender !== follower || path !== FORWARD_PATH) return deliver();
    const { name } = decode(decodeRequest(bytes).body) as WireRequest;
    if (name === BATCH || name.startsWith("kv.")) calls.push(name);
    return name === BATCH ? onBatch(deliver) : deliver();
  };
  const send = async (writes: readonly Write[]) =>
    (await cluster.run(Promise.all(writes.map((write) => follower.fetch(...write))))).map(
      ({ status, text }) => `${status} ${text}`,
    );
  const stored = () => leader.server.state.kvList("").value.map(({ Key, Value }) => `${Key}=${Value.join()}`);
  return { cluster, calls, send, stored };
}

const creates = (prefix: string, value = "x"): Write[] =>
  [1, 2, 3].map((n) => ["PUT", `/v1/kv/${prefix}${n}?cas=0`, value]);
const ALL_TRUE = ["200 true", "200 true", "200 true"];

test("random writes give the same results with and without batching, even with duplicate calls", async () => {
  const together = await group(1);
  const alone = await group(1);
  together.cluster.doubling = 1;
  const random = new Random(7);
  const queries = ["", "?cas=0", "?cas=1", "?acquire=00000000-0000-4000-8000-000000000000"];
  const outcomes = new Set<string>();
  for (let round = 0; round < 10; round++) {
    const writes = Array.from({ length: 12 }, (_, at): Write => [
      "PUT",
      `/v1/kv/${round}/${random.next() % 4}${queries[random.next() % 4]}`,
      String(at),
    ]);
    const expected = [];
    for (const write of writes) expected.push(...(await alone.send([write])));
    assert.deepEqual(await together.send(writes), expected);
    for (const outcome of expected) outcomes.add(outcome.slice(0, 8));
  }
  assert.equal(outcomes.size, 3, "writes succeeded, failed their comparison and were refused");
  assert.deepEqual(together.stored(), alone.stored());
  assert.deepEqual(together.calls, Array(10).fill(BATCH));
  assert.ok(!alone.calls.includes(BATCH));
  await together.cluster.stop();
  await alone.cluster.stop();
});

test("batched writes: retrying an already applied batch returns the original results", async () => {
  let batches = 0;
  const { cluster, send } = await group(3, async (deliver) => {
    const reply = await deliver();
    return batches++ === 0 ? encodeError(notLeader()) : reply;
  });
  assert.deepEqual(await send(creates("a")), ALL_TRUE);
  await cluster.stop();
});

test("batched writes: a lost reply fails every write in the batch, without a retry", async () => {
  const { cluster, calls, send } = await group(4, () =>
    Promise.reject(new OperationalError("outcome-unknown", "lost")),
  );
  assert.deepEqual([await send(creates("a")), calls], [Array(3).fill("500 lost"), [BATCH]]);
  await cluster.stop();
});

test("batched writes: large writes are split over several calls", async () => {
  const { cluster, calls, send } = await group(5);
  assert.deepEqual([await send(creates("a", "x".repeat(200_000))), calls], [ALL_TRUE, [BATCH, "kv.put"]]);
  await cluster.stop();
});
