// Small pieces that most views use.
import { computed } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { isSecret } from "../../src/util/secrets.ts";
import { now } from "../data/connection.ts";
import { useKeyTime } from "../data/key-times.ts";
import { copy, notifyError } from "../data/notices.ts";
import { href, parameter, setParameter } from "../data/place.ts";
import { useRead } from "../data/reads.ts";
import { type Readable, stillReads } from "../data/rights.ts";
import type { DiffLine } from "../../src/util/line-diff.ts";
import { termsOf } from "../model/search.ts";
import { clockTime, count, duration, exactTime, numbers } from "../model/words.ts";

type Children = { children?: ComponentChildren };

export const Head = ({ title, text, children }: { title: ComponentChildren; text?: ComponentChildren } & Children) => (
  <div class="head">
    <div>
      <h1>{title}</h1>
      {text && <p class="dim">{text}</p>}
    </div>
    <div class="actions">{children}</div>
  </div>
);

export const Bar = ({ title, children }: { title?: string } & Children) => (
  <div class={title ? "bar titled" : "bar"}>
    {title && <h2>{title}</h2>}
    {children}
  </div>
);

/** A view with a column at its right. */
export const Split = ({ side, children }: { side: ComponentChildren } & Children) => (
  <div class={side ? "split" : ""}>
    <div class="pane">{children}</div>
    {side && <div class="pane side">{side}</div>}
  </div>
);

/** `shortcut` is the key that presses it. A click does nothing while the last one is still at work. */
export function Button({
  run,
  shortcut,
  kind = "",
  children,
}: { run: () => unknown; shortcut?: string; kind?: string } & Children) {
  const isBusy = useRef(false);
  const press = async (): Promise<void> => {
    if (isBusy.current) return;
    isBusy.current = true;
    try {
      await run();
    } catch (error) {
      notifyError(error);
    }
    isBusy.current = false;
  };
  return (
    <button type="button" class={`button ${kind}`} data-key={shortcut} onClick={press}>
      {children}
    </button>
  );
}

export const Copy = ({ text }: { text: string }) => (
  <button type="button" class="copy" title="Click to copy" data-key="c" onClick={() => copy(text)}>
    {text}
  </button>
);

export const NodeLink = ({ name }: { name: string }) => (
  <a class="dim" href={href("nodes", name)}>
    {name}
  </a>
);

/** The time since `ms`. Only its text node changes as the clock ticks. */
export function Age({ ms, before = "", after = "" }: { ms: number | undefined; before?: string; after?: string }) {
  const text = useMemo(() => computed(() => before + duration(now.value - (ms ?? 0)) + after), [ms, before, after]);
  return ms === undefined ? null : (
    <time class="dim" title={exactTime(ms)}>
      {text}
    </time>
  );
}

/** The time since a key last changed, or was locked. */
export function KeyAge({
  kind,
  name,
  before = "",
  after,
}: {
  kind: "kv" | "lock";
  name: string;
  before?: string;
  after?: string;
}) {
  const time = useKeyTime(kind, name);
  return <Age ms={time?.ms} before={time?.isEarlier ? `${before}over ` : before} after={after} />;
}

/** Shows dots until it is clicked, if `text` is a secret or has one. */
export function Secret({ name, text, children }: { name: string; text: string } & Children) {
  const [isShown, show] = useState(false);
  const isHidden = useMemo(() => isSecret(name, text), [name, text]);
  if (isShown || !isHidden) return <>{children}</>;
  return (
    <button
      type="button"
      class="dots"
      aria-label="Show the hidden value"
      title="Show the hidden value"
      onClick={() => show(true)}
    >
      ••••••••
    </button>
  );
}

export const Diff = ({ lines, most }: { lines: readonly DiffLine[]; most: number }) => (
  <div class="diff">
    {lines.slice(0, most).map(({ sign, text }) => (
      <div class={sign === "-" ? "removed" : sign === "+" ? "added" : "dim"}>
        {sign} {text}
      </div>
    ))}
    {lines.length > most && <div class="dim">and {count(lines.length - most, "more line")}</div>}
  </div>
);

export const Facts = ({ title, facts }: { title: string; facts: readonly (readonly [string, ComponentChildren])[] }) =>
  facts.length === 0 ? null : (
    <>
      <Bar title={title} />
      <dl>
        {facts.map(([name, value]) => (
          <div>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    </>
  );

export const Empty = ({ command, children }: { command?: string } & Children) => (
  <div class="empty">
    <p>{children}</p>
    {command && <Copy text={command} />}
  </div>
);

/** The filter of a list. Its text is `?q=`. */
export const Filter = ({ what, hint = "" }: { what: string; hint?: string }) => (
  <input
    id="filter"
    type="search"
    aria-label={`Filter ${what}`}
    placeholder={`Filter ${hint ? `by ${hint}` : what}`}
    autocomplete="off"
    autocapitalize="off"
    spellcheck={false}
    value={parameter("q")}
    onInput={(event) => setParameter("q", event.currentTarget.value)}
  />
);

/** Toggles a term such as `status:critical`, in place of others for the same field. */
export function Chip({ term, amount, children }: { term: string; amount: number } & Children) {
  const terms = termsOf(parameter("q"));
  const isOn = terms.includes(term);
  const toggle = (): void => {
    const others = terms.filter((other) => !other.startsWith(term.slice(0, term.indexOf(":") + 1)));
    setParameter("q", (isOn ? others : [...others, term, ""]).join(" "));
    // On a phone this would open the keyboard.
    if (!matchMedia("(pointer: coarse)").matches) document.getElementById("filter")?.focus();
  };
  return amount === 0 && !isOn ? null : (
    <button type="button" class="chip" aria-pressed={isOn} onClick={toggle}>
      {children} <span class="dim">({numbers(amount)})</span>
    </button>
  );
}

/** Keeps the last known value after it disappears, and notes when that happened. What ACLs now hide is `hidden`. */
export function useLastKnown<T>(
  value: T | undefined,
  needs: (known: T) => Readable[],
): { known?: T; goneMs?: number; hidden?: T } {
  const last = useRef<{ known?: T; goneMs?: number }>({});
  if (value !== undefined) last.current = { known: value };
  else if (last.current.known !== undefined) last.current.goneMs ??= Date.now();
  const { known, goneMs } = last.current;
  const { value: isReadable } = useRead(`${goneMs}`, () => stillReads(goneMs ? needs(known!) : []), null, 60_000);
  if (goneMs === undefined || isReadable) return last.current;
  return isReadable === undefined ? { known } : { hidden: known };
}

export const Gone = ({ what, ms }: { what: string; ms: number | undefined }) =>
  ms === undefined ? null : (
    <p class="note">
      {what} at {clockTime(ms)}. You see its last known state.
    </p>
  );

/** Shows how many rows there are, and clears the filter. */
export const Shown = ({ amount, of }: { amount: number; of: number }) => (
  <button type="button" class="chip shown" aria-pressed={parameter("q") === ""} onClick={() => setParameter("q", "")}>
    All{" "}
    <span class="dim">
      ({numbers(of)}){amount < of && `, ${numbers(amount)} shown`}
    </span>
  </button>
);
