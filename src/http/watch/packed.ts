// `?gzip`: the large pieces of an event stream, each compressed by itself (docs/watching.md). A `Content-Encoding`
// would need a compressor for each idle stream, which Workers cannot flush, and proxies hold such a body back.
import { gzipWhole } from "../../host/gzip-whole.ts";
import type { Platform } from "../../platform.ts";
import { utf8 } from "../../util/bytes.ts";
import { acceptsGzip, GZIP_BYTES_MIN } from "../gzip.ts";
import type { Context } from "../handler-context.ts";

type Chunk = Uint8Array<ArrayBuffer>;

/** Turns text of the stream into the bytes to send. */
export type StreamEncoder = (text: string) => Chunk | Promise<Chunk>;

const asText: StreamEncoder = (text) => utf8(text) as Chunk;

/** A frame is a zero byte, which no message has, then its length in eight hexadecimal digits, and then the gzip. */
export async function frameOf(piece: string | Uint8Array, gzip: Platform["gzip"] = gzipWhole): Promise<Chunk> {
  const packed = await gzip(piece);
  const head = utf8(`\0${packed.length.toString(16).padStart(8, "0")}`);
  const frame = new Uint8Array(head.length + packed.length);
  frame.set(head);
  frame.set(packed, head.length);
  return frame;
}

/** Sends large texts as frames. The readers of one change ask at the same time, so they share the work. */
export function asFrames(gzip: Platform["gzip"]): StreamEncoder {
  const packing = new Map<string, Promise<Chunk>>();
  return (text) => {
    if (text.length < GZIP_BYTES_MIN) return asText(text);
    return packing.getOrInsertComputed(text, () => frameOf(text, gzip).finally(() => packing.delete(text)));
  };
}

const encoders = new WeakMap<object, StreamEncoder>();

/** How a request wants its stream. A reader in the same process has no use for frames, and accepts no gzip. */
export function encodingFor({ agent: { platform }, query, request }: Context): StreamEncoder {
  if (!query.has("gzip") || !acceptsGzip(request)) return asText;
  return encoders.getOrInsertComputed(platform, () => asFrames(platform.gzip));
}
