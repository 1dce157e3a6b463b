import assert from "node:assert/strict";
import { test } from "node:test";
import { EventQueue } from "../event-queue.ts";
import { HostLinks, type LinkSettings } from "./host-links.ts";
import { Tcp } from "./tcp.ts";

/** Connections from one host to another, whose link is the given one. */
function network(settings: LinkSettings, isLost = (): boolean => false) {
  const events = new EventQueue();
  const links = new HostLinks(events, [{ kbits: 0, queueMs: 0, distanceMs: 0 }, settings]);
  links.add("from");
  links.add("to");
  const from = links.of("from")!;
  const to = links.of("to")!;
  const connect = (): Tcp =>
    new Tcp({
      events,
      hasRate: true,
      transmit: (packet) => (isLost() ? packet.lost() : links.carry(from, to, packet, 0)),
      thereMs: () => links.delayMs(from, to),
      backMs: () => links.delayMs(to, from),
    });
  const run = (): void => {
    while (events.step(Infinity));
  };
  return { events, from, to, connect, run };
}

test("simulated TCP fills a thin link, and sends again what its queue drops", () => {
  const { events, from, to, connect, run } = network({ kbits: 1000, queueMs: 100, distanceMs: 20 });
  let readMs = 0;
  connect().write("", 1_000_000, true, () => (readMs = events.now));
  run();
  assert.ok(readMs > 8000 && readMs < 9000, `${readMs} ms`);
  assert.ok(from.up.largeBytes > to.down.largeBytes, "nothing was dropped");
});

test("a small write on another simulated connection waits in the same queue", () => {
  const { events, connect, run } = network({ kbits: 1000, queueMs: 1000, distanceMs: 20 });
  let tookMs = 0;
  connect().write("", 1_000_000, true, () => {});
  events.at(5000, () => connect().write("", 10, false, () => (tookMs = events.now - 5000)));
  run();
  assert.ok(tookMs > 500, `${tookMs} ms`);
});

test("simulated TCP delivers each write once and in order, though packets are lost", () => {
  let packets = 0;
  const { connect, run } = network({ kbits: 1000, queueMs: 100, distanceMs: 20 }, () => ++packets % 3 === 0);
  const tcp = connect();
  const written = Array.from({ length: 100 }, (_, at) => at);
  const read: number[] = [];
  for (const at of written) tcp.write("", 1 + at * 50, false, () => read.push(at));
  run();
  assert.deepEqual(read, written);
});
