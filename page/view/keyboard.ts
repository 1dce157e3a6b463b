// Keyboard shortcuts. The selected row is the one with the focus, and a letter presses the control marked with it.
import { go, href, place } from "../data/place.ts";
import { shortcuts } from "../data/settings.ts";
import { parentOf } from "../model/keys.ts";

const VIEW_KEYS: Record<string, string> = { n: "now", s: "services", o: "nodes", k: "kv", l: "locks" };
const STEPS: Record<string, number> = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1 };

export const rowHash = (key: string): string => `#${new URLSearchParams({ row: key })}`;

export function selectRow(row: HTMLElement | null | undefined): void {
  if (!row) return;
  row.tabIndex = -1;
  ([...row.querySelectorAll("a")].find(({ offsetParent }) => offsetParent) ?? row).focus({ preventScroll: true });
  row.scrollIntoView({ block: "nearest" });
  history.replaceState(null, "", rowHash(row.dataset.row ?? ""));
}

function goUp(): void {
  const { view, name, query } = place.value;
  if (["edit", "q", "at"].some((key) => query.has(key))) go(href(view, name));
  else if (name !== "") go(href(view, view === "kv" ? parentOf(name) : ""));
  else if (view !== "now") go(href("now"));
}

/** Returns false if the key means nothing here. */
function press(key: string, previous: string, target: HTMLElement, isRepeated: boolean): boolean {
  const row = target.closest<HTMLElement>("[data-row]");
  const rows = [...document.querySelectorAll<HTMLElement>("[data-row]")];
  if (previous === "g" && VIEW_KEYS[key]) go(href(VIEW_KEYS[key]));
  else if (STEPS[key] && rows.length > 0)
    selectRow(row ? rows[rows.indexOf(row) + STEPS[key]] : rows.find((each) => each.getBoundingClientRect().top > 48));
  else if (key === "Escape") goUp();
  else if (key === "f") document.getElementById("filter")?.focus();
  else if (/^[cem/?]$/.test(key)) {
    const marked = `[data-key="${key}"]`;
    // With a row selected, a letter must never act on anything else.
    const control =
      row && /\w/.test(key)
        ? row.querySelector<HTMLElement>(marked)
        : document.querySelector<HTMLElement>(`:is(header, .head) ${marked}`);
    if (!isRepeated) control?.click();
  } else return false;
  return true;
}

export function listenToKeys(): void {
  let previous = "";
  addEventListener("keydown", (event) => {
    const { key, ctrlKey, metaKey, altKey } = event;
    const target = event.target as HTMLElement;
    if (shortcuts.value === "off" || ctrlKey || metaKey || altKey || document.querySelector("dialog[open]")) return;
    if (target.id === "filter" && (key === "Enter" || key === "ArrowDown")) {
      event.preventDefault();
      // A legend may stand between the filter and its list.
      selectRow(target.closest(".pane")?.querySelector<HTMLElement>(".bar:has(#filter) ~ * [data-row]"));
    } else if (target.matches("input, textarea, select")) {
      if (key === "Escape") target.blur();
    } else {
      if (press(key, previous, target, event.repeat)) event.preventDefault();
      previous = key;
    }
  });
}
