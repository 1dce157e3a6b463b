// Several causes can share one alert about the datacenter, such as two links or ten agents. This finds those that the
// receivers have not been told. A leader marks the ones that it knows, and reads the rest from the alert's summary.

/** Where a summary lists the names for each kind of cause. Servers up to 0.6.0 store the same sentences. */
const LISTS: Readonly<Record<CauseKind, RegExp>> = {
  address: /an address that (.+?) no longer/g,
  "agent-token": /agent token of (.+?) no longer/g,
  "dns-token": /DNS token of (.+?) no longer/g,
  servers: /the calls of (.+?)\. /g,
  registrations: /A check fails on (.+?), but/g,
  certificate: /certificate on (.+?) has not/g,
  unhealthy: /server fails\. (.+?) (?:is|are) not healthy/g,
  link: /(?:from|link to) (\S+) fails/g,
  "link-acls": /from (\S+) fails, so tokens/g,
  "link-token": /(\S+) refuses the replication token/g,
  "link-follow": /(\S+) fails[^.]*\. Run "/g,
};

/** One thing that is wrong with one agent or datacenter. */
export interface SharedCause {
  readonly kind: CauseKind;
  readonly name: string;
  /** The leader cannot tell yet, as after an election. Such a cause neither begins nor ends. */
  readonly isUnknown?: boolean;
}

/** What can be wrong. */
export type CauseKind =
  | ("address" | "agent-token" | "dns-token" | "servers" | "registrations" | "certificate" | "unhealthy")
  | ("link" | "link-acls" | "link-token" | "link-follow");

/** The clocks of one alert. "told CAUSE 0" marks a cause that was sent, and "ended CAUSE 0" is when it went away. */
export interface Marks {
  readonly clocks: ReadonlyMap<string, number>;
  set(clock: string, sinceMs: number | null): void;
}

/** Whether a clock belongs to this file. It never runs out. */
export const isMark = (clock: string): boolean => clock.startsWith("told ") || clock.startsWith("ended ");

/** It has no spaces. */
export const idOf = ({ kind, name }: SharedCause): string => `${kind}/${name.replace(/\s/g, "_")}`;

const markOf = (cause: SharedCause): string => `told ${idOf(cause)} 0`;

/** Notes that the receivers know a cause. */
export function markTold({ clocks, set }: Marks, cause: SharedCause, nowMs: number): void {
  if (!clocks.has(markOf(cause))) set(markOf(cause), nowMs);
}

/** Forgets the causes that have been gone for `clearAfterMs`. One that returns sooner is not new. */
export function forgetEnded(marks: Marks, causes: readonly SharedCause[], nowMs: number, clearAfterMs: number): void {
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

function namesIn(summary: string, kind: CauseKind): string[] {
  return [...summary.matchAll(LISTS[kind])].flatMap(([, list]) => list!.split(/, | and /));
}

/** Whether a summary names a cause. */
export const isNamedIn = (summary: string, { kind, name }: SharedCause): boolean =>
  namesIn(summary, kind).includes(name);

/** How many causes of a kind a summary may have left out. */
function omittedFrom(summary: string, kind: CauseKind): number {
  if (summary.endsWith("…")) return Infinity;
  const last = namesIn(summary, kind).at(-1) ?? "";
  return last.endsWith(" more") ? Number(last.replace(/\D/g, "")) : 0;
}

/** Marks the causes that an open alert's summary covers, and returns those that are new. */
export function newCauses(marks: Marks, causes: readonly SharedCause[], summary: string, nowMs: number): SharedCause[] {
  const isInherited = ![...marks.clocks.keys()].some(isMark);
  const unmarked = causes.filter((cause) => !marks.clocks.has(markOf(cause)));
  for (const kind of new Set(unmarked.map((cause) => cause.kind))) {
    const names = namesIn(summary, kind);
    const own = unmarked.filter((cause) => cause.kind === kind);
    const unnamed = own.filter(({ name, isUnknown }) => !isUnknown && !names.includes(name));
    // Only the earlier leader knew who "and 7 more" were, so the number must do.
    const coversAll = isInherited && omittedFrom(summary, kind) >= Math.max(1, unnamed.length);
    for (const cause of own) if (coversAll || names.includes(cause.name)) markTold(marks, cause, nowMs);
  }
  return unmarked.filter((cause) => !cause.isUnknown && !marks.clocks.has(markOf(cause)));
}
