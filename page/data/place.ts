// The current address as a signal, and navigation without reloading.
import { computed, type ReadonlySignal, signal } from "@preact/signals";
import { addressOf, type PageLocation, placeOf } from "../model/address.ts";
import { entry } from "../../src/causes/catalog.ts";

/** The page's root as the browser sees it, including a proxy's prefix. */
export const root = new URL(".", import.meta.url).pathname;

const read = (): PageLocation => placeOf(location.pathname.slice(root.length), location.search);
export const place = signal(read());
/** Fixed once known: another datacenter loads the page again. */
export const datacenter = signal(place.value.datacenter);
/** `?look` hides all controls that write, and stays in every link. */
export const onlyLooks = place.value.query.has("look");
/** Set by an editor while it has unsaved changes. */
export const hasDraft = signal(false);

export const href = (view: string, name = "", query: Record<string, string> = {}, dc = datacenter.value): string =>
  root + addressOf(dc, view, name, onlyLooks ? { ...query, look: "" } : query);

const parameters = new Map<string, ReadonlySignal<string>>();
/** A component that reads one parameter is not drawn again when another one changes. */
export const parameter = (name: string): string =>
  entry(parameters, name, () => computed(() => place.value.query.get(name) ?? "")).value;

let shown = location.href;
export const mayLeave = (): boolean => !hasDraft.value || confirm("Discard your unsaved changes?");

function arrive(): void {
  shown = location.href;
  place.value = read();
  if (![datacenter.value, ""].includes(place.value.datacenter)) location.reload();
}

export function go(address: string): void {
  if (!mayLeave()) return;
  history.pushState(null, "", address);
  arrive();
  scrollTo(0, 0);
  document.querySelector("main")?.focus({ preventScroll: true });
}

/** Changes the address without a new history entry. */
export function replace(address: string): void {
  history.replaceState(null, "", address);
  arrive();
}

/** An empty value removes the parameter. */
export function setParameter(key: string, value: string): void {
  const { view, name, query } = place.value;
  const { [key]: _, ...rest } = Object.fromEntries(query);
  replace(href(view, name, value === "" ? rest : { ...rest, [key]: value }));
}

export function followLinks(): void {
  addEventListener("popstate", () => (mayLeave() ? arrive() : history.pushState(null, "", shown)));
  addEventListener("beforeunload", (event) => {
    if (hasDraft.value) event.preventDefault();
  });
  addEventListener("click", (event) => {
    const link = (event.target as Element).closest("a");
    if (link === null || event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey)
      return;
    event.preventDefault();
    go(link.href);
  });
}
