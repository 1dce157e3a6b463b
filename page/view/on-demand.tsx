// Views whose code is fetched when they are first opened, so that the first load stays small. A browser remembers a
// failed import until the page is loaded again, so none is tried while the agent is away.
import { signal } from "@preact/signals";
import type { ComponentChildren, ComponentType, FunctionComponent } from "preact";
import { useEffect } from "preact/hooks";
import { lostSince, pause } from "../data/connection.ts";
import { RETRY_MS } from "../data/feed.ts";
import { notices } from "../data/notices.ts";
import { hasDraft } from "../data/place.ts";
import { dialog } from "./dialog.tsx";
import { Button } from "./parts.tsx";

const NOT_LOADED = "This part of the web UI did not load. The agent is not answering, or it has been upgraded.";

/** A connection also counts as lost if the agent answers, but cannot reach its servers. */
const servesFiles = async (): Promise<boolean> =>
  lostSince.peek() === null ||
  fetch(import.meta.url, { method: "HEAD", cache: "no-store" }).then(
    ({ status }) => status < 500,
    () => false,
  );

/** Opens a dialog once its code has been fetched. @throws Error */
export async function showOnDemand(load: () => Promise<ComponentChildren>): Promise<void> {
  if (!(await servesFiles())) throw new Error("The agent is not answering. Try again when it is back.");
  dialog.value = await load().catch(() => Promise.reject(new Error(`${NOT_LOADED} Reload the page.`)));
}

/** A component that stands in for the one that `load` imports. */
export function onDemand<P extends object>(load: () => Promise<ComponentType<P>>): FunctionComponent<P> {
  const loaded = signal<ComponentType<P> | "failed" | null>(null);
  const start = async (): Promise<void> => {
    while (!(await servesFiles())) await pause(RETRY_MS);
    loaded.value = await load().catch(() => "failed" as const);
  };
  let loading: Promise<void> | undefined;
  return (props) => {
    loading ??= start();
    const Loaded = loaded.value;
    if (Loaded === null) return <p class="dim asking">Loading…</p>;
    return Loaded === "failed" ? <NotLoaded /> : <Loaded {...props} />;
  };
}

/** The outage may have been noticed too late. The page then reloads when it ends, unless that would lose something. */
function NotLoaded() {
  const isLost = lostSince.value !== null;
  useEffect(
    () => () => {
      const isBack = isLost && lostSince.peek() === null;
      if (isBack && !hasDraft.peek() && !notices.peek().some(({ undo }) => undo)) location.reload();
    },
    [isLost],
  );
  return (
    <div class="empty" role="alert">
      <p>{NOT_LOADED}</p>
      <Button run={() => location.reload()}>Reload the page</Button>
    </div>
  );
}
