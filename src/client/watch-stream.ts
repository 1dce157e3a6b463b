// Watches through Proconsul's change stream (docs/watching.md), using server-sent events. After a disconnect it resumes
// from the last id. Falls back to long polling on servers without streams, such as Consul.
import type { Uint64 } from "../types/records.ts";
import { backoffMs, systemClock, TimeoutError, within } from "./clock.ts";
import { parseJson, stringifyJson } from "./json.ts";
import { FIRST_MS, REFUSALS_MAX, SILENT_MS } from "./retries-and-timeouts.ts";
import { type Read, readMeta } from "./transport.ts";
import { watch, type WatchOptions, type WatchSource, type WatchTarget } from "./blocking-watch.ts";

/** One message of a stream. */
export interface Message {
  Event: "state" | "change" | "progress" | "compacted" | "end";
  ID: string;
  Index?: number | bigint;
  Part?: number;
  More?: boolean;
  Changes?: { Op: "put" | "delete"; Key: string; Value?: unknown }[];
  /** Milliseconds since the follower last heard from the leader. */
  LastContact?: number;
  /** Whether ACLs have left out rows. It holds until the next state, or the next message that has it. */
  Filtered?: boolean;
  Reason?: string;
}

/** Uses a stream if the server supports it, and blocking queries otherwise. */
export const streamsOrPolls: WatchSource = async function* streamed<T>(target: WatchTarget<T>, options: WatchOptions) {
  const { signal, sleep = systemClock.sleep, retryMs = backoffMs } = options;
  const inTime = <R>(task: (inner: AbortSignal) => Promise<R>): Promise<R> =>
    within(sleep, value ? SILENT_MS : FIRST_MS, signal, task);
  const rows = new Map<string, unknown>();
  let since = "";
  let failures = 0;
  let refusals = 0;
  let shown: string | undefined;
  let value: T | undefined;
  let shownValue: T | undefined;
  let index: Uint64 = 0;
  let filteredByAcls = false;
  while (target.stream) {
    let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
    try {
      const { headers, body } = await inTime((inner) => target.stream!(since, inner));
      reader = body?.getReader();
      if (!reader || !headers.get("Content-Type")?.startsWith("text/event-stream")) break;
      for await (const message of messagesOf(() => inTime(() => reader!.read()))) {
        failures = refusals = 0;
        const { Event = "progress", ID, Index, Part, More, Changes = [], LastContact = 0 } = message;
        if (Event === "end") throw new Error(message.Reason);
        if (Part === 0) {
          rows.clear();
          since = "";
          filteredByAcls = false;
        }
        filteredByAcls = message.Filtered ?? filteredByAcls;
        for (const { Op, Key, Value } of Changes) {
          if (Op === "put") rows.set(Key, Value);
          else rows.delete(Key);
        }
        if (ID) since = ID;
        if (More || Event === "compacted") continue;
        index = Index ?? index;
        if (Event !== "progress") value = [...rows.keys()].sort().map((key) => rows.get(key)) as T;
        // A comment may come before the first state.
        if (!value) continue;
        const meta = { ...readMeta(headers), knownLeader: true, lastContactMs: LastContact, filteredByAcls };
        const given: Read<T> = { ...meta, index, value };
        const read = target.vet ? await inTime((inner) => target.vet!(given, inner)) : given;
        options.onAnswer?.(read);
        if (read.value === shownValue) continue;
        shownValue = read.value;
        const text = stringifyJson(read.value);
        if (text !== shown) yield read;
        shown = text;
      }
      throw new Error("the stream has ended");
    } catch (error) {
      if (signal?.aborted) return;
      if (!value && error instanceof TimeoutError) break;
      const { status } = error as { status?: number };
      if (status && ((status < 500 && status !== 429) || ++refusals === REFUSALS_MAX)) break;
      const pauseMs = retryMs(++failures);
      options.onError?.(error, pauseMs);
      await sleep(pauseMs, signal);
    } finally {
      // Close the connection. An error means that it is already closed.
      reader?.cancel().catch(() => {});
    }
  }
  yield* watch(target.read, options);
};

/** Parses the stream into messages. A keep-alive comment yields an empty message. */
export async function* messagesOf(
  read: () => Promise<ReadableStreamReadResult<Uint8Array>>,
): AsyncGenerator<Partial<Message>, void, undefined> {
  const decoder = new TextDecoder();
  let text = "";
  let last = "";
  for (;;) {
    const { done, value } = await read();
    if (done) return;
    const piece = decoder.decode(value, { stream: true });
    // A large message has many pieces. Search only the new one, so that the text is scanned once.
    const isEnd = (last + piece).includes("\n\n");
    text += piece;
    last = piece.slice(-1) || last;
    if (!isEnd) continue;
    const blocks = text.split("\n\n");
    text = blocks.pop() as string;
    for (const block of blocks) {
      const data = /^data: (.*)$/m.exec(block)?.[1];
      yield data ? (parseJson(data) as Message) : {};
    }
  }
}
