// Decides when an agent that sleeps loads its services and checks, and keeps it from loading more than fits in memory.
import { nestedTimers } from "../../host/nested-timers.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Blobs } from "../../platform.ts";
import { RESERVE } from "../../state/storage/held-rows.ts";
import { OperationalError } from "../../types/error.ts";
import type { Logger } from "../telemetry/logger.ts";
import type { CatalogClient } from "./anti-entropy.ts";
import { LocalSummary, type SummaryOptions } from "./local-summary.ts";
import { sidecarId } from "./registration.ts";
import { StoredRegistrations } from "./stored-registrations.ts";

/**
 * A table whose rows stay on storage still has its indexes in memory. They take at most this share of what the rows
 * would.
 */
const INDEX_SHARE = 0.4;
const NOT_LOADED = "the agent cannot load its services and checks. The checks do not run, and keep their status";

/** Dependencies of `OnDemand`. */
export interface OnDemandOptions extends SummaryOptions {
  readonly blobs: Blobs;
  readonly logger: Logger;
  /** How often the catalog is looked at for changes by others. */
  readonly intervalMs: number;
  /** Removes a service or a check from the catalog. */
  deregister(request: Parameters<CatalogClient["deregister"]>[0]): Promise<void>;
  /** Loads the state, and runs its checks on these timers. */
  open(timers: Timers): Promise<void>;
  failed(error: unknown): void;
}

/** The loading of one agent. */
export class OnDemand {
  readonly summary: LocalSummary;
  readonly #options: OnDemandOptions;
  #loading: Promise<void> | null = null;
  #isLoaded = false;
  /** Set while the registrations are too large to load, once they have been scanned. */
  #stored: StoredRegistrations | null = null;
  /** Removals run one at a time, so that none is counted twice. */
  #removing: Promise<unknown> = Promise.resolve();
  readonly #timers: { due?: Timer; look?: Timer } = {};

  constructor(options: OnDemandOptions) {
    this.#options = options;
    this.summary = new LocalSummary(options);
  }

  /** Loads the state if it is needed now, or else sets the timers that will. */
  async start(): Promise<void> {
    const { timers, logger, server } = this.#options;
    const { size, dueAt, needsSync } = this.summary;
    if (size !== null && !this.#fits(size.bytes)) return logger.error(server.memory!.full(NOT_LOADED).message);
    if (needsSync || (dueAt !== null && dueAt <= timers.now)) return void (await this.#tryLoad());
    if (dueAt !== null) this.#timers.due = timers.at(dueAt, () => this.loadSoon(), true);
    this.look();
  }

  /** Null if the state is loaded. @throws OperationalError if it does not fit in memory. */
  load(): Promise<void> | null {
    if (this.#isLoaded) return null;
    return this.#tryLoad().then(() => {
      if (!this.#isLoaded) throw this.#options.server.memory!.full(NOT_LOADED);
    });
  }

  /** Starts loading for work that nobody waits for. */
  loadSoon(): void {
    const { timers, logger, intervalMs, failed } = this.#options;
    this.#tryLoad().catch((error: unknown) => {
      if (!(error instanceof OperationalError)) return failed(error);
      logger.error("failed to load the agent's services and checks, will retry", { error });
      timers.cancel(this.#timers.due ?? null);
      this.#timers.due = timers.after(intervalMs, () => this.loadSoon(), true);
    });
  }

  /** Resolves when the load in progress has ended, well or not. Null if there is none. */
  get loading(): Promise<void> | null {
    return this.#loading?.catch(() => {}) ?? null;
  }

  /** Loads the state if somebody has changed the node in the catalog. Looks again after the interval. */
  look(): void {
    const { timers, intervalMs } = this.#options;
    timers.cancel(this.#timers.look ?? null);
    if (this.#isLoaded || !this.#fits(this.summary.size?.bytes ?? 0)) return;
    if (this.summary.needsSync) this.loadSoon();
    else this.#timers.look = timers.after(intervalMs, () => this.look());
  }

  /** Like `load`, but leaves the registrations in `oversized` if they do not fit. */
  loadIfItFits(): Promise<void> | null {
    return this.#isLoaded ? null : this.#tryLoad();
  }

  get oversized(): StoredRegistrations | null {
    return this.#stored;
  }

  /** Removes a service or a check that is too large to load. The catalog goes first, because a sync would repair it. */
  async remove(serviceId: string, checkId: string): Promise<void> {
    const { deregister, local } = this.#options;
    while (this.#loading !== null) await this.#loading;
    const stored = this.#stored;
    // Another removal has made room, and the state is loaded.
    if (stored === null) return serviceId === "" ? local.removeCheck(checkId) : local.removeService(serviceId);
    const one = async (id: string): Promise<void> => {
      await deregister({ type: "catalog.deregister", node: local.nodeName, serviceId: id, checkId });
      await (id === "" ? stored.removeCheck(checkId) : stored.removeService(id));
    };
    const removed = this.#removing.then(async () => {
      if (serviceId !== "" && (await stored.service(sidecarId(serviceId)))?.Sidecar === true)
        await one(sidecarId(serviceId));
      await one(serviceId);
      this.summary.measured(stored.size);
    });
    this.#removing = removed.catch(() => {});
    return removed.then(() => this.#tryLoad());
  }

  stop(): void {
    for (const timer of Object.values(this.#timers)) this.#options.timers.cancel(timer);
    this.summary.stop();
  }

  #tryLoad(): Promise<void> {
    if (this.#isLoaded) return Promise.resolve();
    return (this.#loading ??= this.#load().finally(() => (this.#loading = null)));
  }

  async #load(): Promise<void> {
    const { blobs, timers, logger, server, open } = this.#options;
    const { summary } = this;
    // Measure the stored registrations first, unless the summary is known to be current. A version that keeps no
    // summary may have run since it was written.
    if (this.#stored === null && server.memory !== null && !(summary.isSynced && this.#fits(summary.size!.bytes))) {
      const stored = await StoredRegistrations.scan(blobs, summary.size);
      if (!this.#fits(stored.size.bytes)) {
        this.#stored = stored;
        summary.measured(stored.size);
        logger.error(server.memory.full(NOT_LOADED).message);
      } else server.memory.setLocalBytes(stored.size.bytes);
    }
    if (this.#stored !== null && !this.#fits(this.#stored.size.bytes)) return;
    await this.#removing;
    await open(nestedTimers(timers, (at) => summary.alarmMoved(at)));
    this.#stored = null;
    this.#isLoaded = true;
    for (const timer of Object.values(this.#timers)) timers.cancel(timer);
  }

  /**
   * True if registrations of this size fit in memory. The catalog's rows can stay on storage, apart from their indexes,
   * but the registrations cannot.
   */
  #fits(bytes: number): boolean {
    const { memory, state } = this.#options.server;
    if (memory === null) return true;
    const tableBytes = state.held!.bytes - state.held!.besideBytes;
    return bytes + Math.min(bytes, INDEX_SHARE * tableBytes) <= memory.limitBytes * RESERVE;
  }
}

/** The error for code that uses the state without having loaded it. */
export const notLoaded = (): OperationalError =>
  new OperationalError("refused", "The agent's services and checks are not loaded: try again");
