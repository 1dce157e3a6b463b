// Watches without streams, as with Consul. A blocking query takes a connection, so only some watches get one. The
// others repeat a plain read: a key when the index of its folder has moved, and anything else at intervals.
import { watch, type Watched, type WatchOptions } from "../blocking-watch.ts";
import type { Sleep } from "../clock.ts";
import { backoffMs, within } from "../clock.ts";
import {
  CONNECTIONS_MAX,
  FOLDER_CONNECTIONS_MAX,
  KEY_CONNECTIONS_MAX,
  REREAD_EACH_MS,
  REREAD_MIN_MS,
  REREAD_MS,
  WAIT_MS,
} from "../retries-and-timeouts.ts";
import { wakeup, type Wakeup } from "../wakeup.ts";
import type { Reserve } from "./connections.ts";
import type { Target } from "./target.ts";

/** Polls a target until the signal aborts. The answers go to `onAnswer`. */
export type Poll = (target: Target, options: WatchOptions & { signal: AbortSignal }) => Promise<void>;

/** One blocking query for the names in a folder. Its index moves with each change of a key there. */
interface Folder extends Wakeup {
  /** Absent while the query fails. */
  index?: unknown;
  users: number;
  readonly close: () => void;
}

/** Returns the `Poll` of one group. */
export function pollPool(reserve: Reserve, sleep: Sleep, now: WatchOptions["now"]): Poll {
  const folders = new Map<string, Folder>();
  const withoutConnection = new Set<object>();

  const openFolder = (target: Target, path: string): Folder | undefined => {
    const release = reserve(FOLDER_CONNECTIONS_MAX);
    if (!release) return;
    const over = new AbortController();
    const close = (): void => {
      folders.delete(path);
      over.abort();
      release();
    };
    const folder: Folder = { ...wakeup(), users: 0, close };
    const note = (index?: unknown): void => {
      folder.index = index;
      folder.notify();
    };
    // As an option, the index would ask Proconsul to hold back an unchanged list.
    void run(({ index, ...options }) => target.ask(path, options, { keys: true, separator: "/", index }), {
      signal: over.signal,
      sleep,
      now,
      wait: `${WAIT_MS}ms`,
      intervalMs: REREAD_MIN_MS,
      retryMs: backoffMs,
      onAnswer: ({ index }) => note(index),
      onError: () => note(),
    });
    folders.set(path, folder);
    return folder;
  };

  return async (target, options) => {
    const { signal } = options;
    // The top folder is the whole store, which is too much to list at each change.
    const folderPath = /^kv\/.+\//.exec(target.path)?.[0];
    const most = target.isPinned ? Infinity : target.path.startsWith("kv/") ? KEY_CONNECTIONS_MAX : CONNECTIONS_MAX;
    let release: (() => void) | undefined;
    let folder: Folder | undefined;
    let seen: unknown;

    const leaveFolder = (): void => {
      withoutConnection.delete(signal);
      if (folder && !--folder.users) folder.close();
      folder = seen = undefined;
    };
    const untilDue = async (): Promise<void> => {
      withoutConnection.add(signal);
      if (!folder && folderPath) {
        folder = folders.get(folderPath) ?? openFolder(target, folderPath);
        if (folder) folder.users++;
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
      return target.read(release ? given : { signal });
    }, options).finally(() => {
      release?.();
      leaveFolder();
    });
  };
}

async function run(read: Watched<unknown>, options: WatchOptions): Promise<void> {
  for await (const _ of watch(read, options));
}
