// Puts the watches of one group on a few streams. A group is the watches whose requests may share a connection, as they
// have the same token, datacenter and consistency.
//
// A watch is pending, on a stream, or refused, in which case it polls. A stream's watches are fixed by its URL, so a
// change means a new stream, in which each watch resumes from its last ID.
import type { Sleep } from "../clock.ts";
import { TimeoutError } from "../clock.ts";
import { MOVED } from "../outage.ts";
import {
  CONNECTIONS_MAX,
  MERGE_FACTOR,
  SMALL_STREAM_WATCHES,
  REFUSALS_MAX,
  FEATURE_AGAIN_MAX_MS,
  STREAM_AGAIN_MS,
  STREAM_CHARS_MAX,
  STREAM_WATCHES_MAX,
} from "../retries-and-timeouts.ts";
import type { ClientError } from "../transport.ts";
import type { Reserve } from "../budget/budget.ts";
import { type StreamedWatch, runStream, type WatchConnection } from "./stream.ts";

/** The streams of one group. */
export interface StreamPool {
  add(member: StreamedWatch): void;
  remove(member: StreamedWatch): void;
  /** Tries again to give the refused watches a stream. */
  retry(): void;
}

/** @param retryMs gives the pause after that many failures in a row */
export function streamPool(reserve: Reserve, sleep: Sleep, retryMs: (failures: number) => number): StreamPool {
  const pending = new Set<StreamedWatch>();
  const streams = new Set<WatchConnection>();
  const refused = new Set<StreamedWatch>();
  /** How many watches the agent and its proxies take in one stream. */
  let most = STREAM_WATCHES_MAX;
  /** Whether a refusal was about the size. Otherwise `most` only holds until the pending watches are placed. */
  let wasTooLarge = false;
  let hasStreams = true;
  let isOpening = false;
  let failures = 0;
  let errorReplies = 0;
  let retries = 0;
  /** The pause after a failure, and the one before the refused are tried again. */
  let pause: AbortController | undefined;
  let retryPause: AbortController | undefined;

  const after = (ms: number, then: () => void): AbortController => {
    const timer = new AbortController();
    void sleep(ms, timer.signal).then(() => timer.signal.aborted || then());
    return timer;
  };

  const dissolve = (stream: WatchConnection): void => {
    streams.delete(stream);
    stream.over.abort();
    for (const member of stream.members) pending.add(member);
  };

  const detach = (member: StreamedWatch): void => {
    pending.delete(member);
    for (const stream of streams) {
      stream.loading.delete(member);
      stream.members.delete(member);
      // The agent serves those that have left for as long as the stream lasts.
      if (stream.members.size < stream.named.length * 0.75) dissolve(stream);
    }
    void openPending();
  };

  const refuse = (member: StreamedWatch): void => {
    detach(member);
    if (!refused.size) retryPause = after(Math.min(STREAM_AGAIN_MS * 2 ** retries++, FEATURE_AGAIN_MAX_MS), retry);
    refused.add(member);
    // Its polls will get ahead of this ID.
    member.rows.since = "";
    member.onRefused();
  };

  const retry = (): void => {
    retryPause?.abort();
    for (const member of refused) pending.add(member);
    refused.clear();
    hasStreams = true;
    resume();
  };

  const resume = (): void => {
    pause?.abort();
    pause = undefined;
    void openPending();
  };

  const failed = (error: unknown, { named, members, loading }: WatchConnection): void => {
    const { status = 0 } = Object(error) as Partial<ClientError>;
    const isBadRequest = status >= 400 && status < 500 && ![404, 408, 429].includes(status);
    wasTooLarge ||= status === 414 || status === 431 || (status === 400 && named.length > SMALL_STREAM_WATCHES);
    // The URL may be too long for a proxy, or name a bad watch.
    if (isBadRequest && named.length > 1) most = 2 ** Math.ceil(Math.log2(named.length) - 1);
    else if (isBadRequest && most > 1) members.forEach(refuse);
    else {
      most = STREAM_WATCHES_MAX;
      const isNoStream = status === 200 || status === 404;
      // A proxy may buffer the stream, or hold back the end of what it has got.
      const isSilent = loading.size > 0 && error instanceof TimeoutError;
      if (isBadRequest || isNoStream || isSilent || (status && ++errorReplies >= REFUSALS_MAX)) {
        hasStreams = false;
        pending.forEach(refuse);
        return;
      }
      // Those that poll will notice the end of the outage by themselves.
      for (const member of pending) if (member.isPolling()) refuse(member);
      if (!pending.size) return;
      // Streams that break together count as one failure.
      const pauseMs = retryMs(pause ? failures : ++failures);
      for (const member of pending) if (!pause || members.has(member)) member.onError(error, pauseMs);
      pause ??= after(pauseMs, resume);
    }
  };

  /** Small streams are merged and large ones left alone, so that adding many watches one by one stays cheap. */
  const nextMembers = (): StreamedWatch[] => {
    for (const stream of [...streams].sort((one, other) => one.members.size - other.members.size)) {
      const { size } = stream.members;
      const isSmall = size <= Math.max(SMALL_STREAM_WATCHES, pending.size * MERGE_FACTOR);
      const all = [...pending, ...stream.members];
      if (isSmall && !stream.loading.size && fitting(all, most).length === all.length) dissolve(stream);
    }
    return fitting([...pending], most);
  };

  /** Resolves when the stream's first message is arriving, or at its end. */
  const open = (named: StreamedWatch[], release: () => void): Promise<void> =>
    new Promise((resolve) => {
      const stream = { named, members: new Set(named), loading: new Set(named), over: new AbortController() };
      let isOpen = false;
      streams.add(stream);
      stream.over.signal.addEventListener("abort", release);
      for (const member of named) pending.delete(member);
      const onMessage = (member?: StreamedWatch): void => {
        if (!isOpen) failures = errorReplies = 0;
        isOpen = true;
        if (member) refuse(member);
        else if (!stream.loading.size) retries = 0;
        resolve();
      };
      const onEnd = (error?: unknown): void => {
        resolve();
        if (!streams.has(stream)) return;
        dissolve(stream);
        if (error && (error as Error).message !== MOVED) failed(error, stream);
        void openPending();
      };
      runStream(stream, sleep, onMessage, resolve).then(onEnd, onEnd);
    });

  /** Opens one stream at a time, so the watches that come meanwhile share the next. */
  const openPending = async (): Promise<void> => {
    if (isOpening) return;
    isOpening = true;
    // Wait a moment, so that the watches which are added in this tick share a stream too.
    await Promise.resolve();
    const isDue = (): boolean => pending.size > 0 && !pause;
    while (isDue()) {
      const named = nextMembers();
      const release = reserve(named.some(({ target }) => target.isPinned) ? Infinity : CONNECTIONS_MAX);
      if (release) await open(named, release);
      else named.forEach(refuse);
    }
    if (!wasTooLarge && !pending.size) most = STREAM_WATCHES_MAX;
    isOpening = false;
  };

  return {
    add(member) {
      if (!hasStreams) return refuse(member);
      pending.add(member);
      resume();
    },
    remove(member) {
      detach(member);
      refused.delete(member);
      // Leave no timer behind.
      if (!pending.size) resume();
      if (!refused.size) {
        retryPause?.abort();
        hasStreams = true;
      }
    },
    retry,
  };
}

/** The first members that fit in one URL, and at least one. */
function fitting(members: StreamedWatch[], most: number): StreamedWatch[] {
  let chars = 0;
  const fits = ({ target }: StreamedWatch): boolean =>
    (chars += encodeURIComponent(target.name).length) < STREAM_CHARS_MAX;
  return members.slice(0, most).filter((member, place) => fits(member) || !place);
}
