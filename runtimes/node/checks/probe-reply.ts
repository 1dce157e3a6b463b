// The reply to an HTTP probe. It reads and unpacks only as much as is asked for, and then closes the connection.
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import type { Redirectable } from "../../../src/agent/local/probe-redirects.ts";
import type { Incoming, OutgoingRequest } from "./http1-request.ts";
import { escaped } from "./request-target.ts";

type Reader = NonNullable<Redirectable["reader"]>;

const END = { done: true, value: undefined } as const;
const EMPTY: Reader = { read: async () => END, cancel: async () => {} };

/** A reply whose body is unread. */
export class ProbeReply implements Redirectable {
  readonly status: number;
  readonly reason: string;
  readonly location: string | null;
  readonly retryAfter: string | undefined;
  readonly reader: Reader;
  #body: ReadableStream<Uint8Array> | undefined;

  constructor(reply: Incoming, { method, signal }: OutgoingRequest) {
    const { status, headers } = reply;
    const location = headers.get("location")?.[0];
    const isEmpty = method === "HEAD" || status < 200 || status === 204 || status === 304;
    if (isEmpty) reply.close();
    this.status = status;
    this.reason = Buffer.from(reply.reason, "latin1").toString();
    this.location = location === undefined ? null : escaped(location, /[\u0080-\u00ff]/g);
    this.retryAfter = headers.get("retry-after")?.[0];
    this.reader = isEmpty ? EMPTY : readerOf(reply, signal);
  }

  get body(): ReadableStream<Uint8Array> {
    const { read, cancel } = this.reader;
    return (this.#body ??= new ReadableStream({
      pull: (stream) => read().then(({ done, value }) => (done ? stream.close() : stream.enqueue(value))),
      cancel,
    }));
  }
}

function readerOf({ body, headers, close }: Incoming, signal: AbortSignal): Reader {
  const isPacked = headers.get("content-encoding")?.[0]?.toLowerCase() === "gzip";
  const unpacked = isPacked ? pipeline(Readable.from(body, { objectMode: false }), createGunzip(), () => {}) : null;
  const chunks = ((unpacked ?? body) as AsyncIterable<Uint8Array>)[Symbol.asyncIterator]();
  const end = (): void => {
    close();
    unpacked?.destroy();
  };
  return {
    async read() {
      try {
        const next = await chunks.next();
        signal.throwIfAborted();
        if (next.done !== true) return { done: false, value: next.value };
      } catch (error) {
        end();
        throw error;
      }
      end();
      return END;
    },
    cancel: async () => end(),
  };
}
