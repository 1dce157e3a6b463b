// Unpacks a change stream that was asked for with `?gzip` (docs/watching.md). Its large pieces come as frames: a zero
// byte, a length in eight hexadecimal digits, and that many bytes of gzip. Any other stream passes unchanged.
import { isEdgeRuntime } from "../clock.ts";
import { FRAME_BYTES_MAX } from "../retries-and-timeouts.ts";
import { ClientError } from "../transport.ts";

type Bytes = Uint8Array<ArrayBuffer>;
type Zlib = { gunzipSync(packed: Bytes, options: { maxOutputLength: number }): Uint8Array };

/** Reads the next piece of a body. */
export type ReadPiece = () => Promise<ReadableStreamReadResult<Uint8Array>>;

const LENGTH_DIGITS = 8;
const PIECE_BYTES = 16_384;
const DAMAGED = "the stream is damaged: a proxy may have changed its bytes";

/** True for the error of `unpacked`. */
export const isDamagedFrame = (error: unknown): boolean => error instanceof ClientError && error.message === DAMAGED;

/** False in the edge runtime of Next.js, whose class only throws. */
export const canUnpack = (): boolean => "DecompressionStream" in globalThis && !("EdgeRuntime" in globalThis);

/** Yields the bytes of the stream's text. @throws ClientError with status 200 if a frame is damaged or too large */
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
    const length = Number(`0x${digits.slice(1)}`);
    if (!(length <= FRAME_BYTES_MAX)) throw new ClientError(200, "", DAMAGED);
    const pieces = await take(length);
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
  const { process } = globalThis as { process?: { getBuiltinModule?(name: "zlib"): Zlib | undefined } };
  try {
    const packed = joined(pieces);
    // A stream would wait for the thread pool, which the program may keep busy. Parsing the text takes longer anyway.
    const zlib = isEdgeRuntime() ? undefined : process?.getBuiltinModule?.("zlib");
    return zlib ? zlib.gunzipSync(packed, { maxOutputLength: FRAME_BYTES_MAX }) : await gunzipByStream(packed);
  } catch (cause) {
    throw new ClientError(200, "", DAMAGED, { cause });
  }
}

async function gunzipByStream(packed: Bytes): Promise<Uint8Array> {
  let at = 0;
  // Browsers unpack each piece at once, however large it gets.
  const pull = (stream: ReadableStreamDefaultController<Bytes>): void =>
    at < packed.length ? stream.enqueue(packed.subarray(at, (at += PIECE_BYTES))) : stream.close();
  const reader = new ReadableStream({ pull }).pipeThrough(new globalThis.DecompressionStream("gzip")).getReader();
  const pieces: Uint8Array[] = [];
  for (let bytes = 0; bytes <= FRAME_BYTES_MAX; bytes += pieces.at(-1)!.length) {
    const { done, value } = await reader.read();
    if (done) return joined(pieces);
    pieces.push(value);
  }
  await reader.cancel();
  throw new RangeError("the frame is too large");
}

function joined(pieces: Uint8Array[]): Bytes {
  const whole = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}
