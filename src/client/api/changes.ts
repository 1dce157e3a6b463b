// The journal of changes, and several watches in one stream (docs/watching.md). Consul has neither.
import type { FailingCheck, JournalKind, JournalRow } from "../../types/journal.ts";
import { systemClock, within } from "../clock.ts";
import { serializable } from "../json.ts";
import { checkedPrefix } from "../kv/prefix.ts";
import { MOVED } from "../outage.ts";
import { canUnpack, isDamagedFrame } from "../watch/frames.ts";
import { ENDED, messagesOf, quietResumes } from "../watch/watch-stream.ts";
import { ClientError, type Query, type ReadOptions, foreignReplyError, type Transport } from "../transport.ts";

/** One message of a watch. */
export interface WatchMessage<T = unknown> {
  Event: "state" | "change" | "progress" | "compacted" | "failed";
  /** If it is not empty, pass it as `since` to resume after this message. */
  ID: string;
  /** In a stream of several watches, the watch that sent this message. */
  Of?: string;
  Index?: number;
  Part?: number;
  /** True if further messages follow with the rest of these rows. */
  More?: boolean;
  Changes?: { Op: "put" | "delete"; Key: string; Index: number; Value?: T }[];
  /** Set in the journal's `state` message. The state includes every matching row after this point. */
  Begins?: { Index: number; Time: string };
  Filtered?: boolean;
  Status?: number;
  /** With `failed`: the error's code, and after a slash its subcode. */
  Code?: string;
  Reason?: string;
}

/** Selects rows of the journal. */
export interface JournalOptions extends ReadOptions {
  kinds?: readonly JournalKind[];
  prefix?: string;
  /** How many past rows to read. The default is 1,000. */
  limit?: number;
}

/**
 * A stream ends without an error when its signal aborts. It resumes by itself if its agent stops and another answers.
 * A broken stream throws; resume it with `since`.
 */
export interface ChangesArea {
  /** The most recent rows of the journal, oldest first. */
  recent(options?: JournalOptions): Promise<JournalRow[]>;
  /** The checks that do not pass, and since when. */
  failing(options?: ReadOptions): Promise<FailingCheck[]>;
  /** Streams the most recent rows of the journal, and then each new one. */
  follow(options?: JournalOptions & { since?: string }): AsyncGenerator<WatchMessage<JournalRow>, void>;
  /** Streams several watches, such as `health/state/any` and `kv/config/`, over one connection. */
  watch(of: readonly string[], options?: ReadOptions & { since?: string }): AsyncGenerator<WatchMessage, void>;
}

/** Creates the methods for the journal and for merged watches. */
export function changesArea(transport: Transport): ChangesArea {
  const journal = (
    { kinds, prefix, limit, since, ...options }: JournalOptions & { since?: string } = {},
    isBrief = false,
  ): ReturnType<ChangesArea["follow"]> =>
    (isBrief ? stream : resuming)(
      transport,
      "watch/changes",
      { kind: kinds, prefix: prefix && checkedPrefix(prefix), limit, since },
      options,
      isBrief,
    );
  return {
    follow: (options) => journal(options),
    recent: async (options) => stateOf(journal(options, true), options),
    failing: (options = {}) =>
      stateOf(stream<FailingCheck>(transport, "watch/health/since", {}, options, true), options),
    watch(of, { since, ...options } = {}) {
      for (const name of of) if (name.startsWith("kv/")) checkedPrefix(name.split("?")[0]!);
      return resuming(transport, "watch", { of, since }, options);
    },
  };
}

/**
 * The transports on which a compressed message has arrived damaged, as happens behind a proxy that treats streams as
 * text. Their later streams ask for no compression.
 */
const needsText = /* @__PURE__ */ new WeakSet<Transport>();

/** Goes on from the last ID when the agent ends the stream cleanly, or the client has left its address. */
async function* resuming<T>(
  transport: Transport,
  path: string,
  query: Query,
  options: ReadOptions,
): AsyncGenerator<WatchMessage<T>, void> {
  const mayResume = quietResumes(systemClock.now);
  for (let { since } = query; ;) {
    let lastId = "";
    try {
      for await (const message of stream<T>(transport, path, { ...query, since }, options)) {
        lastId = message.ID;
        yield message;
      }
      return;
    } catch (error) {
      const { message } = Object(error) as Error;
      if (!lastId || !(message === MOVED || (message === ENDED && mayResume()))) throw error;
      since = lastId;
    }
  }
}

/** @param isBrief whether only the state is wanted, which an agent sends without a pause */
async function* stream<T>(
  transport: Transport,
  path: string,
  query: Query,
  options: ReadOptions,
  isBrief = false,
): AsyncGenerator<WatchMessage<T>, void> {
  const gzip = canUnpack() && !needsText.has(transport);
  let hasBegun = false;
  let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
  try {
    const { body, headers, status } = await transport.send({
      method: "GET",
      path,
      query: { ...query, gzip },
      options,
    });
    reader = body?.getReader();
    const [ms, sleep = systemClock.sleep] = transport.limit(options);
    const read = (): Promise<ReadableStreamReadResult<Uint8Array>> =>
      isBrief
        ? within(sleep, ms, options.signal, () => reader!.read()).catch((cause: Error) => {
            throw new ClientError(0, "", `/v1/${path}: ${cause?.message}`, { cause });
          })
        : reader!.read();
    let isWatch = !!headers.get("Content-Type")?.startsWith("text/event-stream");
    for await (const message of reader ? messagesOf(read) : []) {
      isWatch ||= !!message.Event;
      if (message.Event === "end") throw new ClientError(0, "", `the stream has ended: ${message.Reason}`);
      if (message.Event === undefined) continue;
      hasBegun = true;
      void transport.noteLag(message.LastContact, options);
      yield serializable(message) as WatchMessage<T>;
    }
    throw isWatch ? new ClientError(0, "", ENDED) : foreignReplyError(`/v1/${path}`, status, "");
  } catch (error) {
    if (options.signal?.aborted) return;
    if (!gzip || !isDamagedFrame(error)) throw error;
    needsText.add(transport);
    if (hasBegun) throw error;
  } finally {
    // An error means that the connection is already closed.
    reader?.cancel().catch(() => {});
  }
  // Only reached if compressed data was damaged before the first message. Start again without compression.
  yield* stream(transport, path, query, options, isBrief);
}

/** Collects the rows of a watch's first state, which may span several messages, and then ends the stream. */
async function stateOf<T>(messages: AsyncIterable<WatchMessage<T>>, options: ReadOptions = {}): Promise<T[]> {
  const rows: T[] = [];
  for await (const { Changes = [], More } of messages) {
    for (const { Value } of Changes) rows.push(serializable(Value as T & object));
    if (!More) break;
  }
  options.signal?.throwIfAborted();
  return rows;
}
