// Gives the runtime's CRC-32C to the core. Only servers sum enough bytes to be worth loading `node:zlib`.
import { nativeHash } from "../../../src/util/native-hash.ts";

/** Node 26.15 has the function. Where it is missing, as on Bun and Deno, the core's own gives the same checksums. */
export function offerNativeCrc(): void {
  nativeHash.crc32c ??= (process.getBuiltinModule("node:zlib") as Pick<typeof nativeHash, "crc32c">).crc32c;
}
