// How much a real link may carry, as a multiple of its payload.
import assert from "node:assert/strict";

/**
 * For transfers that the simulator bounds (test/sim/bounds). Heartbeats and gossip share their links, and add more on
 * a slower machine. So this only shows that real sockets do not make the payload cross twice.
 */
export const CROSSES_ONCE = 2;
/** For code that the simulator does not run: commands, the client's streams, storage, gateways and Workers. */
export const OVERHEAD_MAX = 1.25;

export function assertCarried(carriedBytes: number, payloadBytes: number, overheadMax: number = OVERHEAD_MAX): void {
  const times = carriedBytes / payloadBytes;
  const text = `the link has carried ${times.toFixed(3)} times the payload of ${payloadBytes} bytes`;
  console.log(`${text}, and may carry ${overheadMax.toFixed(2)}`);
  // Less would mean that the payload took another way.
  assert.ok(times > 0.8 && times <= overheadMax, text);
}
