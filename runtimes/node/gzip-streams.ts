// Gzip for snapshot files. A `CompressionStream` takes a trip to the thread pool for each 16 KiB, and has no levels.
import type { Transform } from "node:stream";
import type { GzipStreams } from "../../src/platform.ts";
import { type Chunks, slicesOf } from "../../src/util/chunks.ts";

const chunkSize = 256 * 1024;
/** About twice as fast as the default. */
const LEVEL = 3;

/** The platform's `gzipStreams`. */
export const gzipStreams: GzipStreams = {
  async *compress(chunks) {
    yield* through((await import("node:zlib")).createGzip({ chunkSize, level: LEVEL }), chunks);
  },
  async *decompress(chunks) {
    yield* through((await import("node:zlib")).createGunzip({ chunkSize }), chunks);
  },
};

/** Reads one slice ahead. Unlike `pipeline`, it leaves no read of `chunks` pending when it ends. */
async function* through(zlib: Transform, chunks: Chunks): AsyncGenerator<Uint8Array> {
  let wake = (): void => {};
  const changed = (): Promise<void> => new Promise((resolve) => (wake = resolve));
  const notify = (): void => wake();
  for (const event of ["readable", "end", "error"]) zlib.on(event, notify);

  async function* outputUntil(isDone: () => boolean): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (zlib.errored) throw zlib.errored;
      const output = zlib.read() as Buffer | null;
      if (output !== null) yield new Uint8Array(output.buffer, output.byteOffset, output.length);
      else if (zlib.readableEnded || isDone()) return;
      else await changed();
    }
  }

  try {
    for await (const slice of slicesOf(chunks, chunkSize)) {
      yield* outputUntil(() => zlib.writableLength === 0);
      // Only padding can follow the end.
      if (!zlib.readableEnded) zlib.write(slice, notify);
    }
    zlib.end();
    yield* outputUntil(() => false);
  } finally {
    zlib.destroy();
  }
}
