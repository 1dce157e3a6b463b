// A server's replies on a tunnel, whose far end answers pings only when the test says so.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTunnelMessage, type TunnelPart } from "../../../src/features/invited-worker/tunnel-messages.ts";
import { TunnelReplies } from "../../../src/features/invited-worker/tunnel-replies.ts";
import { concat } from "../../../src/util/bytes.ts";

const LARGE = Uint8Array.from({ length: 1_000_000 }, (_, at) => at % 251);

function tunnel() {
  const parts: TunnelPart[] = [];
  const pings: (() => void)[] = [];
  let nowMs = 0;
  const replies = new TunnelReplies(
    {
      send: (text) => void parts.push(decodeTunnelMessage(text) as TunnelPart),
      ping: (answered) => void pings.push(answered),
    },
    () => nowMs,
  );
  /** Lets round trips of 50 ms pass until nothing more is sent. Returns their number. */
  const drain = (): number => {
    for (; pings.length > 0;) {
      nowMs += 50;
      for (const answered of pings.splice(0)) answered();
    }
    return nowMs / 50;
  };
  return { replies, parts, drain };
}

test("shorter replies get past a large one, and all arrive whole", async () => {
  const { replies, parts, drain } = tunnel();
  const bodies = { large: LARGE, medium: LARGE.subarray(0, 50_000), empty: new Uint8Array(0) };
  const sent = Object.entries(bodies).map(([id, body]) => replies.send(id, body));
  drain();
  await Promise.all(sent);
  const ends = parts.filter(({ isLast }) => isLast).map(({ id }) => id);
  assert.deepEqual(ends, ["empty", "medium", "large"]);
  for (const [id, body] of Object.entries(bodies))
    assert.deepEqual(concat(parts.filter((part) => part.id === id).map(({ data }) => data)), body);
});

test("on a fast link a large reply needs few round trips, and few billed parts", () => {
  const { replies, parts, drain } = tunnel();
  void replies.send("large", LARGE);
  const roundTrips = drain();
  assert.ok(roundTrips <= 8 && parts.length <= 40, `${roundTrips} round trips, ${parts.length} parts`);
});

test("a closed socket ends the replies that wait", async () => {
  const { replies, parts, drain } = tunnel();
  const sent = replies.send("large", LARGE);
  replies.close();
  await Promise.all([sent, replies.send("later", LARGE)]);
  drain();
  assert.equal(parts.length, 1);
});
