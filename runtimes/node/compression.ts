// Brotli at its fastest setting, on the thread pool. Node, Bun and Deno all have it.
import type { Compression } from "../../src/platform.ts";

/** The platform's `compression`. */
export const compression: Compression = {
  async compress(bytes) {
    const { brotliCompress, constants } = await import("node:zlib");
    const options = { chunkSize: 1024 * 1024, params: { [constants.BROTLI_PARAM_QUALITY]: 0 } };
    return new Promise((resolve, reject) =>
      brotliCompress(bytes, options, (error, packed) => (error ? reject(error) : resolve(plain(packed)))),
    );
  },
  async decompress(bytes) {
    const { brotliDecompress } = await import("node:zlib");
    return new Promise((resolve, reject) =>
      brotliDecompress(bytes, { chunkSize: 1024 * 1024 }, (error, whole) =>
        error ? reject(error) : resolve(plain(whole)),
      ),
    );
  },
};

const plain = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array => new Uint8Array(buffer, byteOffset, length);
