// Short reports of what the reader just did, with Undo where that is possible.
import { signal } from "@preact/signals";
import { messageOf } from "./agent.ts";
import { writes } from "./reads.ts";

export interface PageNotice {
  readonly text: string;
  readonly undo?: () => Promise<unknown>;
  readonly isError?: boolean;
}

const UNDO_MS = 600_000;
const BRIEF_MS = 4000;

export const notices = signal<readonly PageNotice[]>([]);
/** How far a long write has got. */
export const progress = signal("");

/** The notice whose Undo is running. */
export const undoing = signal<PageNotice | null>(null);
const timers = new WeakMap<PageNotice, number>();

/** The notice stays until its Undo has worked, however long that takes. */
export async function undo(notice: PageNotice): Promise<void> {
  if (undoing.value !== null) return;
  clearTimeout(timers.get(notice));
  undoing.value = notice;
  await notice.undo!().finally(() => (undoing.value = null));
  dismiss(notice);
}

export function dismiss(notice: PageNotice): void {
  notices.value = notices.value.filter((other) => other !== notice);
}

function show(notice: PageNotice): void {
  notices.value = [...notices.value.filter((other) => other.undo), notice];
  const showMs = notice.undo || notice.isError ? UNDO_MS : BRIEF_MS;
  timers.set(
    notice,
    setTimeout(() => dismiss(notice), showMs),
  );
}

/** Reports a write, and what is wrong with its result. */
export function notify(text: string, undo?: PageNotice["undo"], warning = ""): void {
  writes.value++;
  show({ text, undo });
  if (warning) show({ text: warning, isError: true });
}

export const notifyError = (error: unknown): void => show({ text: messageOf(error), isError: true });

/** Uses `execCommand`, because plain HTTP has no `navigator.clipboard`. */
export function copy(text: string, what = text): void {
  const focused = document.activeElement as HTMLElement | null;
  const field = Object.assign(document.createElement("textarea"), {
    value: text || " ",
    readOnly: true,
    className: "vh fixed",
  });
  // A field normalises line ends, so the event supplies the exact text.
  field.addEventListener("copy", (event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  });
  (document.querySelector("dialog[open]") ?? document.body).append(field);
  field.select();
  const isCopied = document.execCommand("copy");
  field.remove();
  focused?.focus({ preventScroll: true });
  show(
    isCopied
      ? { text: `Copied ${what}` }
      : { text: "The browser refused to copy. Select the text instead.", isError: true },
  );
}
