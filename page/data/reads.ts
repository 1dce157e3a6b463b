// Reads of data that has no watch.
import { computed, signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { agent, isRefusal } from "./agent.ts";
import { isSeen, lostSince, noLeaderSince } from "./connection.ts";

export interface PageReading<T> {
  readonly value?: T;
  readonly isLoaded: boolean;
  readonly error?: unknown;
}

export const RETRY_READ_MS = 3000;

/** Counts this page's writes. */
export const writes = signal(0);

/**
 * Reads now, after each write, whenever `version` changes, and every `everyMs` unless the datacenter sleeps.
 * `name` identifies what is read.
 */
export function useRead<T>(
  name: string,
  read: () => Promise<T>,
  version?: unknown,
  everyMs: number | ((last: T) => number) = 10_000,
): PageReading<T> {
  const [state, setState] = useState<PageReading<T> & { name?: string }>({ isLoaded: false });
  useEffect(() => {
    let isCurrent = true;
    let timer = 0;
    const run = async (): Promise<void> => {
      const next = await read().then(
        (value) => ({ value, isLoaded: true }),
        (error: unknown) => ({ error, isLoaded: false }),
      );
      if (!isCurrent) return;
      const isOutage = "error" in next && !isRefusal(next.error);
      setState((old) => (isOutage && old.name === name ? { ...old, error: next.error } : { ...next, name }));
      if (isOutage) timer = setTimeout(run, RETRY_READ_MS);
      else if ("value" in next && !agent.peek()?.Sleeps)
        timer = setTimeout(run, typeof everyMs === "number" ? everyMs : everyMs(next.value));
    };
    if (isSeen.value) void run();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [name, version, writes.value, isSeen.value]);
  return state.name === name ? state : { isLoaded: false };
}

const CALM_MS = 10_000;
const CALM_BURST = 5;

/**
 * Follows a value, but at most five times in ten seconds. As a `version`, it keeps a busy key from causing many reads.
 */
export function useCalm<T>(value: T): T {
  const [, redraw] = useState({});
  const calm = useRef({ value, changes: 0 }).current;
  if (value !== calm.value && calm.changes < CALM_BURST) {
    calm.value = value;
    if (calm.changes++ === 0)
      setTimeout(() => {
        calm.changes = 0;
        redraw({});
      }, CALM_MS);
  }
  return calm.value;
}

export const isOnline = computed(() => lostSince.value === null && noLeaderSince.value === null);
