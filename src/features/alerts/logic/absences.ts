// A service that has lost its last instance has no failing check, and the catalog forgets it at once. This remembers
// such services, so that they can get an alert. Every server does so from the log, so a new leader knows them too. Once
// an alert is open, the alert itself records the loss. A service that an operator has "retired" is gone on purpose, and
// gets none.
import { hadFailed } from "../../../causes/expired.ts";
import type { AlertsConfig, ReceiverConfig } from "../../../config/alerts.ts";
import { retiredBy } from "../../../state/before-format-4.ts";
import type { Change } from "../../../state/change.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { StoredTable } from "../../../state/storage/stored-tables.ts";
import type { StoredAlert } from "../../../state/tables/alerts.ts";
import type { HealthCheck } from "../../../types/records.ts";
import { text, utf8 } from "../../../util/bytes.ts";
import { asOperand } from "../../../util/shell-word.ts";
import { type AlertFinding, plain, wantedBy } from "./finding.ts";
import { SUBJECTS_MAX } from "./machine.ts";
import { nameMatcher } from "./name-patterns.ts";

const DAY_MS = 86_400_000;
/** A service that lived for less than this was a job or a preview. */
const SHORT_LIFE_MS = 600_000;
/** A service that returns within this time has restarted. */
const RESTART_MS = 60_000;

/**
 * The life of one service: from its first instance (`bornMs`) until it loses its last (`goneMs`). Times are epoch
 * milliseconds, and 0 stands for none or unknown.
 */
interface Life {
  name: string;
  bornMs: number;
  goneMs: number;
  retiredMs: number;
  /** How long it was gone before its last restart, and how long its checks have been critical since. */
  gapMs: number;
  failedMs: number;
  /** The number of restarts in a row in which it was gone or critical for most of the time. */
  loops: number;
  /** It had lived for at least `SHORT_LIFE_MS` before it restarted. */
  isOld: boolean;
  /** The state of its last instance. */
  end: "" | "failing" | "maintenance";
}
const NEW = { bornMs: 0, goneMs: 0, retiredMs: 0, gapMs: 0, failedMs: 0, loops: 0, isOld: false, end: "" } as const;

const hasLasted = ({ isOld, bornMs, goneMs }: Life): boolean => isOld || goneMs - bornMs >= SHORT_LIFE_MS;

const isMaintenance = ({ CheckID }: HealthCheck): boolean => CheckID.startsWith("_service_maintenance:");

const isNamed = ({ services }: ReceiverConfig, name: string): boolean =>
  services.some((each) => fold(each) === fold(name));

/** When the service of this alert lost its last instance, or 0. */
export const goneMsOf = ({ GoneMs = 0 }: Pick<StoredAlert, "GoneMs">): number => GoneMs;

/** When the alert ends for the receivers that do not name its service exactly. Infinity if there are none. */
export function lapsesAtMs(alert: StoredAlert, receivers: readonly ReceiverConfig[]): number {
  const lapses = (each: ReceiverConfig): boolean =>
    !isNamed(each, alert.Name) && alert.Told.some(({ Receiver }) => Receiver === each.name);
  return goneMsOf(alert) > 0 && receivers.some(lapses) ? goneMsOf(alert) + DAY_MS : Infinity;
}

/** The recent lives of services, as one server knows them. */
export class Absences {
  readonly #settings: () => AlertsConfig;
  readonly #table: StoredTable | undefined;
  #loaded: Map<string, Life> | undefined;
  #prunedMs = 0;

  /** @param table keeps them while the server sleeps. It is read on first use. */
  constructor(settings: () => AlertsConfig, table?: StoredTable) {
    this.#settings = settings;
    this.#table = table;
  }

  /** Takes a write and its time. Returns true if a finding may have changed. */
  note(state: StateStore, changes: readonly Change[], atMs: number): boolean {
    let matters = false;
    let ends: Map<string, Life["end"]> | undefined;
    this.#addFailures(state, changes, atMs);
    for (const change of changes) {
      const retired =
        change.table === "retirements" ? change.after?.Service : change.table === "alerts" && retiredBy(change.after);
      if (retired) {
        this.#put({ ...this.#of(retired), retiredMs: atMs });
        matters = true;
      }
      if (change.table !== "service-names" || (change.before === null) === (change.after === null)) continue;
      this.#prune(atMs);
      const life = this.#of((change.after ?? change.before)!.Name);
      if (change.after === null) {
        const servedMs = atMs - life.bornMs - life.failedMs;
        const loops = life.gapMs > 0 && servedMs < life.gapMs + life.failedMs ? life.loops + 1 : 0;
        const end = (ends ??= endsOf(state, changes, atMs)).get(change.key) ?? "";
        this.#put({ ...life, goneMs: atMs, loops, end });
        matters ||= end === "failing" || loops > 1 || this.#isCovered(life.name);
      } else if (life.goneMs > 0 || life.retiredMs > 0 || this.#isCovered(life.name)) {
        const gapMs = atMs - life.goneMs < RESTART_MS ? atMs - life.goneMs : 0;
        // A restart does not make an old service young.
        const isOld = gapMs > 0 && hasLasted(life);
        this.#put({ ...NEW, name: life.name, bornMs: atMs, gapMs, loops: life.loops, isOld });
        matters ||= life.goneMs > 0;
      }
    }
    return matters;
  }

  /** True if the service has lost its last instance lately. */
  remembers(name: string): boolean {
    return this.#of(name).goneMs > 0;
  }

  /** True if the service has no instance on purpose. */
  isRetired(name: string): boolean {
    return this.#of(name).retiredMs > 0;
  }

  /** The findings of the services without an instance, by key. */
  find(state: StateStore, wallMs: number): Map<string, AlertFinding> {
    this.#prune(wallMs);
    const { receivers } = this.#settings();
    const matchers = new Map(receivers.map((each) => [each, nameMatcher(each.services)]));
    const open = new Map<string, StoredAlert>();
    for (const alert of state.alerts())
      if (alert.Kind === "service" && (alert.Instances.length > 0 || alert.GoneMs)) open.set(fold(alert.Name), alert);
    const found = new Map<string, AlertFinding>();
    for (const key of new Set([...open.keys(), ...this.#lives.keys()])) {
      const alert = open.get(key);
      const life = this.#of(alert?.Name ?? key);
      if (life.retiredMs > 0 || (life.goneMs === 0 && !alert) || state.countInstances(key, false) > 0) continue;
      const { name: Name, loops, end } = life;
      const goneMs = Math.floor(life.goneMs || goneMsOf(alert!) || alert!.Since);
      const wanted = wantedBy(receivers, (receiver) => {
        if (isNamed(receiver, Name)) return "outage";
        const matches = matchers.get(receiver)!(Name);
        if (wallMs >= goneMs + DAY_MS || end === "maintenance" || (!matches && receiver.services.length > 0)) return "";
        const knows = alert?.Told.some(({ Receiver }) => Receiver === receiver.name) === true;
        return knows || end === "failing" || loops >= 2 || (matches && hasLasted(life)) ? "outage" : "";
      });
      if (wanted.size === 0) continue;
      const Headline = plain(`${Name} has no instance left.`);
      const Summary = plain(`${Headline} If that is on purpose, run: proconsul alerts retire ${asOperand(Name)}`);
      const gone = { Instances: [], GoneMs: goneMs };
      found.set(`service/${key}`, { Kind: "service", Name, Summary, Headline, ...gone, wanted, causes: ["outage"] });
    }
    return found;
  }

  /** Adds the critical spells that this write ends to the lives that began with a restart. */
  #addFailures(state: StateStore, changes: readonly Change[], atMs: number): void {
    for (const change of changes) {
      if (change.table !== "checks" || change.before?.Status !== "critical") continue;
      if (change.after?.Status === "critical" || change.before.ServiceName === "" || isMaintenance(change.before))
        continue;
      const life = this.#of(change.before.ServiceName);
      const spellMs = atMs - (state.statusTimes.get(change.before) ?? atMs);
      if (life.gapMs > 0) this.#put({ ...life, failedMs: life.failedMs + spellMs });
    }
  }

  /** True if a pattern in some receiver's `services` matches the service. */
  #isCovered(name: string): boolean {
    return this.#settings().receivers.some(({ services }) => nameMatcher(services)(name));
  }

  get #lives(): Map<string, Life> {
    return (this.#loaded ??= new Map(
      Array.from(this.#table?.rows(null, null) ?? [], ([key, bytes]) => [key, JSON.parse(text(bytes)) as Life]),
    ));
  }

  #of(name: string): Life {
    return this.#lives.get(fold(name)) ?? { ...NEW, name };
  }

  #put(life: Life): void {
    const key = fold(life.name);
    this.#lives.delete(key);
    if (this.#lives.size >= 2 * SUBJECTS_MAX) this.#forget(this.#lives.keys().next().value!);
    this.#lives.set(key, life);
    this.#table?.set(key, utf8(JSON.stringify(life)), 0);
  }

  #forget(key: string): void {
    this.#lives.delete(key);
    this.#table?.delete(key);
  }

  #prune(wallMs: number): void {
    if (Math.abs(wallMs - this.#prunedMs) < RESTART_MS) return;
    this.#prunedMs = wallMs;
    const keptMs = SHORT_LIFE_MS + this.#settings().afterMs;
    for (const [key, { bornMs, goneMs, retiredMs }] of this.#lives)
      if (wallMs > Math.max(bornMs + keptMs, goneMs + keptMs, retiredMs + DAY_MS)) this.#forget(key);
  }
}

/** The state of the checks that a write removes, by their service. */
function endsOf(state: StateStore, changes: readonly Change[], atMs: number): Map<string, Life["end"]> {
  const ends = new Map<string, Life["end"]>();
  for (const change of changes) {
    if (change.table !== "checks" || change.after !== null || change.before?.Status !== "critical") continue;
    const { ServiceName } = change.before;
    const criticalMs = atMs - (state.statusTimes.get(change.before) ?? atMs);
    if (isMaintenance(change.before)) ends.set(fold(ServiceName), "maintenance");
    else if (!ends.has(fold(ServiceName)) && hadFailed(change.before, criticalMs))
      ends.set(fold(ServiceName), "failing");
  }
  return ends;
}
