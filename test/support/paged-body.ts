// A reply of 400 KB, as large as a page of metrics, that tells whether its reader hung up.
import { utf8 } from "../../src/util/bytes.ts";

/** Every line is different. */
export const PAGE: string = Array.from({ length: 40_000 }, (_, at) => `${String(at).padStart(9, "0")}\n`).join("");

/** `start` and then `PAGE`, in chunks that are made only when they are asked for. */
export function pagedBody(start = ""): { body: ReadableStream<Uint8Array>; ending: Promise<"read" | "cancelled"> } {
  const bytes = utf8(start + PAGE);
  const { promise: ending, resolve } = Promise.withResolvers<"read" | "cancelled">();
  let at = 0;
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      if (at < bytes.length) return controller.enqueue(bytes.subarray(at, (at += 3000)));
      controller.close();
      resolve("read");
    },
    cancel: () => resolve("cancelled"),
  });
  return { body, ending };
}
