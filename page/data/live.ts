// Keeps the feeds that are in use connected.
import { effect } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { agent } from "./agent.ts";
import { isSeen } from "./connection.ts";
import type { PageFeed, PageFeedState } from "./feed.ts";
import { grants } from "./rights.ts";
import { stream } from "./stream.ts";

const users = new Map<PageFeed<unknown>, number>();
const polls = new Map<PageFeed<unknown>, AbortController>();
let timer = 0;
let canStream = true;
let open: { feeds: PageFeed<unknown>[]; stop: AbortController } | undefined;

/** Follows a feed while the component is shown. */
export function useFeed<T>(feed: PageFeed<T>, isWanted = true): PageFeedState<T> {
  useLayoutEffect(() => {
    if (!isWanted) return undefined;
    use(feed, 1);
    return () => use(feed, -1);
  }, [feed, isWanted]);
  return feed.state.value;
}

export function use(feed: PageFeed<unknown>, step: 1 | -1): void {
  users.set(feed, (users.get(feed) ?? 0) + step);
  if (users.get(feed) === 0) users.delete(feed);
  schedule();
}

/** A change of view drops and adds several feeds. Waiting for all of them reconnects only once. */
function schedule(): void {
  clearTimeout(timer);
  timer = setTimeout(reconnect);
}

function reconnect(): void {
  const wanted = agent.value !== null && isSeen.value ? [...users.keys()] : [];
  const streamed = canStream && !agent.value?.isConsul ? wanted.filter(({ source }) => source.of) : [];
  keepStreaming(streamed);
  keepPolling(wanted.filter((feed) => !streamed.includes(feed)));
}

function keepStreaming(feeds: PageFeed<unknown>[]): void {
  if (feeds.length === open?.feeds.length && feeds.every((feed) => open?.feeds.includes(feed))) return;
  open?.stop.abort();
  const stop = new AbortController();
  open = { feeds, stop };
  if (feeds.length === 0) return;
  void stream(feeds, stop.signal).then(() => {
    if (stop.signal.aborted) return;
    canStream = false;
    schedule();
  });
}

/** Makes a feed follow another watch. */
export function retarget(feed: PageFeed<unknown>, of: string): void {
  feed.source.of = of;
  feed.id = "";
  reopen();
}

function reopen(): void {
  open?.stop.abort();
  open = undefined;
  schedule();
}

function keepPolling(polled: PageFeed<unknown>[]): void {
  for (const [feed, stop] of polls) {
    if (polled.includes(feed)) continue;
    stop.abort();
    polls.delete(feed);
  }
  for (const feed of polled) {
    if (polls.has(feed)) continue;
    const stop = new AbortController();
    polls.set(feed, stop);
    void feed.poll(stop.signal);
  }
}

export function keepLive(): void {
  grants.subscribe(reopen);
  effect(() => {
    void [agent.value, isSeen.value];
    schedule();
  });
}
