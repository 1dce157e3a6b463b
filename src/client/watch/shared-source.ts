// The client's own source of changes. A watch uses a shared stream, and polls while it cannot have one.
import type { WatchOptions } from "./blocking-watch.ts";
import type { Sleep } from "../clock.ts";
import { backoffMs, isEdgeRuntime, onAbort, within } from "../clock.ts";
import { stringifyJson } from "../json.ts";
import { BACKLOG_MAX, SILENT_MS } from "../retries-and-timeouts.ts";
import type { Read } from "../transport.ts";
import { wakeup } from "../wakeup.ts";
import type { Reserve } from "./connections.ts";
import { type Poll, pollPool } from "./poll-pool.ts";
import { emptyRows } from "./rows.ts";
import type { Member } from "./stream.ts";
import { type StreamPool, streamPool } from "./stream-pool.ts";
import type { Target } from "./target.ts";

type Options = WatchOptions & { sleep: Sleep; random?: () => number };

/** A `WatchSource` for the client's own targets. */
export type Source = <T>(target: Target<T>, options: Options) => AsyncIterable<Read<T>>;

interface Group {
  readonly streams: StreamPool;
  readonly poll: Poll;
  size: number;
}

type News = { answer: Read<unknown>; isPolled?: boolean } | { answer?: undefined; error: unknown; pauseMs: number };

/** Returns the source of one client. */
export function sharedSource(reserve: Reserve, mayStream: boolean): Source {
  const groups = new Map<unknown, Group>();
  return async function* changes<T>(target: Target<T>, options: Options) {
    const { sleep, now, random } = options;
    const backoff = (failures: number): number => backoffMs(failures, random);
    const { retryMs = backoff } = options;
    if (options.signal?.aborted) return;
    // In a Worker, a connection belongs to the request that opened it.
    const key = (!isEdgeRuntime() && target.group) || {};
    const group = groups.get(key) ?? {
      streams: streamPool(reserve, sleep, key === target.group ? backoff : retryMs),
      poll: pollPool(reserve, sleep, now),
      size: 0,
    };
    groups.set(key, group);
    group.size++;

    const backlog: News[] = [];
    const { wait, notify } = wakeup();
    const leave = join(group, target, mayStream, options, (news) => {
      // A slow reader must not hold up the others on its stream, so it misses the oldest states.
      if (backlog.push(news) > BACKLOG_MAX) backlog.shift();
      notify();
    });
    const over = new AbortController();
    const { signal } = over;
    signal.addEventListener("abort", () => {
      leave();
      if (!--group.size) groups.delete(key);
    });
    onAbort(options.signal, () => over.abort(), signal);

    let shown: T | undefined;
    let shownText: string | undefined;
    try {
      while (!signal.aborted) {
        const news = backlog.shift();
        if (!news) await wait(signal);
        else if (!news.answer) options.onError?.(news.error, news.pauseMs);
        else {
          let answer = news.answer as Read<T>;
          try {
            if (target.vet && !news.isPolled)
              answer = await within(sleep, SILENT_MS, signal, (inner) => target.vet!(answer, inner));
          } catch (error) {
            const pauseMs = retryMs(1);
            if (!signal.aborted) options.onError?.(error, pauseMs);
            if (!backlog.length) await within(sleep, pauseMs, signal, wait).catch(() => backlog.unshift(news));
            continue;
          }
          options.onAnswer?.(answer);
          if (answer.value === shown) continue;
          const text = stringifyJson((shown = answer.value));
          if (text !== shownText) yield answer;
          shownText = text;
        }
      }
    } finally {
      over.abort();
    }
  };
}

/** Starts a watch in its group. Returns the function that ends it. */
function join(
  { streams, poll }: Group,
  target: Target,
  mayStream: boolean,
  options: Options,
  tell: (news: News) => void,
): () => void {
  let polling: AbortController | undefined;
  let hasFailed = false;
  const onError = (error: unknown, pauseMs: number): void => {
    hasFailed = true;
    tell({ error, pauseMs });
  };
  const onPolled = (answer: Read<unknown>): void => {
    tell({ answer, isPolled: true });
    // Whatever made the polls fail may also be why there is no stream.
    if (hasFailed) streams.retry();
    hasFailed = false;
  };
  const member: Member = {
    target,
    rows: (target.rows ??= emptyRows()),
    onAnswer(answer) {
      polling?.abort();
      polling = undefined;
      hasFailed = false;
      tell({ answer });
    },
    onError,
    isPolling: () => !!polling,
    onRefused() {
      if (polling) return;
      const { signal } = (polling = new AbortController());
      poll(target, { ...options, signal, onError, onAnswer: onPolled }).catch((error: unknown) => onError(error, 0));
    },
  };
  if (mayStream && target.stream) streams.add(member);
  else member.onRefused();
  return () => {
    streams.remove(member);
    polling?.abort();
  };
}
