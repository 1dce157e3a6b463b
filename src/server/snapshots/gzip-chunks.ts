// Compresses and decompresses only as fast as the result is read. workerd's streams accept any amount of input and
// buffer the output, so with `pipeThrough` a whole snapshot would pile up in memory.
import { type Chunks, slicesOf } from "../../util/chunks.ts";

/** Gzip expands at most a thousandfold, so this bounds what one write can produce. */
const PACKED_SLICE_BYTES = 8 * 1024;
const PLAIN_SLICE_BYTES = 256 * 1024;
/** Deno answers even an empty write with a few bytes. They do not show that more is waiting. */
const FLUSH_BYTES_MAX = 64;
const NOTHING = new Uint8Array(0);

/** Compresses. */
export const gzipChunks = (chunks: Chunks): AsyncGenerator<Uint8Array> =>
  paced(new CompressionStream("gzip"), slicesOf(chunks, PLAIN_SLICE_BYTES));

/** Decompresses. Each runtime throws its own error for damaged input. */
export const gunzipChunks = (chunks: Chunks): AsyncGenerator<Uint8Array> =>
  paced(new DecompressionStream("gzip"), slicesOf(chunks, PACKED_SLICE_BYTES));

/** Writes the next slice once the output has run dry. */
async function* paced(
  stream: CompressionStream | DecompressionStream,
  slices: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  // The types of compression streams and byte streams disagree about shared memory.
  const { readable, writable } = stream as unknown as ReadableWritablePair<Uint8Array, Uint8Array>;
  const reader = readable.getReader();
  const writer = writable.getWriter();
  let reading = handled(reader.read());
  try {
    for await (const slice of slices) {
      let writing = writer.write(slice);
      // An empty write takes a turn, in which waiting output would arrive. If none does, there is none.
      for (let isDry = false; ;) {
        const next = await Promise.race([reading, writing]);
        if (next === undefined || next.done) {
          if (isDry) break;
          isDry = true;
          writing = writer.write(NOTHING);
          continue;
        }
        if (next.value.length > FLUSH_BYTES_MAX) isDry = false;
        reading = handled(reader.read());
        yield next.value;
      }
    }
    const closing = handled(writer.close());
    for (let next = await reading; !next.done; next = await reader.read()) yield next.value;
    await closing;
  } finally {
    void handled(reader.cancel());
  }
}

/** Marks a promise as handled, because it may fail before it is awaited. */
function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}
