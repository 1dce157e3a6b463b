// Gives Bun before 1.3.3 the compression streams of the web platform, which replies, snapshots and backups need.
// https://compression.spec.whatwg.org
import type { Transform } from "node:stream";

/** Adds `CompressionStream` and `DecompressionStream` to the globals, if they are missing. */
export async function addCompressionStreams(): Promise<void> {
  if ("CompressionStream" in globalThis) return;
  const zlib = await import("node:zlib");
  const packers = { gzip: zlib.createGzip, deflate: zlib.createDeflate, "deflate-raw": zlib.createDeflateRaw };
  const unpackers = { gzip: zlib.createGunzip, deflate: zlib.createInflate, "deflate-raw": zlib.createInflateRaw };
  Object.assign(globalThis, { CompressionStream: classOf(packers), DecompressionStream: classOf(unpackers) });
}

type Format = Exclude<CompressionFormat, "brotli">;

const classOf = (formats: Record<Format, () => Transform>): unknown =>
  class extends TransformStream<Uint8Array, Uint8Array> {
    constructor(format: Format) {
      super(through(formats[format]()));
    }
  };

const through = (zlib: Transform): Transformer<Uint8Array, Uint8Array> => ({
  start(controller) {
    zlib.on("error", (error) => controller.error(error));
    zlib.on("data", (chunk: Uint8Array) => {
      try {
        controller.enqueue(chunk);
      } catch {
        // The reader has left.
        zlib.destroy();
      }
    });
  },
  transform: (chunk) => untilDone(zlib, (done) => zlib.write(chunk, done)),
  flush: () => untilDone(zlib, (done) => zlib.end().once("end", done)),
});

/** A stream that fails may close without calling back. `start` passes its error on. */
function untilDone(zlib: Transform, begin: (done: () => void) => void): Promise<void> {
  return new Promise((resolve) => {
    if (zlib.destroyed) return resolve();
    zlib.once("close", resolve);
    begin(() => {
      zlib.off("close", resolve);
      resolve();
    });
  });
}
