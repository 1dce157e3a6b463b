// An HTTP reply as plain data, so that many clients can share it and a runtime can write it without a `Response`.
import type { Timers } from "../host/timers.ts";
import { concat, longUtf8, utf8 } from "../util/bytes.ts";

export type ReplyBody = string | Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array<ArrayBuffer>> | null;

/** Headers are a flat list, name then value, as they go on the wire. Replies are shared: never change one. */
export interface Reply {
  readonly status: number;
  readonly headers: readonly string[];
  readonly body: ReplyBody;
}

/** Milliseconds since the answering server last heard from the leader. */
export const LAST_CONTACT = "X-Consul-Lastcontact";

const endlessBodies = new WeakMap<object, string>();

/** A stream that runs until its client leaves, such as a watch. @param stopText ends it if the agent stops */
export function endlessReply(
  headers: readonly string[],
  body: ReadableStream<Uint8Array<ArrayBuffer>>,
  stopText: string = "",
): Reply {
  endlessBodies.set(body, stopText);
  return { status: 200, headers, body };
}

/** Whether this is the body of an `endlessReply`. */
export const isEndless = (body: ReadableStream): boolean => endlessBodies.has(body);

/** What to send after the last chunk of such a body when the agent stops. */
export const stopTextOf = (body: ReadableStream): string => endlessBodies.get(body) ?? "";

/** Bodies at least this long are encoded once and shared. Shorter ones are faster to write along with the headers. */
const SHARED_BYTES_MIN = 64 * 1024;

/** The length of a body that is not a stream, or else 0. */
export const bodyLength = ({ body }: Reply): number =>
  typeof body === "string" || body instanceof Uint8Array ? body.length : 0;

/** Encodes a large body in advance, for sending to many clients. */
export function prepared(reply: Reply): Reply {
  const { status, headers, body } = reply;
  if (typeof body !== "string" || body.length < SHARED_BYTES_MIN) return reply;
  return { status, headers, body: longUtf8(body) };
}

/**
 * A form is something derived from a reply, such as its gzipped copy. A reply caches its forms in a linked list, by the
 * function that made each.
 */
interface Form {
  readonly make: (reply: Reply) => unknown;
  readonly made: unknown;
  readonly next: Form | null;
}

/** All agents of a process share the constant replies, and each agent adds a form of its own to them. */
const FORMS_MAX = 8;

/** A reply that keeps its forms. With a `WeakMap` for each form, collections would take a quarter of a read's time. */
abstract class ReusedReply {
  #forms: Form | null = null;

  formBy<T>(this: ReusedReply & Reply, make: (reply: Reply) => T): T {
    let count = 0;
    for (let form = this.#forms; form !== null; form = form.next, count++)
      if (form.make === make) return form.made as T;
    const made = make(this);
    this.#forms = { make, made, next: count < FORMS_MAX ? this.#forms : null };
    return made;
  }
}

/**
 * What `make` makes of a reply, such as its compressed body or its bytes on the wire. For a reply that is sent many
 * times, it is made once, so pass the same function each time.
 */
export const formOf = <T>(reply: Reply, make: (reply: Reply) => T): T =>
  reply instanceof ReusedReply ? reply.formBy(make) : make(reply);

/** A reply that is sent many times. */
export class SharedReply extends ReusedReply implements Reply {
  readonly status: number;
  readonly headers: readonly string[];
  readonly body: ReplyBody;

  constructor({ status, headers, body }: Reply) {
    super();
    this.status = status;
    this.headers = headers;
    this.body = body;
  }
}

/** A shorter body is not worth a timer. */
const BRIEF_BYTES_MIN = 16 * 1024;
/** Long enough for the blocking queries that wake together, and short enough for the body to die young. */
const BRIEF_MS = 50;

/**
 * A reply for blocking queries. They rarely ask for one answer twice, so a large body is let go soon. If it is needed
 * after that, it is encoded again and kept.
 *
 * Dropping the whole reply would not do. The promises of a query that has waited are in the old generation, so they
 * keep their result until a full collection. With many watchers, those bodies would cause one every few seconds.
 */
export function briefReply(encode: () => Reply, timers: Pick<Timers, "after">): Reply {
  const first = new SharedReply(prepared(encode()));
  if (first.body instanceof ReadableStream || (first.body?.length ?? 0) < BRIEF_BYTES_MIN) return first;
  let body: ReplyBody = first.body;
  timers.after(BRIEF_MS, () => (body = null));
  return new LazyReply(first.status, first.headers, () => (body ??= prepared(encode()).body));
}

/** A reply that asks for its body each time. */
class LazyReply extends ReusedReply implements Reply {
  readonly status: number;
  readonly headers: readonly string[];
  declare readonly body: ReplyBody;
  readonly #body: () => ReplyBody;
  /** An own property, so that a copy made with `...` has the body too. */
  static readonly #BODY: PropertyDescriptor = {
    enumerable: true,
    get(this: LazyReply) {
      return this.#body();
    },
  };

  constructor(status: number, headers: readonly string[], body: () => ReplyBody) {
    super();
    this.status = status;
    this.headers = headers;
    this.#body = body;
    Object.defineProperty(this, "body", LazyReply.#BODY);
  }
}

/** The reply with other headers. It is shared if the original is, and holds the body no longer than that does. */
export function withHeaders(origin: Reply, headers: readonly string[]): Reply {
  if (origin instanceof LazyReply) return new LazyReply(origin.status, headers, () => origin.body);
  const copy = { status: origin.status, headers, body: origin.body };
  return origin instanceof SharedReply ? new SharedReply(copy) : copy;
}

/**
 * A copy of a reply that differs only in its `X-Consul-Lastcontact` header, so a runtime can reuse the rest of its
 * encoding.
 */
export class AgedReply implements Reply {
  readonly status: number;
  readonly headers: readonly string[];
  readonly body: ReplyBody;
  readonly #origin: Reply;
  readonly #at: number;

  constructor(origin: Reply, at: number, value: string) {
    const headers = origin.headers.slice();
    headers[at] = value;
    this.status = origin.status;
    this.headers = headers;
    this.body = origin.body;
    this.#origin = origin;
    this.#at = at;
  }

  /** The original reply. */
  get origin(): Reply {
    return this.#origin;
  }

  /** The index of the changed value in `headers`. */
  get at(): number {
    return this.#at;
  }

  /** Applies this last contact to a variant of the original reply, which must start with the same headers. */
  on(form: Reply): AgedReply {
    return new AgedReply(form, this.#at, this.headers[this.#at] as string);
  }
}

/** Updates a reply's last contact. Returns the same object if the rounded value is unchanged. */
export function agedReply(reply: Reply, lastContactMs: number): Reply {
  const at = reply.headers.indexOf(LAST_CONTACT) + 1;
  const value = String(Math.round(lastContactMs));
  if (reply.headers[at] === value) return reply;
  return new AgedReply(reply instanceof AgedReply ? reply.origin : reply, at, value);
}

export const TEXT = "text/plain; charset=utf-8";
export const JSON_TYPE = "application/json";

/**
 * Encodes arbitrary text as a header value, as Go does: UTF-8 on one line. All runtimes reject an invalid value, and on
 * Node that would crash the listener.
 */
export function headerValue(text: string): string {
  // In a header each character is a byte.
  let value = "";
  for (const byte of utf8(text.replaceAll(/\p{Cc}/gu, " ").trim())) value += String.fromCharCode(byte);
  return value;
}

const DEFAULT_POLICY = "X-Consul-Default-Acl-Policy";
/** Sent with every `/v1` reply. */
const POLICY: readonly string[] = ["Vary", "Accept-Encoding", DEFAULT_POLICY, "allow"];
const JSON_HEADERS: readonly string[] = ["Content-Type", JSON_TYPE, ...POLICY];

/** Returns a function that adds an agent's own headers to a reply, and states its default policy. */
export const dresser: (added: readonly string[], deniesByDefault: boolean) => (plain: Reply) => Reply =
  (added, deniesByDefault) => (plain) => {
    const headers = plain.headers.concat(added);
    if (deniesByDefault)
      for (let at = 0; at < plain.headers.length; at += 2) if (headers[at] === DEFAULT_POLICY) headers[at + 1] = "deny";
    return withHeaders(plain, headers);
  };

/** A reply with an already serialised JSON body. */
export function jsonReply(body: string, headers: readonly string[] = [], status = 200): Reply {
  return { status, headers: JSON_HEADERS.concat(headers), body };
}

/** Ends a JSON body with a newline, for terminals. Other replies are returned unchanged. */
export function withFinalNewline(reply: Reply): Reply {
  const { status, headers, body } = reply;
  if (headers[0] !== "Content-Type" || !headers[1]?.startsWith(JSON_TYPE)) return reply;
  if (typeof body === "string") return { status, headers, body: `${body}\n` };
  if (!(body instanceof Uint8Array)) return reply;
  return { status, headers, body: concat([body, utf8("\n")]) as Uint8Array<ArrayBuffer> };
}

export function textReply(status: number, body: string, headers: readonly string[] = []): Reply {
  return { status, headers: ["Content-Type", TEXT, "X-Content-Type-Options", "nosniff", ...POLICY, ...headers], body };
}

/** An empty 200. Consul still labels it as JSON. */
export function emptyReply(headers: readonly string[] = []): Reply {
  return {
    status: 200,
    headers: ["Content-Type", "application/json; charset=utf-8", ...POLICY, ...headers],
    body: null,
  };
}

/** A general reply with the given headers, plus the policy headers. */
export function reply(status: number, headers: readonly string[], body: ReplyBody): Reply {
  return { status, headers: [...headers, ...POLICY], body };
}

export const TRUE: Reply = new SharedReply(jsonReply("true"));
const FALSE: Reply = new SharedReply(jsonReply("false"));
export const boolReply = (value: boolean): Reply => (value ? TRUE : FALSE);

/** The reply as a web `Response`. */
export function toResponse(reply: Reply): Response {
  const { status, headers, body } = reply;
  return new Response(body, {
    status,
    headers: reply instanceof SharedReply ? formOf(reply, webHeaders) : pairs(headers),
  });
}

const webHeaders = ({ headers }: Reply): Headers => new Headers(pairs(headers));

function pairs(headers: readonly string[]): [name: string, value: string][] {
  const list: [string, string][] = [];
  for (let i = 0; i < headers.length; i += 2) list.push([headers[i] as string, headers[i + 1] as string]);
  return list;
}

/** A body that takes the next chunk when its reader does. Calls `done` when it ends, fails or is cancelled. */
export function readable(
  chunks: AsyncGenerator<Uint8Array>,
  done: () => void = () => {},
): ReadableStream<Uint8Array<ArrayBuffer>> {
  return new ReadableStream<Uint8Array<ArrayBuffer>>({
    async pull(controller) {
      try {
        const next = await chunks.next();
        if (!next.done) {
          controller.enqueue(next.value as Uint8Array<ArrayBuffer>);
          return;
        }
        controller.close();
      } catch (error) {
        controller.error(error);
      }
      done();
    },
    async cancel() {
      done();
      await chunks.return(undefined);
    },
  });
}
