// Truncates and formats check output, using the Consul wording that users and tools expect. Lengths are in UTF-8 bytes.
// A character split by truncation appears as U+FFFD.
import { text, utf8 } from "../util/bytes.ts";

/** Truncates the output that an application sent to its TTL check, keeping the start. */
export function pushedOutput(output: string, maxBytes: number): string {
  // A UTF-16 code unit takes at most 3 bytes, so a short text fits without being measured.
  if (output.length * 3 <= maxBytes) return output;
  const bytes = utf8(output);
  if (bytes.length <= maxBytes) return output;
  return `${text(bytes.subarray(0, maxBytes))} ... (captured ${maxBytes} of ${bytes.length} bytes)`;
}

/** The output of an expired TTL check. `lastOutput` is the output of its last update. */
export function expiredOutput(lastOutput: string): string {
  return lastOutput === "" ? "TTL expired" : `TTL expired (last output before timeout follows): ${lastOutput}`;
}

/** Formats a script's output. `tail` is the final part that the platform captured, and `total` the full size. */
export function capturedOutput(tail: Uint8Array, total: number): string {
  const kept = text(tail);
  return total > tail.length ? `Captured ${tail.length} of ${total} bytes\n...\n${kept}` : kept;
}

const withoutNumbers = (output: string): string =>
  output.replace(/[\w+/=.:-]+/g, (word) => (/\d/.test(word) ? "#" : word));

/** Whether two outputs differ in more than their numbers, times, addresses and IDs. */
export const isOtherReason = (a: string, b: string): boolean => a !== b && withoutNumbers(a) !== withoutNumbers(b);
