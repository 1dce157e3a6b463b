// Brotli at its fastest setting, and gzip. Node, Bun and Deno all have them.
import type { Compression } from "../../src/platform.ts";

/** Each chunk of a result takes a trip to the thread pool, and the unused end of the last one is garbage. */
const chunkSizeFor = (likelyBytes: number): number => Math.min(1024 * 1024, 64 * 1024 + (likelyBytes >>> 2));

/** The platform's `compression`. */
export const compression: Compression = {
  async compress(bytes) {
    const { brotliCompress, constants } = await import("node:zlib");
    const options = { chunkSize: chunkSizeFor(bytes.length / 4), params: { [constants.BROTLI_PARAM_QUALITY]: 0 } };
    return new Promise((resolve, reject) =>
      brotliCompress(bytes, options, (error, packed) => (error ? reject(error) : resolve(plain(packed)))),
    );
  },
  async decompress(bytes) {
    const { brotliDecompress } = await import("node:zlib");
    return new Promise((resolve, reject) =>
      brotliDecompress(bytes, { chunkSize: chunkSizeFor(bytes.length * 4) }, (error, whole) =>
        error ? reject(error) : resolve(plain(whole)),
      ),
    );
  },
};

/** A body up to this length is compressed on the event loop, which saves a trip to the thread pool. */
const AT_ONCE_BYTES_MAX = 8 * 1024;

/** The health of 100 instances takes half the time of the default level, and gets a tenth larger. */
const GZIP_LEVEL = 3;

/** The platform's `gzip`. With room for the whole result, it needs one trip to the pool. */
export async function gzip(body: string | Uint8Array): Promise<Uint8Array<ArrayBuffer>> {
  const zlib = await (loadedZlib ??= import("node:zlib"));
  if (body.length <= AT_ONCE_BYTES_MAX)
    return new Uint8Array(zlib.gzipSync(body, { level: GZIP_LEVEL, chunkSize: 1024 }));
  return new Promise((resolve, reject) =>
    zlib.gzip(body, { level: GZIP_LEVEL, chunkSize: Math.min(body.length, 1024 * 1024) }, (error, packed) =>
      // A copy, because the result is kept, and may be a small part of its buffer.
      error ? reject(error) : resolve(new Uint8Array(packed)),
    ),
  );
}

let loadedZlib: Promise<typeof import("node:zlib")> | undefined;

const plain = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array => new Uint8Array(buffer, byteOffset, length);
