// Unpacks a change stream that was asked for with `?gzip` (docs/watching.md). Its large pieces come as frames: a zero
// byte, a length in eight hexadecimal digits, and that many bytes of gzip. Any other stream passes unchanged.
import { ClientError } from "../transport.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** Reads the next piece of a body. */
export type ReadPiece = () => Promise<ReadableStreamReadResult<Uint8Array>>;

const LENGTH_DIGITS = 8;
const DAMAGED = "the stream is damaged: a proxy may have changed its bytes";

/** True for the error of `unpacked`. */
export const isDamagedFrame = (error: unknown): boolean => error instanceof ClientError && error.message === DAMAGED;

/** False before Bun 1.3.3, and in the edge runtime of Next.js, whose class only throws. */
export const canUnpack = (): boolean => "DecompressionStream" in globalThis && !("EdgeRuntime" in globalThis);

/** Yields the bytes of the stream's text. @throws ClientError with status 200 if a frame is damaged */
export async function* unpacked(read: ReadPiece): AsyncGenerator<Uint8Array, void, undefined> {
  let rest: Uint8Array = new Uint8Array();
  /** False at the end of the stream. */
  const hasMore = async (): Promise<boolean> => {
    while (!rest.length) {
      const { done, value } = await read();
      if (done) return false;
      rest = value;
    }
    return true;
  };
  const takeUpTo = (count: number): Uint8Array => {
    const taken = rest.subarray(0, count);
    rest = rest.subarray(count);
    return taken;
  };
  const take = async (count: number): Promise<Uint8Array[] | undefined> => {
    const pieces: Uint8Array[] = [];
    for (let left = count; left > 0; left -= pieces.at(-1)!.length) {
      if (!(await hasMore())) return;
      pieces.push(takeUpTo(left));
    }
    return pieces;
  };
  const takeFrame = async (): Promise<Uint8Array | undefined> => {
    const head = await take(1 + LENGTH_DIGITS);
    if (!head) return;
    const digits = head.map((piece) => String.fromCharCode(...piece)).join("");
    const pieces = await take(Number(`0x${digits.slice(1)}`));
    return pieces && gunzip(pieces);
  };
  while (await hasMore()) {
    const frameAt = rest.indexOf(0);
    const text = frameAt ? takeUpTo(frameAt < 0 ? rest.length : frameAt) : await takeFrame();
    if (!text) return;
    yield text;
  }
}

async function gunzip(pieces: Uint8Array[]): Promise<Uint8Array> {
  try {
    const packed = new ReadableStream<Bytes>({
      start(stream) {
        for (const piece of pieces) stream.enqueue(piece as Bytes);
        stream.close();
      },
    });
    const text = packed.pipeThrough(new globalThis.DecompressionStream("gzip"));
    return new Uint8Array(await new Response(text).arrayBuffer());
  } catch (cause) {
    throw new ClientError(200, "", DAMAGED, { cause });
  }
}
