// Views whose code is fetched when they are first opened, so that the first load stays small.
import { signal } from "@preact/signals";
import type { ComponentChildren, ComponentType, FunctionComponent } from "preact";
import { dialog } from "./dialog.tsx";
import { Button } from "./parts.tsx";

const NOT_LOADED = "This part of the web UI did not load. The agent is not answering, or it has been upgraded.";

/** Opens a dialog once its code has been fetched. @throws Error */
export async function showOnDemand(loading: Promise<ComponentChildren>): Promise<void> {
  dialog.value = await loading.catch(() => Promise.reject(new Error(`${NOT_LOADED} Reload the page.`)));
}

/** A component that stands in for the one that `load` imports. */
export function onDemand<P extends object>(load: () => Promise<ComponentType<P>>): FunctionComponent<P> {
  const loaded = signal<ComponentType<P> | "failed" | null>(null);
  let loading: Promise<unknown> | undefined;
  return (props) => {
    loading ??= load().then(
      (component) => (loaded.value = component),
      () => (loaded.value = "failed"),
    );
    const Loaded = loaded.value;
    if (Loaded === null) return <p class="dim asking">Loading…</p>;
    if (Loaded !== "failed") return <Loaded {...props} />;
    // A browser remembers a failed import, so only a reload helps.
    return (
      <div class="empty" role="alert">
        <p>{NOT_LOADED}</p>
        <Button run={() => location.reload()}>Reload the page</Button>
      </div>
    );
  };
}
