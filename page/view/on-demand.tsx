// Fetches the second script when one of its views is first opened, so that the first load stays small.
// A browser remembers a failed import until the page is loaded again. So each attempt has an address of its own, and
// the script imports nothing but the first one, which is loaded already.
import { signal } from "@preact/signals";
import type { ComponentChildren, FunctionComponent } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { isSeen, lostSince } from "../data/connection.ts";
import { RETRY_MS } from "../data/feed.ts";
import { root } from "../data/place.ts";
import type * as Later from "../later.ts";
import { dialog } from "./dialog.tsx";
import { Button } from "./parts.tsx";

const NOT_LOADED = "This part of the web UI did not load. The agent is not answering, or it has been upgraded.";
/** After an upgrade no attempt can succeed, and a Worker bills each one. */
const RETRY_MS_MAX = 60_000;

const later = signal<typeof Later | null>(null);
let attempts = 0;
let attempt: Promise<typeof Later> | undefined;

// A request from before an outage may never be answered.
lostSince.subscribe((since) => void (since === null && (attempt = undefined)));

/** @throws Error */
async function load(): Promise<typeof Later> {
  const script = root + document.documentElement.dataset.later;
  const own = (attempt ??= import(attempts++ === 0 ? script : `${script}?attempt=${attempts}`));
  try {
    const loaded = await own;
    return (later.value ??= loaded);
  } catch (cause) {
    if (attempt === own) attempt = undefined;
    throw new Error(NOT_LOADED, { cause });
  }
}

/** Opens a dialog once its code has been fetched. @throws Error */
export async function showOnDemand(draw: (views: typeof Later) => ComponentChildren): Promise<void> {
  dialog.value = draw(later.peek() ?? (await load()));
}

/** A component that stands in for one of the second script. */
export function onDemand<Name extends keyof typeof Later>(name: Name): (typeof Later)[Name] {
  const StandIn: FunctionComponent = (props) => {
    const Loaded = later.value?.[name] as FunctionComponent | undefined;
    return Loaded ? <Loaded {...props} /> : <Loading />;
  };
  return StandIn as (typeof Later)[Name];
}

/** Keeps trying while it is shown, and tries at once when an outage ends. */
function Loading() {
  const [hasFailed, setFailed] = useState(false);
  const isLost = lostSince.value !== null;
  useLayoutEffect(() => {
    let isShown = true;
    let timer = 0;
    const retry = (waitMs: number): void =>
      void load().catch(() => {
        if (!isShown) return;
        setFailed(true);
        timer = setTimeout(retry, waitMs, Math.min(2 * waitMs, RETRY_MS_MAX));
      });
    if (isSeen.value) retry(RETRY_MS);
    return () => {
      isShown = false;
      clearTimeout(timer);
    };
  }, [isLost, isSeen.value]);
  // During an outage, a reload could only lose the rest of the page too.
  if (!hasFailed || isLost) return <p class="dim asking">Loading…</p>;
  return (
    <div class="empty" role="alert">
      <p>{NOT_LOADED}</p>
      <Button run={() => location.reload()}>Reload the page</Button>
    </div>
  );
}
