// Shows and edits the text of a key or a configuration entry.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { messageOf } from "../data/agent.ts";
import { useDraft, useKeptDraft } from "../data/drafts.ts";
import { href, mayLeave, place, replace } from "../data/place.ts";
import { isOnline } from "../data/reads.ts";
import { journal } from "../data/store.ts";
import { bothOf, changedLines, diffLines, firstChangedLine, mergeLines, type MergePart } from "../model/diff.ts";
import { expectsJson, formatJson, jsonFault, scalarWarning } from "../model/json.ts";
import { count } from "../model/words.ts";
import { Button, Diff } from "./parts.tsx";

/** A text as it was read. Index 0 means that it does not exist. */
export interface TextVersion {
  readonly text: string;
  readonly index: number;
  /** Its bytes are not UTF-8, so `text` is empty. */
  readonly isBinary?: boolean;
}

const Numbers = ({ text }: { text: string }) => (
  <pre class="numbers" aria-hidden="true">
    {text
      .split("\n")
      .map((_, at) => at + 1)
      .join("\n")}
  </pre>
);

export const Viewer = ({ text, label = "Value" }: { text: string; label?: string }) => (
  <div class="code">
    <Numbers text={text} />
    <pre tabIndex={0} role="region" aria-label={label}>
      {text}
    </pre>
  </div>
);

interface Props<V> {
  name: string;
  /** What the server has now. */
  current: V;
  /** Must write by compare-and-set against `base`. */
  save(text: string, base: V): Promise<void>;
  /** Fields below the text. `change` says what they would change, or is empty. */
  more?: { fields: ComponentChildren; change: string; isValid: boolean };
  /** What to say if `current` no longer exists. */
  whyGone?: string;
}

export function Editor<V extends TextVersion>({
  name,
  current,
  save,
  more,
  whyGone = "Someone deleted this",
}: Props<V>) {
  const kept = useKeptDraft<V, string>();
  const [base, setBase] = useState(kept?.base ?? current);
  const [draft, setDraft] = useState(kept?.draft ?? current.text);
  const [stage, setStage] = useState<"editing" | "warned" | "saving">("editing");
  const [error, setError] = useState("");
  const field = useRef<HTMLTextAreaElement>(null);
  const lines = useMemo(() => diffLines(base.text, draft, 2), [base, draft]);
  const wantsJson = useMemo(() => expectsJson(name, base.text), [base]);
  const fault = wantsJson ? jsonFault(draft) : null;
  // It shows only after a click on Save, because every word is invalid while it is being typed.
  const warning = wantsJson ? null : scalarWarning(base.text, draft);
  const isChanged = draft !== base.text;
  const isBehind = current.index !== base.index && stage !== "saving";
  const hasChanges = isChanged || !!more?.change;
  const isReady = (hasChanges || base.index === 0) && more?.isValid !== false;
  const canSave = isOnline.value && !isBehind && stage !== "saving" && isReady;

  const rebase = (text: string): void => {
    setBase(current);
    setDraft(text);
    setError("");
  };
  useLayoutEffect(() => {
    // Nothing needs merging if only one side has changed the text.
    if (isBehind && current.index !== 0 && !current.isBinary && (!isChanged || current.text === base.text))
      rebase(isChanged ? draft : current.text);
  });
  useDraft({ base, draft }, hasChanges);
  useLayoutEffect(() => field.current?.focus(), []);

  const { view } = place.value;
  const close = (): void => {
    // The reader may have left while the write was under way.
    if (field.current) replace(href(view, name));
  };
  const submit = async (): Promise<void> => {
    if (!canSave) return;
    if ((fault || warning) && stage === "editing") return setStage("warned");
    setStage("saving");
    await save(draft, base).then(close, (failure) => {
      setError(messageOf(failure));
      setStage("editing");
    });
  };
  const type = (text: string): void => {
    // A text area turns every line end into "\n".
    setDraft(base.text.includes("\r\n") ? text.replaceAll("\n", "\r\n") : text);
    setStage("editing");
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== "s" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    if (!event.repeat) void submit();
  };
  const verb =
    stage === "warned"
      ? "Save invalid JSON"
      : stage === "saving"
        ? "Saving…"
        : base.index === 0
          ? "Create"
          : isChanged
            ? `Save ${count(changedLines(lines), "line")}`
            : "Save";
  return (
    <div onKeyDown={onKeyDown}>
      <div class="editor">
        <div>
          <h2>
            Value{" "}
            {wantsJson && (
              <span class={fault ? "critical" : "good"} role="status">
                {fault ? `Invalid JSON at ${fault}` : "Valid JSON"}
              </span>
            )}
          </h2>
          <div class="code">
            <Numbers text={draft} />
            <textarea
              ref={field}
              aria-label="Value"
              wrap="off"
              spellcheck={false}
              autocapitalize="off"
              readOnly={stage === "saving"}
              rows={Math.max(10, draft.split("\n").length + 1)}
              value={draft.replaceAll("\r\n", "\n")}
              onInput={(event) => type(event.currentTarget.value)}
            />
          </div>
          {more?.fields}
        </div>
        <section aria-label="Your changes">
          <h2>Your changes</h2>
          <div class="sheet">
            {isChanged && <Diff lines={lines} most={400} />}
            {more?.change && <p>{more.change}</p>}
            {!hasChanges && <p class="dim">Nothing has changed yet.</p>}
          </div>
        </section>
      </div>
      {isBehind && (
        <Merge
          key={`${current.index}/${draft}`}
          name={name}
          base={base.text}
          draft={draft}
          current={current}
          whyGone={whyGone}
          done={rebase}
        />
      )}
      {warning && stage === "warned" && (
        <p class="note bad" role="alert">
          {warning}
        </p>
      )}
      {error && (
        <p class="note bad" role="alert">
          {error}
        </p>
      )}
      <div class="actions pinned">
        <button
          type="button"
          class={`button ${stage === "warned" ? "danger" : "primary"}`}
          disabled={!canSave}
          onClick={submit}
        >
          {verb}
        </button>
        <Button run={() => mayLeave() && close()}>Discard</Button>
        {wantsJson && !fault && stage !== "saving" && <Button run={() => type(formatJson(draft))}>Format JSON</Button>}
        <span class="dim">
          {!isOnline.value ? (
            "You cannot save until the datacenter answers again. Your text stays here."
          ) : isBehind ? (
            "Resolve the other change before you save."
          ) : (
            <kbd title="Shortcut for Save">Ctrl+S</kbd>
          )}
        </span>
      </div>
    </div>
  );
}

function Merge({
  name,
  base,
  draft,
  current,
  whyGone,
  done,
}: {
  name: string;
  base: string;
  draft: string;
  current: TextVersion;
  whyGone: string;
  done: (text: string) => void;
}) {
  const [parts, setParts] = useState(() => mergeLines(base, draft, current.text));
  const change = journal.value.history.changes.findLast(
    (each) => each.name === name && each.row.Index === current.index,
  );
  const who = change?.row.By?.Name ? `Someone with the token “${change.row.By.Name}”` : "Someone";
  if (current.index === 0 || current.isBinary)
    return (
      <div class="note" role="alert">
        <p>{current.isBinary ? `${who} stored a binary value` : whyGone} while you were editing.</p>
        <Button run={() => done(draft)}>Keep my text</Button>
      </div>
    );
  const settle = (next: MergePart[]): void =>
    next.every(Array.isArray) ? done(next.flat().join("\n")) : setParts(next);
  const isClean = parts.every(Array.isArray);
  return (
    <div class="note" role="alert">
      <p>
        {who} changed line {firstChangedLine(base, current.text)} while you were editing.{" "}
        {isClean ? "Their change does not conflict with yours." : "Choose which lines to keep."}
      </p>
      {isClean && (
        <>
          <Diff lines={diffLines(base, current.text)} most={20} />
          <Button run={() => settle(parts)}>Merge</Button>
        </>
      )}
      {parts.map(
        (part, at) => !Array.isArray(part) && <Conflict of={part} keep={(lines) => settle(parts.with(at, lines))} />,
      )}
    </div>
  );
}

function Conflict({ of, keep }: { of: Exclude<MergePart, string[]>; keep(lines: string[]): void }) {
  const choices = [
    ["Their version", of.theirs, "Keep theirs"],
    ["Your version", of.mine, "Keep mine"],
    ["Both changes", bothOf(of), "Keep both"],
  ] as const;
  return (
    <div class="conflict">
      <div>
        <h3>Original</h3>
        <pre>{of.base.join("\n")}</pre>
      </div>
      {choices.map(
        ([title, lines, verb]) =>
          lines && (
            <div>
              <h3>{title}</h3>
              <pre>{lines.join("\n")}</pre>
              <Button run={() => keep(lines)}>{verb}</Button>
            </div>
          ),
      )}
    </div>
  );
}
