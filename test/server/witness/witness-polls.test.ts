// The replies of a witness that leads arrive in any order.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { decodeBatch, encodeBatch, encodeMessage } from "../../../src/codec/raft-message.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { AppendEntries, AppendResponse } from "../../../src/raft/types.ts";
import { WitnessPolls } from "../../../src/server/witness/witness-polls.ts";

const append = (prevIndex: number, count: number = 0): AppendEntries => ({
  type: "append-entries",
  term: 1,
  prevIndex,
  prevTerm: 1,
  commit: 0,
  round: 1,
  leaseMs: 0,
  entries: Array.from({ length: count }, (_, at) => ({
    index: prevIndex + at + 1,
    term: 1,
    kind: "command",
    data: Uint8Array.of(1),
  })),
});

const refusal = (index: number, term: number = 1): AppendResponse => ({
  type: "append-response",
  term,
  success: false,
  index,
  round: 1,
  lastIndex: 10,
  hintIndex: 10,
  hintTerm: 1,
});

/** A server whose log ends at 10, and that has tried to start this many polls. */
async function polling(count: number) {
  const calls: PromiseWithResolvers<Uint8Array>[] = [];
  const seen: string[] = [];
  const sent: string[] = [];
  let lastIndex = 10;
  const polls = new WitnessPolls(
    {
      client: {
        call(_peer, _path, body) {
          for (const { term, index } of decodeBatch(body as Uint8Array) as AppendResponse[])
            sent.push(`${index} in term ${term}`);
          return calls[calls.push(Promise.withResolvers()) - 1]!.promise;
        },
      },
      timers: new Timers({ now: () => 0, wakeAt() {} }),
      lastIndex: () => lastIndex,
      received(_from, messages) {
        const [{ prevIndex, entries }] = messages as [AppendEntries];
        seen.push(`${prevIndex > lastIndex ? "refused" : "took"} ${prevIndex}`);
        if (prevIndex > lastIndex) polls.send(refusal(prevIndex));
        if (prevIndex === lastIndex) lastIndex += entries.length;
      },
    },
    { id: "witness", address: "https://witness.example" },
  );
  for (let at = 0; at < count; at++) void polls.poll();
  await setImmediate();
  /** Null fails the call. */
  const reply = (at: number, message: AppendEntries | null): Promise<void> => {
    if (message === null) calls[at]!.reject(new Error("lost"));
    else calls[at]!.resolve(encodeBatch([encodeMessage(message)]));
    return setImmediate();
  };
  /** Polls once more, and returns the refusals that have left since the last time. */
  const refusals = async (): Promise<string[]> => {
    void polls.poll();
    await setImmediate();
    return sent.splice(0);
  };
  return { polls, calls, seen, reply, refusals };
}

test("polls do not pile up at a silent witness", async () => {
  assert.equal((await polling(100)).calls.length, 8);
});

test("messages that overtake entries wait for them, but a heartbeat does not", async () => {
  const { seen, reply } = await polling(5);
  await reply(0, append(10));
  await reply(3, append(14));
  await reply(2, append(12, 2));
  await reply(4, append(10));
  assert.deepEqual(seen.splice(0), ["took 10", "took 10"]);
  await reply(1, append(10, 2));
  assert.deepEqual(seen, ["took 10", "took 12", "took 14"]);
});

test("a probe is refused once the entries before it are lost", async () => {
  const { seen, reply } = await polling(3);
  await reply(0, append(10));
  await reply(2, append(14));
  await reply(1, null);
  assert.deepEqual(seen, ["took 10", "refused 14"]);
});

test("a probe for the end of the log is refused at once, and again only after a failed call", async () => {
  const { reply, refusals } = await polling(4);
  await reply(0, append(20));
  await reply(1, append(20));
  assert.deepEqual(await refusals(), ["20 in term 1"]);
  await reply(2, null);
  await reply(3, append(20));
  assert.deepEqual(await refusals(), ["20 in term 1"]);
});

test("probes that came in the replies to votes are also refused only once in a term", async () => {
  const { polls, reply, refusals } = await polling(2);
  polls.send(refusal(20));
  polls.send(refusal(20));
  await reply(0, append(20));
  polls.send(refusal(11));
  polls.send(refusal(20, 2));
  assert.deepEqual(await refusals(), ["20 in term 1", "11 in term 1", "20 in term 2"]);
});
