// The platform of a Durable Object. While the object is busy, its one timer is a `setTimeout`. A pending timeout would
// keep the object in memory forever, and that time is billed. So the timer is dropped after a short idle period, and
// the object's alarm covers the work that must still happen.
import { atLeast, formatText } from "../../src/agent/telemetry/logger.ts";
import type { CheckSpec } from "../../src/check/spec.ts";
import { TIMER_MS_MAX } from "../../src/util/duration.ts";
import type { Anchor, Checkers, HttpProbe, LogLevel, Platform, ReportEvent } from "../../src/platform.ts";
import { SqlBlobs } from "./storage/blobs.ts";
import { checkRefusal } from "./datacenter/check-refusal.ts";
import { ObjectCheckers, type ObjectCheckersOptions } from "./checker/checker-protocol.ts";
import { SqlLogStore } from "./storage/log-store.ts";
import type { AlarmInfo, ObjectNamespace, DurableStorage } from "./object-state.ts";
import { noPeers, toObject } from "./datacenter/datacenter-calls.ts";
import { OutgoingCalls } from "./outgoing-calls.ts";
import { unlessOverQuota } from "./quota/quota-error.ts";
import { readMeta, writeMeta } from "./storage/schema.ts";
import { SqlTables } from "./storage/tables.ts";

/** An alarm that comes at most this much too early waits for its time. Another alarm would cost more. */
const EARLY_MS = 1000;
/** Timers for one moment on the wall clock may be this far apart, because each has read and rounded two clocks. */
const ROUNDING_MS = 2;

/** Options for `ObjectPlatform`. */
export interface ObjectPlatformOptions {
  storage: DurableStorage;
  /** The Worker's objects, by datacenter name. */
  objects: ObjectNamespace;
  /** The sockets of spokes. */
  anchor: Anchor;
  /** This datacenter's checkers; null without a CHECKER binding. */
  checkers: Pick<ObjectCheckersOptions, "objects" | "datacenter" | "regions"> | null;
  /** Called when the timer goes off. */
  wake(): void;
  /** Called when `calls.busy` changes. */
  busyChanged(): void;
}

/** The platform of one instance of an object. */
export class ObjectPlatform implements Platform {
  readonly log: SqlLogStore;
  readonly blobs: SqlBlobs;
  readonly tables: SqlTables;
  readonly peers: Platform["peers"] = noPeers;
  readonly anchor: Anchor;
  readonly calls: OutgoingCalls;
  readonly http: HttpProbe;
  readonly checkQueue: OutgoingCalls["checks"];
  readonly checkers?: Checkers;
  /** Set by a datacenter object. */
  openArchive?: NonNullable<Platform["openArchive"]>;
  /** Set by a datacenter object. */
  weakSecrets: readonly string[] = [];
  /** Set by a datacenter object. */
  memory: Platform["memory"];
  /** Set by a datacenter object. */
  usage?: NonNullable<Platform["usage"]>;
  /** The time of the alarm that was already set when this instance started, in monotonic milliseconds. */
  inheritedAlarm: number | null = null;
  readonly checkRefusal: (spec: CheckSpec) => string | null = checkRefusal;
  readonly report: (event: ReportEvent) => void;
  /** The lowest level that is logged. */
  logLevel: LogLevel = "warn";
  /** Whether calls to other objects are marked (acl-mismatch.ts). */
  hasAcls = false;
  readonly #options: ObjectPlatformOptions;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #at: number | null = null;
  #isAwake = true;
  #barriers = 0;
  /** A barrier was written after the latest event began, so it covers every request in flight. */
  #hasBarrier = false;
  /** When the alarm is set to go off, in epoch milliseconds; undefined until that is known. */
  #alarmAt: number | null | undefined;
  /** Set while the alarm's handler runs, with the time for which the alarm was set, and the next that was asked for. */
  #ringing: { at: number | null; next?: number | null } | null = null;

  constructor(options: ObjectPlatformOptions) {
    this.#options = options;
    const { storage, anchor } = options;
    this.anchor = anchor;
    this.log = new SqlLogStore(storage);
    this.blobs = new SqlBlobs(storage);
    this.tables = new SqlTables(storage);
    this.calls = new OutgoingCalls(storage.sql, () => {
      this.#alarmForCalls();
      options.busyChanged();
    });
    this.http = this.calls.http;
    this.checkQueue = this.calls.checks;
    const { checkers } = options;
    if (checkers !== null)
      this.checkers = new ObjectCheckers({ ...checkers, underWay: (call) => this.calls.underWay(call) });
    this.report = (event) => {
      if (event.type === "log" && atLeast(event.level, this.logLevel)) console.log(formatText(event, Date.now()));
    };
  }

  now(): number {
    return performance.now();
  }

  wall(): number {
    return Date.now();
  }

  random(length: number): Uint8Array<ArrayBuffer> {
    return crypto.getRandomValues(new Uint8Array(length));
  }

  wakeAt(at: number | null): void {
    this.#at = at;
    if (this.#isAwake) this.#arm();
  }

  #arm(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#at === null) return;
    const delay = Math.max(0, Math.ceil(this.#at - performance.now()));
    this.#timer = setTimeout(() => this.#options.wake(), Math.min(delay, TIMER_MS_MAX));
  }

  /** Sets the alarm to `at` (monotonic ms) unless it is set earlier already. An early alarm is harmless. */
  alarmAt(at: number | null): void {
    if (this.#ringing !== null) return void (this.#ringing.next = at);
    if (at === null || this.#alarmAt === undefined) return;
    const wall = Math.max(Date.now() + 1, Math.ceil(Date.now() + at - performance.now()));
    if (this.#alarmAt !== null && this.#alarmAt <= wall + ROUNDING_MS) return;
    this.#alarmAt = wall;
    void this.#options.storage.setAlarm(wall);
  }

  /** Loads the alarm time from storage. */
  async readAlarm(): Promise<void> {
    this.#alarmAt = await this.#options.storage.getAlarm();
    if (this.#alarmAt !== null) this.inheritedAlarm = this.#alarmAt - this.wall() + this.now();
  }

  alarmWasAt(): number | null {
    const at = (this.#ringing === null ? this.#alarmAt : this.#ringing.at) ?? null;
    return at === null ? null : at - Date.now() + performance.now();
  }

  /**
   * Records that the alarm has fired and is no longer set. Until `alarmEnded` no other is set, which saves rows:
   * Cloudflare repeats an alarm whose handler is cut short.
   */
  alarmRang(info: AlarmInfo): void {
    this.#ringing ??= { at: this.#alarmAt ?? info.scheduledTime ?? null };
    this.#alarmAt = null;
  }

  /** Waits for the time of an alarm that came a little early. */
  async untilAlarmIsDue(): Promise<void> {
    const earlyMs = (this.#ringing?.at ?? 0) - Date.now();
    if (earlyMs > 0 && earlyMs <= EARLY_MS) await new Promise((resolve) => setTimeout(resolve, earlyMs));
  }

  /**
   * Two timers for the same moment may differ by rounding. If the next alarm that was asked for is that close, this
   * waits for it, so that one alarm serves both. Otherwise it returns null.
   */
  untilTwinIsDue(): Promise<void> | null {
    const leftMs = Math.ceil((this.#ringing?.next ?? Infinity) - performance.now());
    return leftMs > ROUNDING_MS ? null : new Promise((resolve) => setTimeout(resolve, Math.max(0, leftMs)));
  }

  /** The alarm's handler ends. Calls that are not done go on in another alarm. */
  alarmEnded(): void {
    this.#ringing = null;
    this.calls.checks.interrupt();
    if (this.calls.checks.isBusy) this.alarmAt(this.now() + (this.calls.alarmInMs ?? 0));
    else this.#alarmForCalls();
  }

  #alarmForCalls(): void {
    const { alarmInMs } = this.calls;
    if (alarmInMs !== null) this.alarmAt(this.now() + alarmInMs);
  }

  fetch(request: Request): Promise<Response> {
    return this.calls.underWay(
      () => toObject(this.#options.objects, request, this.hasAcls) ?? this.calls.fetch(request),
    );
  }

  /** Whether work is waiting for its next turn. */
  get isDue(): boolean {
    return this.#at !== null && this.#at <= performance.now();
  }

  /** Drops the timer, so that the object may be put to sleep. */
  pause(): void {
    this.#isAwake = false;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** An event begins. Sets the timer again. */
  resume(): void {
    this.#hasBarrier = false;
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.#arm();
  }

  /**
   * Writes a row, so that Cloudflare releases the current reply only if this instance still owns the object. A read
   * from memory does not prove ownership. While no instance can write, a read of the storage has to do.
   */
  barrier(): void {
    if (this.#hasBarrier) return;
    const { sql } = this.#options.storage;
    if (!unlessOverQuota(() => writeMeta(sql, "barrier", ++this.#barriers))) readMeta(sql, "barrier");
    this.#hasBarrier = true;
  }
}
