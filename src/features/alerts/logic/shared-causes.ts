// Several causes can share one alert about the datacenter, such as two links or ten agents. This finds those that the
// receivers have not been told. Only the leader that sent a cause knows that, so the next one may send it again.
import { type AlertFinding, plain, type SharedCause } from "./finding.ts";

/** The clocks of one alert. "told CAUSE 0" marks a cause that was sent, and "ended CAUSE 0" is when it went away. */
export interface AlertClocks {
  readonly clocks: ReadonlyMap<string, number>;
  set(clock: string, sinceMs: number | null): void;
}

/** Whether a clock belongs to this file. It never runs out. */
export const isMark = (clock: string): boolean => clock.startsWith("told ") || clock.startsWith("ended ");

/** Names a cause within the name of a clock, whose parts are divided by spaces. So it has none. */
export const idOf = ({ kind, name }: SharedCause): string => `${kind}/${name.replace(/\s/g, "_")}`;

const markOf = (cause: SharedCause): string => `told ${idOf(cause)} 0`;

/** Notes that the receivers know a cause. */
export function markTold({ clocks, set }: AlertClocks, cause: SharedCause, nowMs: number): void {
  if (!clocks.has(markOf(cause))) set(markOf(cause), nowMs);
}

/** Forgets the causes that have been gone for `clearAfterMs`. One that returns sooner is not new. */
export function forgetEnded(
  marks: AlertClocks,
  causes: readonly SharedCause[],
  nowMs: number,
  clearAfterMs: number,
): void {
  const { clocks, set } = marks;
  const present = new Map(causes.map((cause) => [markOf(cause), cause]));
  for (const told of [...clocks.keys()].filter((clock) => clock.startsWith("told "))) {
    const ended = told.replace("told", "ended");
    const endedMs = clocks.get(ended);
    const cause = present.get(told);
    if (endedMs === undefined) {
      if (cause === undefined) set(ended, nowMs);
    } else if (nowMs - endedMs >= clearAfterMs) {
      set(told, null);
      set(ended, null);
    } else if (cause !== undefined && !cause.isUnknown) set(ended, null);
  }
}

/**
 * Returns the causes that are new. It first marks those that an earlier leader has sent: the open alert's summary has
 * the very words in which this leader would report them.
 */
export function newCauses(marks: AlertClocks, finding: AlertFinding, summary: string, nowMs: number): SharedCause[] {
  const causes = finding.shared?.filter(({ isUnknown }) => !isUnknown) ?? [];
  const isMarked = (cause: SharedCause): boolean => marks.clocks.has(markOf(cause));
  // "a, b, c and 7 more" can gain a cause and stay the same, so the words count only until one of its causes is marked.
  const texts = new Set(causes.map(({ text }) => text));
  for (const cause of causes) if (isMarked(cause)) texts.delete(cause.text);
  const isUnchanged = finding.Summary === summary && ![...marks.clocks.keys()].some(isMark);
  const sent = new Set([...texts].filter((text) => isUnchanged || summary.includes(plain(text))));
  for (const cause of causes) if (sent.has(cause.text)) markTold(marks, cause, nowMs);
  return causes.filter((cause) => !isMarked(cause));
}
