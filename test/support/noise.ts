// Test data that does not compress.
import { Random } from "../../src/util/random.ts";

/** Bytes that look random. The same seed gives the same bytes. */
export function noise(length: number, seed = 1): Buffer<ArrayBuffer> {
  const random = new Random(seed);
  const bytes = Buffer.alloc(length);
  for (let at = 0; at < length; at++) bytes[at] = random.next();
  return bytes;
}
