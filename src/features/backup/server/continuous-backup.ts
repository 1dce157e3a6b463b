// Continuous backups on one server: starts and stops the leader's parts, and reports how they are doing. This module is
// loaded only if the configuration has a `backup` block. See features/backup/DESIGN.md.
import { shownUrl } from "../../../config/backup.ts";
import type { Timer } from "../../../host/timers.ts";
import { traitsOf } from "../../../host/traits.ts";
import type { ArchivePlace } from "../../../platform.ts";
import { notLeader } from "../../../rpc/errors.ts";
import type { PeerDispatcher } from "../../../rpc/wire/peer-calls.ts";
import type { ServerPart } from "../../../server/server-part.ts";
import type { BackupStatus } from "../../../types/backup.ts";
import { OperationalError } from "../../../types/error.ts";
import type { ArchiveKey } from "../../../types/object-storage.ts";
import type { Counter, Meter } from "../../../util/metric-instruments.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { Archive } from "../archive/archive-and-encryption.ts";
import { Agreement, serveAgreement } from "./compare-server-settings.ts";
import { type BackupHost, type LeadingHost } from "./host.ts";
import { Prover } from "./prover.ts";
import { Shipping } from "./run-shipper.ts";
import { ArchiveMaintenance } from "./archive-maintenance.ts";

/** The dependencies of `ContinuousBackup`. */
export interface ContinuousBackupOptions extends BackupHost {
  readonly datacenter: string;
  readonly meter: Meter;
}

/** The state of one leadership. */
interface Tenure {
  readonly sinceMs: number;
  /** Null until the datacenter has a timeline. `error` says why it has none. */
  parts: {
    readonly shipping: Shipping;
    readonly maintenance: ArchiveMaintenance;
    readonly agreement: Agreement;
  } | null;
  error: string;
  failures: number;
  lastFailure?: { readonly message: string; readonly atMs: number };
  /** Everything that was written before this time has been stored. */
  safeMs: number;
  warnAtLagMs: number;
  timer: Timer | null;
}

const WATCH_MS = 5000;
const RETRY_MS = 1000;
const LAG_MS_MAX = 60_000;
/** How long a server that shuts down waits for its last entries to be stored. */
const DRAIN_MS = 3000;
const DRAIN_STEP_MS = 20;

/** The continuous backups of one server. */
export class ContinuousBackup implements ServerPart {
  readonly #options: ContinuousBackupOptions;
  readonly #place: ArchivePlace;
  readonly #prover: Prover;
  readonly #failures: Counter;
  readonly #lagMsMax: number;
  #keys: readonly ArchiveKey[];
  #tenure: Tenure | null = null;

  private constructor(options: ContinuousBackupOptions, place: ArchivePlace) {
    const { meter, config, log } = options;
    this.#options = options;
    this.#place = place;
    this.#keys = place.readKeys();
    this.#lagMsMax = Math.max(LAG_MS_MAX, 2 * config.everyMs);
    this.#failures = meter.counter("backup.failures", "Failed writes, proofs and deletions in the backup archive");
    this.#prover = new Prover(options, place);
    if (this.#keys.length === 0)
      log(
        "warn",
        config.allowsPlaintext
          ? "backups have no key: the archive holds every value and token unencrypted"
          : "backups have no key: an unencrypted archive goes on, with every value and token, but no new one is started",
      );
  }

  /** Call it before the server starts. It makes no request. @throws OperationalError if the settings cannot work. */
  static async open(options: ContinuousBackupOptions): Promise<ContinuousBackup> {
    const { platform, config, datacenter } = options;
    if (platform.openArchive === undefined)
      throw new OperationalError("unsupported", "backup: this platform cannot reach an archive; remove the block");
    return new ContinuousBackup(options, await platform.openArchive(config, datacenter));
  }

  /** The keys in use, as the key file has them. */
  get keyLines(): string[] {
    return this.#keys.flatMap(({ line }) => line ?? []);
  }

  /** True while the archive is being read or written. */
  get isBusy(): boolean {
    const parts = this.#tenure?.parts;
    return parts?.shipping.isBusy === true || parts?.maintenance.isBusy === true;
  }

  /** Whether the archive lags or cannot be written. Null if this leader cannot know yet. It makes no request. */
  get isBehind(): boolean | null {
    const tenure = this.#tenure;
    if (tenure === null) return null;
    const shipping = tenure.parts?.shipping;
    if (this.#lagMs(tenure) > this.#lagMsMax || shipping?.error) return true;
    const isNew = this.#options.platform.now() - tenure.sinceMs <= this.#lagMsMax;
    return isNew && shipping?.lagMs !== 0 ? null : false;
  }

  /** Reads the keys again. Returns the function that starts using them. @throws OperationalError */
  prepareReload(): () => void {
    const keys = this.#place.readKeys();
    return () => {
      if (keys.map(({ id }) => id).join() === this.#keys.map(({ id }) => id).join()) return;
      this.#keys = keys;
      this.lost();
      if (this.#options.server.leading) this.led();
    };
  }

  /** Writes the waiting entries now. */
  flush(): void {
    this.#tenure?.parts?.shipping.flush();
  }

  /** Writes the waiting entries now, and waits until they are stored or a write fails. */
  async drain(limitMs: number = DRAIN_MS): Promise<void> {
    const untilMs = this.#options.platform.now() + limitMs;
    this.flush();
    while (this.#tenure?.parts?.shipping.isBusy === true && this.#options.platform.now() < untilMs)
      await this.#options.timers.sleep(DRAIN_STEP_MS);
  }

  serve(dispatcher: PeerDispatcher): void {
    this.#prover.serve(dispatcher);
    serveAgreement(this.#options, dispatcher, () => this.#archive());
  }

  applied(logIndex: number): void {
    this.#tenure?.parts?.shipping.applied(logIndex);
  }

  replaced(): void {
    this.#tenure?.parts?.shipping.replaced();
  }

  stop(): void {
    this.#prover.stop();
  }

  /** @throws OperationalError `not-leader` */
  async status(): Promise<BackupStatus> {
    const { config, server, datacenter, platform } = this.#options;
    const tenure = this.#tenure;
    if (tenure === null) throw notLeader();
    const { shipping, maintenance, agreement } = tenure.parts ?? {};
    // A server that sleeps when idle has forgotten the proofs.
    const unread = traitsOf(platform).sleeps ? await maintenance?.refresh().then(() => "", messageOf) : "";
    const lagMs = shipping?.lagMs ?? Infinity;
    const behind =
      lagMs === Infinity ? "the archive has not caught up yet" : `the archive is ${Math.round(lagMs / 1000)} s behind`;
    const error = shipping?.error ?? tenure.error;
    const own = lagMs > this.#lagMsMax ? behind + (error && `: ${error}`) : unread || maintenance?.problem;
    const reason = [own, agreement?.problem].filter(Boolean).join("; ");
    const { lastFailure: last } = tenure;
    return {
      Healthy: reason === "",
      Reason: reason,
      ...(reason !== "" && { SettingsDiffer: agreement?.differs === true }),
      To: shownUrl(config.to),
      Datacenter: datacenter,
      Timeline: server.state.timeline?.ID ?? "",
      KeyID: this.#keys[0]?.id ?? "",
      RetentionMs: config.keepMs + config.snapshotEveryMs + config.graceMs,
      StoredIndex: shipping?.storedIndex ?? 0,
      LagMs: lagMs === Infinity ? null : Math.ceil(lagMs),
      ProvenAgeMs: this.#provenAgeMs(tenure),
      Failures: tenure.failures,
      ...(last && { LastFailure: { Message: last.message, AgeMs: Math.round(platform.now() - last.atMs) } }),
    };
  }

  /** Reports the leader's gauges. They also rise while their true value is unknown, so that alerts fire. */
  gauges(gauge: (name: string, value: number, help: string) => void): void {
    const tenure = this.#tenure;
    if (tenure === null) return;
    const provenAgeMs = this.#provenAgeMs(tenure) ?? this.#options.platform.now() - tenure.sinceMs;
    gauge(
      "backup.lag_ms",
      Math.round(this.#lagMs(tenure)),
      "Age of the oldest write that is not in the backup archive",
    );
    gauge("backup.lag_limit_ms", this.#lagMsMax, "The lag above which the backup is unhealthy");
    gauge("backup.proven_age_ms", Math.round(provenAgeMs), "Age of the newest proven snapshot in the backup archive");
  }

  #provenAgeMs({ parts }: Tenure): number | null {
    const provenMs = parts?.maintenance.provenMs ?? null;
    return provenMs === null ? null : Math.max(0, Math.round(this.#options.platform.wall() - provenMs));
  }

  #lagMs(tenure: Tenure): number {
    const nowMs = this.#options.platform.now();
    const lagMs = tenure.parts?.shipping.lagMs ?? Infinity;
    if (lagMs < Infinity) tenure.safeMs = nowMs - lagMs;
    return nowMs - tenure.safeMs;
  }

  led(): void {
    const sinceMs = this.#options.platform.now();
    this.#tenure = { sinceMs, safeMs: sinceMs, parts: null, error: "", failures: 0, warnAtLagMs: 0, timer: null };
    this.#watch(this.#tenure);
    void this.#lead(this.#tenure);
  }

  async #lead(tenure: Tenure): Promise<void> {
    const { server, platform } = this.#options;
    while (!server.state.timeline?.ID) {
      try {
        await server.write({ type: "timeline.start", id: platform.random(6).toHex() });
      } catch (error) {
        tenure.error = messageOf(error);
        await this.#options.timers.sleep(RETRY_MS);
      }
      if (this.#tenure !== tenure) return;
    }
    const host: LeadingHost = {
      ...this.#options,
      archive: this.#archive(),
      timeline: server.state.timeline.ID,
      countFailure: (message) => {
        tenure.lastFailure = { message, atMs: platform.now() };
        tenure.failures++;
        this.#failures.add(1);
      },
    };
    const shipping = new Shipping(host, () => maintenance.start());
    const maintenance: ArchiveMaintenance = new ArchiveMaintenance(host, this.#prover, () => shipping.startOver());
    tenure.parts = { shipping, maintenance, agreement: new Agreement(host) };
    // A server that sleeps when idle becomes the leader at each wake-up.
    if (!traitsOf(platform).sleeps) maintenance.start();
  }

  #archive(): Archive {
    const { platform, datacenter } = this.#options;
    return new Archive({ ...this.#place, keys: this.#keys, random: (length) => platform.random(length) }, datacenter);
  }

  /** Compares the servers' settings. Warns when the archive falls behind, and again each time the lag doubles. */
  #watch(tenure: Tenure): void {
    const run = tenure.parts?.shipping.run;
    if (run) tenure.parts?.agreement.check(run);
    const lagMs = this.#lagMs(tenure);
    if (lagMs < this.#lagMsMax) tenure.warnAtLagMs = this.#lagMsMax;
    else if (lagMs >= tenure.warnAtLagMs) {
      tenure.warnAtLagMs = 2 * lagMs;
      const error = tenure.parts?.shipping.error ?? tenure.error;
      this.#options.log("warn", "the backup is behind", { seconds: Math.round(lagMs / 1000), ...(error && { error }) });
    }
    tenure.timer = this.#options.timers.after(WATCH_MS, () => this.#watch(tenure));
  }

  lost(): void {
    const tenure = this.#tenure;
    if (tenure === null) return;
    this.#tenure = null;
    this.#options.timers.cancel(tenure.timer);
    tenure.parts?.shipping.stop();
    tenure.parts?.maintenance.stop();
  }
}
