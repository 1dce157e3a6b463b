// The default way in which the client's watches get changes. A watch uses a stream that it shares with others, and
// falls back to polling while it cannot have one, as with Consul. Only watches of one group share connections: those
// with the same token, datacenter and consistency.
import type { WatchOptions } from "./blocking-watch.ts";
import type { Sleep } from "../clock.ts";
import { backoffMs, isEdgeRuntime, onAbort, systemClock, within } from "../clock.ts";
import { isSameJson } from "../json.ts";
import { BACKLOG_MAX, SILENT_MS } from "../retries-and-timeouts.ts";
import type { Read } from "../transport.ts";
import { wakeup } from "../wakeup.ts";
import type { Reserve } from "../budget/budget.ts";
import { joinEquals, type News, type EqualWatch } from "./equal-watches.ts";
import { type Poll, pollPool } from "./poll-pool.ts";
import { emptyRows } from "./rows.ts";
import type { StreamedWatch } from "./stream.ts";
import { type StreamPool, streamPool } from "./stream-pool.ts";
import type { SharedWatchTarget } from "./target.ts";
import { quietResumes } from "./watch-stream.ts";

type Options = WatchOptions & { sleep: Sleep; random?: () => number };

/** A `WatchSource` for the client's own targets. */
export type TargetWatchSource = <T>(target: SharedWatchTarget<T>, options: Options) => AsyncIterable<Read<T>>;

interface Group {
  readonly streams: StreamPool;
  readonly poll: Poll;
  /** By their question. */
  readonly watches: Map<unknown, EqualWatch[]>;
}

/** The watches of a process at one agent. Those of one group may share connections. */
export interface SharedWatches {
  readonly groups: Map<unknown, Group>;
  readonly withoutConnection: Set<object>;
}

/** Returns the source of one client. @param sender is equal for clients whose watches may be in one group */
export function sharedSource(
  { groups, withoutConnection }: SharedWatches,
  sender: () => string,
  reserve: Reserve,
  mayStream: boolean,
): TargetWatchSource {
  return async function* changes<T>(target: SharedWatchTarget<T>, options: Options) {
    const { sleep, now, random } = options;
    const backoff = (failures: number): number => backoffMs(failures, random);
    const { retryMs = backoff } = options;
    if (options.signal?.aborted) return;
    // In a Worker, a connection belongs to the request that opened it.
    const isShared = !isEdgeRuntime() && !!target.group;
    const key = isShared ? sender() + target.group : {};
    const group = groups.get(key) ?? {
      streams: streamPool(reserve, sleep, isShared ? backoff : retryMs),
      poll: pollPool(withoutConnection, reserve, sleep, now),
      watches: new Map<unknown, EqualWatch[]>(),
    };
    groups.set(key, group);
    // Only the watches of replicas, which have `vet`, are joined with equal ones. They may miss a state when another
    // watch takes over, and other watches must not.
    const question = target.vet ? `${target.isPinned} ${target.name}` : {};
    const equals = group.watches.get(question) ?? [];
    group.watches.set(question, equals);

    const backlog: News[] = [];
    const { wait, notify } = wakeup();
    const leave = joinEquals(equals, {
      tell(news) {
        // A slow reader must not hold up the others on its stream, so it misses the oldest states.
        if (backlog.push(news) > BACKLOG_MAX) backlog.shift();
        notify();
      },
      connect: (tell) => join(group, target, mayStream, options, tell),
      // A stream that resumed from its last ID would repeat older states.
      onRelieved: () => void (target.rows = undefined),
    });
    const over = new AbortController();
    const { signal } = over;
    signal.addEventListener("abort", () => {
      leave();
      if (!equals.length) group.watches.delete(question);
      if (!group.watches.size) groups.delete(key);
    });
    onAbort(options.signal, () => over.abort(), signal);

    let shown: T | undefined;
    try {
      while (!signal.aborted) {
        const news = backlog.shift();
        if (!news) await wait(signal);
        else if (!news.answer) options.onError?.(news.error, news.pauseMs);
        else {
          let answer = news.answer as Read<T>;
          try {
            if (target.vet && !news.isVetted)
              answer = await within(sleep, SILENT_MS, signal, (inner) => target.vet!(answer, inner));
          } catch (error) {
            const pauseMs = retryMs(1);
            if (!signal.aborted) options.onError?.(error, pauseMs);
            if (!backlog.length) await within(sleep, pauseMs, signal, wait).catch(() => backlog.unshift(news));
            continue;
          }
          options.onAnswer?.(answer);
          const isNew = shown === undefined || !isSameJson(shown, answer.value);
          shown = answer.value;
          if (isNew) yield answer;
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
  target: SharedWatchTarget,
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
    tell({ answer, isVetted: true });
    // Whatever made the polls fail may also be why there is no stream.
    if (hasFailed) streams.retry();
    hasFailed = false;
  };
  const member: StreamedWatch = {
    target,
    rows: (target.rows ??= emptyRows()),
    onAnswer(answer) {
      polling?.abort();
      polling = undefined;
      hasFailed = false;
      tell({ answer });
    },
    onError,
    mayResume: quietResumes(options.now ?? systemClock.now),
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
