// Reads of data that has no watch, and of the token's permissions.
import { computed, type Signal, signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { entry } from "../../src/causes/catalog.ts";
import { agent, isRefusal, post, statusOf } from "./agent.ts";
import { isSeen, lostSince, noLeaderSince } from "./connection.ts";
import { onlyLooks } from "./place.ts";

export interface Reading<T> {
  readonly value?: T;
  readonly isLoaded: boolean;
  readonly error?: unknown;
}

const RETRY_READ_MS = 3000;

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
): Reading<T> {
  const [state, setState] = useState<Reading<T> & { name?: string }>({ isLoaded: false });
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

/** Follows a value, but at most five times in ten seconds. As a `version`, it keeps a busy key from causing many reads. */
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

export const whyReadOnly = computed(() => (onlyLooks ? "its address contains “?look”" : (agent.value?.ReadOnly ?? "")));
export const isOnline = computed(() => lostSince.value === null && noLeaderSince.value === null);

const QUESTIONS_MAX = 64;
const answers = new Map<string, Signal<boolean | undefined>>();
const waiting: { question: object; answer: Signal<boolean | undefined> }[] = [];

/** Whether the token has a permission. Undefined until the agent has answered. Questions are sent in batches. */
export function may(Access: "read" | "write", Resource: string, Segment = ""): boolean | undefined {
  if (Access === "write" && whyReadOnly.value !== "") return false;
  if (!agent.value?.ACLs) return true;
  return entry(answers, `${Access}/${Resource}/${Segment}`, () => {
    const answer = signal<boolean | undefined>(undefined);
    if (waiting.push({ question: { Resource, Segment, Access }, answer }) === 1) setTimeout(askRights);
    return answer;
  }).value;
}

/** Whether to offer a control that writes. */
export const canWrite = (resource: string, segment = ""): boolean =>
  isOnline.value && may("write", resource, segment) === true;

async function askRights(): Promise<void> {
  while (waiting.length > 0) {
    const batch = waiting.splice(0, QUESTIONS_MAX);
    try {
      const replies = await post<{ Allow: boolean }[]>(
        "internal/acl/authorize",
        batch.map(({ question }) => question),
      );
      for (const [at, { answer }] of batch.entries()) answer.value = replies[at]?.Allow;
    } catch (error) {
      if (!isRefusal(error)) {
        waiting.push(...batch);
        return void setTimeout(askRights, RETRY_READ_MS);
      }
      // An old Consul lacks the route. It still refuses the writes that are not allowed.
      if (statusOf(error) !== 403) for (const { answer } of batch) answer.value = true;
    }
  }
}
