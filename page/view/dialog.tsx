// Modal dialogs, and the questions asked before a write.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../data/agent.ts";
import { EditConflict } from "../data/conflict.ts";
import { notifyError, progress } from "../data/notices.ts";

export const dialog = signal<ComponentChildren>(null);

export function closeDialog(): void {
  // Closing it before removing it returns the focus to where it was.
  document.querySelector("dialog")?.close();
  dialog.value = null;
}

export function Dialog({ label, kind, children }: { label: string; kind?: string; children: ComponentChildren }) {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => element.current?.showModal(), []);
  return (
    <dialog
      ref={element}
      class={kind}
      aria-label={label}
      onCancel={closeDialog}
      onMouseDown={({ target }) => target === element.current && closeDialog()}
    >
      <div>{children}</div>
    </dialog>
  );
}

interface Question {
  title: string;
  text?: ComponentChildren;
  /** Fields of the caller's own. */
  children?: ComponentChildren;
  /** A question without any field confirms something destructive, and starts with the focus on Cancel. */
  field?: { label: string; value: string };
  verb: string;
  /** An error keeps the dialog open, except for a conflict in a confirmation. */
  run(value: string): unknown;
}

export function ask(question: Question): void {
  dialog.value = <Ask {...question} />;
}

export function Ask({ title, text, field, children, verb, run }: Question) {
  const isForm = !!(field ?? children);
  const [value, setValue] = useState(field?.value ?? "");
  const [error, setError] = useState("");
  const [isBusy, setBusy] = useState(false);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isBusy) return;
    const own = dialog.value;
    setBusy(true);
    try {
      await run(value.trim());
      if (dialog.value === own) closeDialog();
    } catch (failure) {
      // A confirmation is about the version that was shown, so after a conflict it could only fail again.
      if (dialog.value === own && !isForm && failure instanceof EditConflict) closeDialog();
      if (dialog.value === own) setError(messageOf(failure));
      else notifyError(failure);
    }
    setBusy(false);
  };
  return (
    <Dialog label={title}>
      <form onSubmit={submit}>
        <h2>{title}</h2>
        {text && <p class="dim">{text}</p>}
        {field && (
          <label class="stacked">
            {field.label}
            <input
              autofocus
              autocapitalize="off"
              spellcheck={false}
              value={value}
              onInput={(event) => setValue(event.currentTarget.value)}
            />
          </label>
        )}
        {children}
        {error && (
          <p class="note bad" role="alert">
            {error}
          </p>
        )}
        <div class="actions">
          <span class="dim" role="status">
            {isBusy && (progress.value || "Saving…")}
          </span>
          <button type="button" class="button" autofocus={!isForm} onClick={closeDialog}>
            {isBusy ? "Close" : "Cancel"}
          </button>
          <button class={`button ${isForm ? "primary" : "danger"}`}>{verb}</button>
        </div>
      </form>
    </Dialog>
  );
}
