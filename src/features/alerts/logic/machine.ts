// Decides when an alert opens, changes and closes. A subject is a node, a service, or one kind of the datacenter's own
// trouble. For each subject, the machine compares what is wrong with it (its finding) with what each receiver was told.
//
// Each difference starts a clock, and is recorded if it still exists when that clock runs out: after the setting
// `after` if things got worse, and after `clear_after` if they got better. If a cause ends and returns, as with a
// flapping check, it continues its time, less the length of the break.
import { alertKey, type StoredAlert } from "../../../state/tables/alerts.ts";
import type { AlertSeverity } from "../../../types/alerts.ts";
import { type AlertFinding, type FindingOutcome, rankOf, type SharedCause } from "./finding.ts";
import { forgetEnded, idOf, isMark, type AlertClocks, markTold, newCauses } from "./shared-causes.ts";

/** The most nodes and services that are followed at one time. Further ones wait until there is room. */
export const SUBJECTS_MAX = 5000;
/** One entry of the log settles about this many clocks, so that applying it is quick. */
const CLOCKS_AT_ONCE = 100;
/** The times of this many new causes of one alert are followed through their breaks. */
const TIMED_CAUSES_MAX = 16;
/** The pause between two writes, which leaves room for those of clients. */
const WRITE_GAP_MS = 20;
/** The pause after a write that failed. */
export const WRITE_RETRY_MS = 5000;

/** The settings that the machine needs. */
export interface AlertTiming {
  readonly afterMs: number;
  readonly clearAfterMs: number;
  readonly receivers: readonly string[];
}

/** What happens to the machine. `stored` comes in the middle of an apply, so only `timeout` ever leads to a write. */
export type AlertInput =
  | { type: "found"; found: readonly FindingOutcome[] }
  | { type: "stored"; alerts: readonly (readonly [key: string, alert: StoredAlert | null])[] }
  | { type: "settings"; timing: AlertTiming }
  | { type: "recorded"; isOk: boolean }
  | { type: "timeout" };

/** A change to one alert. */
export interface Decision {
  readonly alert: StoredAlert | null;
  readonly finding: AlertFinding | null;
  /** The new severity for each receiver whose clock ran out. "" closes the alert for it. */
  readonly tell: ReadonlyMap<string, AlertSeverity | "">;
  /** The new causes of an open alert. `tell` then has its receivers, with the severity that they know. */
  readonly added: readonly SharedCause[];
  /** How long ago the difference began. */
  readonly waitedMs: number;
}

/** `record` must be answered with `recorded`. `clock` saves a start, or with null forgets it. */
export type AlertEffect =
  | { type: "record"; decisions: readonly Decision[] }
  | { type: "clock"; name: string; sinceMs: number | null };

interface Subject {
  /** Undefined until it has been looked at. Its clocks cannot run out before that. */
  finding: FindingOutcome[1] | undefined;
  alert: StoredAlert | null;
  /**
   * The start of each clock, by the name "DIRECTION RECEIVER RANK", such as "up ops 0". The direction is `up` if things
   * got worse, and `down` if they got better. The rank is the severity that the receiver knows, so a message resets a
   * clock. "fails CAUSE 0" is the start that a cause would have had without its breaks. "rests CAUSE 0" is when its
   * present break will have cancelled its time. Neither ever runs out, nor do the marks of `shared-causes.ts`.
   */
  readonly clocks: Map<string, number>;
  added: readonly SharedCause[];
  dueMs: number;
}

/** The clock for an open alert whose text is out of date. It sends nothing. */
const REWRITE = "text  0";
/** The clock for the new causes of an open alert. It is for all receivers. */
const NEW_CAUSE = "up  0";

const isOfCause = (clock: string): boolean => clock.startsWith("fails ") || clock.startsWith("rests ") || isMark(clock);

/** The instance that a cause is about. An outage is about none. */
const instanceOf = (cause: string): string | undefined => /^(?:warning|critical)_(.+)/.exec(cause)?.[1];

/**
 * True if only other instances fail now, as in a deployment. They do not inherit the time of the one that recovered.
 */
const isReplacedBy = (ended: string, causes: readonly string[]): boolean =>
  instanceOf(ended) !== undefined && causes.map(instanceOf).every((each) => each && each !== instanceOf(ended));

const isIdle = ({ alert, clocks }: Subject): boolean => alert === null && clocks.size === 0;

/** The alerts of one leader. */
export class AlertMachine {
  readonly #subjects = new Map<string, Subject>();
  #timing: AlertTiming;
  /** Infinity while a write is under way. */
  #notBeforeMs = -Infinity;
  /** The decisions of the latest write. */
  #writing: readonly Decision[] = [];

  /** @param clocks those that `clock` effects have saved. */
  constructor(timing: AlertTiming, open: readonly StoredAlert[], clocks: Iterable<readonly [string, number]> = []) {
    this.#timing = timing;
    for (const alert of open) this.#subject(alertKey(alert)).alert = alert;
    for (const [name, sinceMs] of clocks) {
      const [, clock, key] = /^(\S* \S* \d) (.*)$/s.exec(name) ?? [];
      if (key !== undefined) this.#subject(key).clocks.set(clock!, sinceMs);
    }
  }

  get deadline(): number | null {
    let dueMs = Infinity;
    for (const subject of this.#subjects.values()) dueMs = Math.min(dueMs, subject.dueMs);
    dueMs = Math.max(dueMs, this.#notBeforeMs);
    return dueMs === Infinity ? null : dueMs;
  }

  /** Everything that has a finding, an alert or a clock, by key. */
  get subjects(): ReadonlyMap<string, { readonly clocks: ReadonlyMap<string, number> }> {
    return this.#subjects;
  }

  step(nowMs: number, input: AlertInput): AlertEffect[] {
    const effects: AlertEffect[] = [];
    if (input.type === "timeout") return this.#decide(nowMs);
    if (input.type === "recorded") {
      this.#notBeforeMs = nowMs + (input.isOk ? WRITE_GAP_MS : WRITE_RETRY_MS);
      if (input.isOk) this.#markWritten(nowMs, effects);
      for (const [key, subject] of this.#subjects) if (isIdle(subject)) this.#subjects.delete(key);
    } else if (input.type === "stored")
      for (const [key, alert] of input.alerts) {
        this.#subject(key).alert = alert;
        this.#compare(nowMs, key, effects);
      }
    else if (input.type === "found")
      for (const [key, finding] of input.found) {
        const isWanted = finding !== null && finding !== "held" && finding.wanted.size > 0;
        const hasRoom = isWanted && (this.#subjects.size < SUBJECTS_MAX || finding.Kind === "datacenter");
        if (!hasRoom && !this.#subjects.has(key)) continue;
        this.#subject(key).finding = finding;
        this.#compare(nowMs, key, effects);
      }
    else {
      // The findings say what the old receivers wanted.
      this.#timing = input.timing;
      for (const subject of this.#subjects.values()) Object.assign(subject, { finding: undefined, dueMs: Infinity });
    }
    return effects;
  }

  #subject(key: string): Subject {
    let subject = this.#subjects.get(key);
    if (subject === undefined)
      this.#subjects.set(
        key,
        (subject = { finding: undefined, alert: null, clocks: new Map(), added: [], dueMs: Infinity }),
      );
    return subject;
  }

  #marksOf(key: string, effects: AlertEffect[]): AlertClocks {
    const { clocks } = this.#subject(key);
    const set = (clock: string, sinceMs: number | null): void => {
      if (sinceMs === null) clocks.delete(clock);
      else clocks.set(clock, sinceMs);
      effects.push({ type: "clock", name: `${clock} ${key}`, sinceMs });
    };
    return { clocks, set };
  }

  /** Marks the causes of the latest write as sent. The stored summary cannot show that, as it may not name them all. */
  #markWritten(nowMs: number, effects: AlertEffect[]): void {
    for (const { finding } of this.#writing) {
      if (finding?.shared === undefined) continue;
      const marks = this.#marksOf(alertKey(finding), effects);
      for (const cause of finding.shared) if (!cause.isUnknown) markTold(marks, cause, nowMs);
      this.#compare(nowMs, alertKey(finding), effects);
    }
  }

  #addedTo({ alert, finding }: Subject, marks: AlertClocks, nowMs: number): SharedCause[] {
    if (alert?.Kind !== "datacenter" || finding === "held") return [];
    forgetEnded(marks, finding?.shared ?? [], nowMs, this.#timing.clearAfterMs);
    return finding ? newCauses(marks, finding, alert.Summary, nowMs) : [];
  }

  /** Starts and stops the clocks of one subject. */
  #compare(nowMs: number, key: string, effects: AlertEffect[]): void {
    const subject = this.#subject(key);
    const { finding, alert, clocks } = subject;
    if (finding === undefined) return;
    const marks = this.#marksOf(key, effects);
    const { set } = marks;
    subject.added = this.#addedTo(subject, marks, nowMs);
    // A server that wakes may not know a new cause at once. Its clock goes on, but cannot run out.
    const shared = (finding !== "held" && finding?.shared) || [];
    const awaited = shared.filter((cause) => cause.isUnknown && clocks.has(`fails ${idOf(cause)} 0`));
    const added = [...subject.added, ...awaited].slice(0, TIMED_CAUSES_MAX).map(idOf);
    const needed = finding === "held" ? [] : this.#differences(finding, alert, added.length > 0);
    const { afterMs } = this.#timing;
    const present = finding === null || finding === "held" ? [] : (finding.causes ?? [finding.Summary]);
    const causes = added.length > 0 ? added : present.map((cause) => cause.replace(/\s/g, "_"));
    const isRising = afterMs > 0 && needed.some((clock) => clock.startsWith("up"));
    let isReplaced = false;
    for (const [clock, atMs] of Array.from(clocks)) {
      const [kind, cause] = clock.split(" ") as [string, string];
      if (kind === "rests") {
        if (atMs > nowMs && !causes.includes(cause)) continue;
        if (atMs > nowMs && isRising) set(`fails ${cause} 0`, nowMs - Math.min(afterMs, atMs - nowMs));
      } else if (kind === "fails") {
        if (causes.includes(cause) && isRising) continue;
        if (!causes.includes(cause)) set(`rests ${cause} 0`, nowMs + Math.min(afterMs, nowMs - atMs));
        isReplaced ||= isReplacedBy(cause, causes);
      } else if (needed.includes(clock) || (isMark(clock) && alert !== null)) continue;
      set(clock, null);
    }
    let failsMs = nowMs;
    for (const cause of isRising ? causes : []) {
      if (!clocks.has(`fails ${cause} 0`)) set(`fails ${cause} 0`, nowMs);
      failsMs = Math.min(failsMs, clocks.get(`fails ${cause} 0`)!);
    }
    subject.dueMs = Infinity;
    for (const clock of needed) {
      const startMs = clock.startsWith("up") ? failsMs : nowMs;
      // A saved start lies ahead if the wall clock was set back.
      if ((clocks.get(clock) ?? Infinity) > startMs || (isReplaced && clock.startsWith("up"))) set(clock, startMs);
      if (clock === NEW_CAUSE && subject.added.length === 0) continue;
      subject.dueMs = Math.min(subject.dueMs, clocks.get(clock)! + this.#waitMs(clock, finding));
    }
    // A subject whose write is under way gets its alert soon, and must not lose its finding before that.
    if (isIdle(subject) && this.#notBeforeMs !== Infinity) this.#subjects.delete(key);
  }

  #differences(finding: AlertFinding | null, alert: StoredAlert | null, hasNewCause: boolean): string[] {
    const clocks = hasNewCause ? [NEW_CAUSE] : [];
    const told = new Map(alert?.Told.map(({ Receiver, Severity }) => [Receiver, rankOf(Severity)]));
    for (const receiver of new Set([...told.keys(), ...(finding?.wanted.keys() ?? [])])) {
      // Another leader may have this receiver. It keeps what it was told until the problem ends.
      if (finding !== null && !this.#timing.receivers.includes(receiver)) continue;
      const was = told.get(receiver) ?? 0;
      const is = rankOf(finding?.wanted.get(receiver));
      if (was !== is) clocks.push(`${is > was ? "up" : "down"} ${receiver} ${was}`);
    }
    if (clocks.length > 0 || finding === null || alert === null) return clocks;
    // The summary must not lose a cause that this leader has yet to hear of.
    if (finding.shared?.some(({ name, isUnknown }) => isUnknown && alert.Summary.includes(name))) return [];
    const isSame = finding.GoneMs === alert.GoneMs && String(finding.Instances) === String(alert.Instances);
    return isSame && finding.Summary === alert.Summary ? [] : [REWRITE];
  }

  #waitMs(clock: string, finding: FindingOutcome[1]): number {
    // A cause stays in the summary until it is forgotten, so that the next leader knows it too.
    const mayDropCause = clock === REWRITE && finding !== "held" && finding?.shared !== undefined;
    return clock.startsWith("down") || mayDropCause ? this.#timing.clearAfterMs : this.#timing.afterMs;
  }

  #decide(nowMs: number): AlertEffect[] {
    if (nowMs < this.#notBeforeMs) return [];
    const decisions: Decision[] = [];
    let settled = 0;
    for (const { finding, alert, clocks, added, dueMs } of this.#subjects.values()) {
      if (dueMs > nowMs || finding === undefined || finding === "held") continue;
      const tell = new Map<string, AlertSeverity | "">();
      let waitedMs = 0;
      for (const [clock, sinceMs] of clocks) {
        if (isOfCause(clock) || sinceMs + this.#waitMs(clock, finding) > nowMs) continue;
        const receiver = clock.split(" ")[1]!;
        if (receiver !== "") tell.set(receiver, finding?.wanted.get(receiver) ?? "");
        waitedMs = Math.max(waitedMs, nowMs - sinceMs);
        settled++;
      }
      // Whichever clock ran out, the summary must not gain a cause without a message.
      for (const { Receiver, Severity } of added.length > 0 ? alert!.Told : [])
        if (finding?.wanted.get(Receiver) === Severity) tell.set(Receiver, Severity);
      decisions.push({ alert, finding, tell, added, waitedMs });
      if (settled >= CLOCKS_AT_ONCE) break;
    }
    if (decisions.length === 0) return [];
    this.#notBeforeMs = Infinity;
    this.#writing = decisions;
    return [{ type: "record", decisions }];
  }
}
