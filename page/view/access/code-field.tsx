// A text area with line numbers, which marks the line of an error.
import { useLayoutEffect, useRef } from "preact/hooks";

interface Props {
  label: string;
  hint?: string;
  text: string;
  set(text: string): void;
  line?: number;
  error: string;
  warning?: string;
  /** The form cannot be sent while there is an error. Otherwise the server has the last word. */
  blocks?: boolean;
}

export function CodeField({ label, hint, text, set, line, error, warning, blocks }: Props) {
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => field.current?.setCustomValidity(blocks ? error : ""), [error]);
  const lines = text.split("\n");
  const numbers = (from: number, to?: number): string =>
    lines
      .map((_, at) => `${at + 1}\n`)
      .slice(from, to)
      .join("");
  return (
    <div class="stacked">
      <label for="code">{label}</label>
      <div class="code">
        <pre class="numbers" aria-hidden="true">
          {numbers(0, line ? line - 1 : undefined)}
          {!!line && (
            <>
              <b class="critical removed">{numbers(line - 1, line)}</b>
              {numbers(line)}
            </>
          )}
        </pre>
        <textarea
          id="code"
          ref={field}
          wrap="off"
          spellcheck={false}
          autocapitalize="off"
          aria-invalid={error !== ""}
          aria-describedby="code-status"
          placeholder={hint}
          rows={Math.max(10, lines.length + 1)}
          value={text.replaceAll("\r\n", "\n")}
          onInput={(event) => set(event.currentTarget.value)}
        />
      </div>
      <p id="code-status" class={error ? "critical" : "warning"} role="status">
        {error || warning}
      </p>
    </div>
  );
}
