// Watches without streams, as with Consul. A blocking query takes a connection, so only some watches get one. The
// others repeat a plain read: a key when the index of its folder has moved, and anything else at intervals.
import { watch, type Watched, type WatchOptions } from "./blocking-watch.ts";
import type { Sleep } from "../clock.ts";
import { backoffMs, isEdgeRuntime, systemClock, within } from "../clock.ts";
import {
  CONNECTIONS_MAX,
  FOLDER_CONNECTIONS_MAX,
  HELD_MS,
  KEY_CONNECTIONS_MAX,
  PINNED_CONNECTIONS_MAX,
  REREAD_EACH_MS,
  REREAD_MIN_MS,
  REREAD_MS,
  WAIT_MS,
} from "../retries-and-timeouts.ts";
import type { ClientError, Read, ReadOptions } from "../transport.ts";
import { wakeup, type Wakeup } from "../wakeup.ts";
import type { Reserve } from "../budget/budget.ts";
import type { SharedWatchTarget } from "./target.ts";

/** Polls a target until the signal aborts. The answers go to `onAnswer`. */
export type Poll = (target: SharedWatchTarget, options: WatchOptions & { signal: AbortSignal }) => Promise<void>;

/** One blocking query for the names in a folder. Its index moves with each change of a key there. */
interface Folder extends Wakeup {
  /** Absent while the query fails. */
  index?: unknown;
  /** Each hears when the agent cannot be reached. */
  readonly users: Set<(error: unknown, pauseMs: number) => void>;
  readonly close: () => void;
}

/** Returns the `Poll` of one group. It keeps the watches that repeat a plain read in `withoutConnection`. */
export function pollPool(
  withoutConnection: Set<object>,
  reserve: Reserve,
  sleep: Sleep,
  now: () => number = systemClock.now,
): Poll {
  const folders = new Map<string, Folder>();

  /**
   * At a restore, Consul ends its blocking queries with their old answers. Another one with that index would then wait
   * in vain, so an early answer without a change is checked by a plain read.
   */
  const block = async (read: Watched<unknown>, options: ReadOptions): Promise<Read<unknown>> => {
    const start = now();
    const answer = await read(options);
    const isEarly = now() - start >= HELD_MS && now() - start < WAIT_MS * 0.89;
    return isEarly && answer.index === options.index ? read({ signal: options.signal }) : answer;
  };

  const openFolder = (target: SharedWatchTarget, path: string): Folder | undefined => {
    const release = reserve(FOLDER_CONNECTIONS_MAX);
    if (!release) return;
    const over = new AbortController();
    const close = (): void => {
      folders.delete(path);
      over.abort();
      release();
    };
    const folder: Folder = { ...wakeup(), users: new Set(), close };
    const note = (index?: unknown): void => {
      folder.index = index;
      folder.notify();
    };
    // The index goes in the query. As an option it would add `?quiet`, with which Proconsul holds back an unchanged
    // list.
    const list: Watched<unknown> = ({ index, ...options }) =>
      target.ask(path, options, { keys: true, separator: "/", index });
    void run((options) => block(list, options), {
      signal: over.signal,
      sleep,
      now,
      wait: `${WAIT_MS}ms`,
      intervalMs: REREAD_MIN_MS,
      retryMs: backoffMs,
      onAnswer: ({ index }) => note(index),
      onError(error, pauseMs) {
        if ((error as ClientError).status === 0) for (const user of folder.users) user(error, pauseMs);
        note();
      },
    });
    folders.set(path, folder);
    return folder;
  };

  return async (target, options) => {
    const { signal } = options;
    // The top folder is the whole store, which is too much to list at each change.
    const folderPath = /^kv\/.+\//.exec(target.path)?.[0];
    const most = limitFor(target);
    let release: (() => void) | undefined;
    let folder: Folder | undefined;
    let seen: unknown;

    const onOutage = (error: unknown, pauseMs: number): void => {
      seen = undefined;
      options.onError?.(error, pauseMs);
    };
    const leaveFolder = (): void => {
      withoutConnection.delete(signal);
      if (folder?.users.delete(onOutage) && !folder.users.size) folder.close();
      folder = seen = undefined;
    };
    const untilDue = async (): Promise<void> => {
      withoutConnection.add(signal);
      if (!folder && folderPath) {
        folder = folders.get(folderPath) ?? openFolder(target, folderPath);
        folder?.users.add(onOutage);
      }
      await sleep(Math.max(REREAD_MIN_MS, withoutConnection.size * REREAD_EACH_MS), signal);
      if (!folder?.index) await sleep(REREAD_MS - REREAD_MIN_MS, signal);
      else if (folder.index === seen) await within(sleep, WAIT_MS, signal, folder.wait).catch(() => {});
      seen = folder?.index;
    };
    await run(async (given) => {
      if (!given.index) return target.read(given);
      release ??= reserve(most);
      if (release) leaveFolder();
      else await untilDue();
      return release ? block(target.read, given) : target.read({ signal });
    }, options).finally(() => {
      release?.();
      leaveFolder();
    });
  };
}

function limitFor({ isPinned, path }: SharedWatchTarget): number {
  // At the edge, a request may end without releasing its connections, so the count is too high.
  if (isPinned) return isEdgeRuntime() ? Infinity : PINNED_CONNECTIONS_MAX;
  return path.startsWith("kv/") ? KEY_CONNECTIONS_MAX : CONNECTIONS_MAX;
}

async function run(read: Watched<unknown>, options: WatchOptions): Promise<void> {
  for await (const _ of watch(read, options));
}
