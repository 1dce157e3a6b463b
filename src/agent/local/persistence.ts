// Persists API-registered services and checks, maintenance modes and check results across restarts. Each is one blob,
// named by the SHA-256 of its id as in Consul's data directory: `services/…`, `checks/…`, `checks/state/…`. A blob
// holds JSON and a SHA-256 checksum line. Corrupt blobs are logged and skipped. `removals/…` has the removals that the
// agent could not repeat after a restart without their tokens.
import { sha256 } from "@noble/hashes/sha2.js";
import type { CheckOutcome } from "../../check/alias.ts";
import { isCheckStatus } from "../../check/status-and-thresholds.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Blobs, Platform } from "../../platform.ts";
import { isOverQuota, OperationalError } from "../../types/error.ts";
import { hasLapsed } from "../../types/heartbeat-check.ts";
import type { CheckStatus } from "../../types/records.ts";
import { utf8 } from "../../util/bytes.ts";
import type { Decoder } from "../../util/decode-json.ts";
import { messageOf } from "../../util/error-reason.ts";
import type { LocalChange, LocalCheck, LocalService, LocalState } from "./local-state.ts";
import type { Logger } from "../telemetry/logger.ts";
import {
  decodeRecord,
  encodeCheck,
  encodeService,
  encodeState,
  type PersistedCheck,
  type PersistedRemoval,
  persistedRemoval,
  type PersistedService,
  persistedCheck,
  persistedService,
  type PersistedState,
  persistedState,
  seal,
} from "./persisted-record.ts";
import type { PendingRemovals } from "./pending-removals.ts";
import { blobsIn } from "./read-folder.ts";
import { blobPath } from "../../host/blob-path.ts";
import { traitsOf } from "../../host/traits.ts";

/** Dependencies of `LocalPersistence`. */
export interface LocalPersistenceOptions {
  platform: Pick<Platform, "wall" | "tables" | "registrations"> & { readonly blobs: Blobs };
  logger: Logger;
  /** Without them, a failed write is retried only with the next change. */
  timers?: Timers | undefined;
  /** True if a removal must be stored with its tokens. */
  keepsRemovals?(): boolean;
}

/** Maximum number of concurrent blob writes. */
const writesMax = 16;
/** The pause before failed writes are tried again. */
const RETRY_MS = 5000;

/** Loads the persisted state, then persists each change. */
export class LocalPersistence {
  readonly #blobs: Blobs;
  readonly #platform: Pick<Platform, "wall" | "tables">;
  readonly #logger: Logger;
  readonly #keepsRemovals: () => boolean;
  /** Names of the blobs that will exist once the queue is flushed. */
  readonly #names = new Set<string>();
  /** Pending writes by blob name: the latest bytes, or null to delete. */
  #queue = new Map<string, Uint8Array | null>();
  /** Failed writes. Every batch retries them, but a failed retry does not fail that batch. */
  readonly #failed = new Map<string, Uint8Array | null>();
  /** Marks the writes of check states that are critical. If one fails, the older stored state is deleted. */
  readonly #critical = new WeakSet<Uint8Array>();
  #timers: Timers | undefined;
  #retry: Timer | null = null;
  #batch: Promise<void> | null = null;
  #nextBatch: Promise<void> | null = null;
  #unsubscribe: (() => void) | null = null;

  constructor(options: LocalPersistenceOptions) {
    this.#blobs = options.platform.registrations ?? options.platform.blobs;
    this.#platform = options.platform;
    this.#logger = options.logger;
    this.#timers = options.timers;
    this.#keepsRemovals = () => options.keepsRemovals?.() === true;
  }

  /**
   * Restores the persisted state and subscribes to `local`. `configure` registers the definitions from config files. It
   * runs first, and its definitions override persisted ones with the same id.
   * @param overrides true if the persisted ones are newer, and win. `configure` gets the ids of the persisted checks.
   * @throws OperationalError if the blobs cannot be read; any error from `configure`.
   */
  async restore(
    local: LocalState,
    configure: (checkIds: ReadonlySet<string>) => void,
    overrides = false,
  ): Promise<void> {
    const services = await this.#load("services/", persistedService, ({ Service }) => Service.ID);
    const checks = await this.#load("checks/", persistedCheck, ({ Check }) => Check.CheckID);
    const states = await this.#load("checks/state/", persistedState, ({ CheckID }) => CheckID);
    const removals = await this.#load("removals/", persistedRemoval, ({ Key }) => Key);
    local.setRestored(this.#shown(states));
    configure(new Set(Array.from(checks.values(), ({ Check }) => Check.CheckID)));
    for (const [name, service] of services) this.#restoreService(local, name, service, overrides);
    for (const [name, check] of checks) this.#restoreCheck(local, name, check);
    // Delete orphaned states, which would otherwise stay on disk forever.
    for (const [name, { CheckID }] of states) if (!local.checks.has(CheckID)) this.#put(name, null);
    this.#trackRemovals("service/", local.removedServices, local.services, removals);
    this.#trackRemovals("check/", local.removedChecks, local.checks, removals);
    this.#unsubscribe = local.subscribe((change) => this.#changed(change));
  }

  /** Restores the removals of one kind, unless the ID is in use again, and then persists their changes. */
  #trackRemovals(
    kind: string,
    pending: PendingRemovals,
    existing: ReadonlyMap<string, unknown>,
    stored: ReadonlyMap<string, PersistedRemoval>,
  ): void {
    for (const [name, { Key, CheckIDs: checkIds, By }] of stored) {
      if (!Key.startsWith(kind)) continue;
      const id = Key.slice(kind.length);
      const by = By.map(({ Token, Local }) => ({ token: Token, source: Local ? "local" : "remote" }) as const);
      if (existing.has(id)) this.#put(name, null);
      else pending.set(id, { checkIds, by });
    }
    pending.changed = (id, removal) => {
      const Key = kind + id;
      if (removal === null || !this.#keepsRemovals()) return this.#forget("removals/", Key);
      const By = removal.by.map(({ token, source }) => ({ Token: token, Local: source === "local" }));
      this.#put(
        blobName("removals/", Key),
        seal({ Key, CheckIDs: [...removal.checkIds], By } satisfies PersistedRemoval),
      );
    };
  }

  /** Persists a service or a check that has changed in place. */
  rewrite(record: LocalService | LocalCheck): void {
    if ("service" in record) this.#put(blobName("services/", record.service.ID), encodeService(record));
    else this.#put(blobName("checks/", record.check.CheckID), encodeCheck(record));
  }

  /** Persists a renewed TTL check's state. A restart within `ttlMs` restores it. */
  renewed(id: string, status: CheckStatus, output: string, ttlMs: number): void {
    const Expires = Math.floor((this.#platform.wall() + ttlMs) / 1000);
    this.#putState({ CheckID: id, Kind: "ttl", Status: status, Output: output, Expires });
  }

  /** If the last change of this check is still unsaved, queues it again, so that `settled` reports on it. */
  retryCheck(id: string): void {
    const name = blobName("checks/", id);
    const bytes = this.#failed.get(name);
    if (bytes !== undefined) this.#put(name, bytes);
  }

  /**
   * Waits until all changes so far are durable.
   * @throws OperationalError `storage-failed` or `disk-full`. The in-memory state is not rolled back.
   */
  async settled(): Promise<void> {
    await Promise.all([this.#batch, this.#nextBatch]);
  }

  /** Stops tracking changes. Queued writes still complete, and failed ones get a last try. */
  stop(): void {
    this.#unsubscribe?.();
    this.#timers?.cancel(this.#retry);
    if (this.#timers !== undefined && this.#failed.size > 0) this.#flush();
    this.#timers = undefined;
  }

  /** Returns the check results to restore, by id. Deletes those whose TTL has expired. */
  #shown(states: ReadonlyMap<string, PersistedState>): Map<string, CheckOutcome & { kind: string }> {
    const nowS = Math.floor(this.#platform.wall() / 1000);
    const shown = new Map<string, CheckOutcome & { kind: string }>();
    for (const [name, { CheckID, Kind, Status, Output, Expires }] of states) {
      if (!isCheckStatus(Status)) continue;
      if (Expires > 0 && nowS >= Expires) {
        this.#logger.debug("check state expired, not restoring", { check: CheckID });
        this.#put(name, null);
      } else shown.set(CheckID, { kind: Kind, status: Status, output: Output });
    }
    return shown;
  }

  #restoreService(local: LocalState, name: string, persisted: PersistedService, overrides: boolean): void {
    const { ID } = persisted.Service;
    if (local.services.has(ID) && !overrides) {
      this.#logger.debug("service exists, not restoring from file", { service: ID, file: this.#path(name) });
      this.#put(name, null);
      return;
    }
    const service = { ...persisted.Service, Node: "", PeerName: "", CreateIndex: 0, ModifyIndex: 0 };
    local.addService(
      {
        service,
        checks: [],
        token: persisted.Token,
        source: "remote",
        replaceExistingChecks: false,
        isSidecar: persisted.Sidecar,
      },
      false,
    );
    this.#logger.debug("restored service definition from file", { service: ID, file: this.#path(name) });
  }

  #restoreCheck(local: LocalState, name: string, { Check, Spec, Token, HeartbeatToken }: PersistedCheck): void {
    const { CheckID: id, Name, Notes, ServiceID: serviceId, Interval: interval, Timeout: timeout } = Check;
    if (local.checks.has(id)) {
      this.#logger.debug("check exists, not restoring from file", { check: id, file: this.#path(name) });
      this.#put(name, null);
      return;
    }
    try {
      if (Spec === null) local.restoreMaintenance({ id, name: Name, notes: Notes, serviceId }, Token);
      else {
        // A restored check is critical unless it has a saved state.
        const status = "critical";
        const registration = {
          id,
          name: Name,
          notes: Notes,
          serviceId,
          status,
          interval,
          timeout,
          spec: Spec,
        } as const;
        local.addCheck(registration, Token, "remote", false);
        if (typeof HeartbeatToken === "string")
          local.requireCheck(id).heartbeat = { token: HeartbeatToken, isKept: true };
      }
      this.#logger.debug("restored health check from file", { check: id, file: this.#path(name) });
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      this.#logger.warn("Failed to restore check", { check: id, error });
      this.#put(name, null);
    }
  }

  #changed(change: LocalChange): void {
    switch (change.type) {
      case "service-set": {
        const { record, id } = change;
        if (change.persist) this.#put(blobName("services/", id), encodeService(record));
        else if (record.source === "local") this.#forget("services/", id);
        break;
      }
      case "service-removed":
        if (change.persist) this.#forget("services/", change.id);
        break;
      case "check-set": {
        const { record, id } = change;
        if (change.persist) {
          this.#put(blobName("checks/", id), encodeCheck(record));
          // Save the initial status now, since it may never change.
          if (record.check.Status !== "critical" && !this.#names.has(blobName("checks/state/", id)))
            this.#rememberState(record);
        } else if (record.source === "local" && record.spec !== null) this.#forget("checks/", id);
        break;
      }
      case "check-removed":
        if (!change.persist) break;
        this.#forget("checks/", change.id);
        this.#forget("checks/state/", change.id);
        break;
      case "check-status":
        if (change.statusChanged) this.#rememberState(change.record);
        break;
      default:
    }
  }

  #rememberState({ check, spec, source }: LocalCheck): void {
    const { CheckID, Status, Output } = check;
    // With tables, kept-checks.ts has all states. One that an earlier version saved here is outdated now.
    if (traitsOf(this.#platform).storesRows) return this.#forget("checks/state/", CheckID);
    // The state of a TTL check is persisted by `renewed`, with an expiry.
    if (spec?.kind === "ttl") {
      // If the wall clock is set back, the last renewal would seem fresh, and a dead instance would pass again.
      if (Status === "critical" && hasLapsed(Output)) this.#forget("checks/state/", CheckID);
      return;
    }
    if (spec === null || source === "local") return;
    this.#putState({ CheckID, Kind: spec.kind, Status, Output, Expires: 0 });
  }

  #putState(state: PersistedState): void {
    const bytes = encodeState(state);
    if (state.Status === "critical") this.#critical.add(bytes);
    this.#put(blobName("checks/state/", state.CheckID), bytes);
  }

  #path(name: string): string {
    return blobPath(this.#blobs, name);
  }

  #forget(prefix: string, id: string): void {
    const name = blobName(prefix, id);
    if (this.#names.has(name)) this.#put(name, null);
  }

  /** Queues a write, or a deletion if `bytes` is null. Replaces any queued write to the same blob. */
  #put(name: string, bytes: Uint8Array | null): void {
    if (bytes === null) this.#names.delete(name);
    else this.#names.add(name);
    this.#queue.set(name, bytes);
    this.#failed.delete(name);
    this.#flush();
  }

  #flush(): void {
    if (this.#nextBatch !== null) return;
    const next = (this.#batch ?? Promise.resolve()).catch(() => {}).then(() => this.#write());
    this.#nextBatch = next;
    // Failures are logged, and reported to callers of `settled`.
    next.catch(() => {});
  }

  async #write(): Promise<void> {
    const queue = this.#queue;
    const batch = [...this.#failed, ...queue];
    this.#queue = new Map();
    this.#batch = this.#nextBatch;
    this.#nextBatch = null;
    let failure: OperationalError | null = null;
    const writer = async (): Promise<void> => {
      for (let entry = batch.pop(); entry !== undefined; entry = batch.pop()) {
        const [name, bytes] = entry;
        try {
          if (bytes === null) await this.#blobs.delete(name);
          else await this.#blobs.write(name, bytes);
          if (this.#failed.delete(name))
            this.#logger.info("saved after an earlier failure", { file: this.#path(name) });
        } catch (error) {
          if (!queue.has(name)) continue;
          this.#logger.error("failed to persist", { file: this.#path(name), error });
          if (!this.#queue.has(name)) this.#failed.set(name, bytes);
          failure ??= failureOf(this.#path(name), error);
          // A restart must not bring back an older, passing state. A deletion needs no room.
          if (bytes !== null && this.#critical.has(bytes)) await this.#blobs.delete(name).catch(() => {});
        }
      }
    };
    await Promise.all(Array.from({ length: Math.min(writesMax, batch.length) }, writer));
    if (this.#nextBatch === null) this.#batch = null;
    this.#timers?.cancel(this.#retry);
    if (this.#failed.size > 0) this.#retry = this.#timers?.after(RETRY_MS, () => this.#flush()) ?? null;
    if (failure !== null) throw failure as OperationalError;
  }

  /** Loads every valid blob under `prefix`, keyed by name. */
  async #load<T>(prefix: string, decoder: Decoder<T>, idOf: (record: T) => string): Promise<Map<string, T>> {
    const records = new Map<string, T>();
    for await (const [name, bytes] of blobsIn(this.#blobs, prefix)) {
      this.#names.add(name);
      try {
        const record = decodeRecord(decoder, bytes);
        if (blobName(prefix, idOf(record)) !== name)
          throw new Error(`the file name does not match the record ID ${JSON.stringify(idOf(record))}`);
        records.set(name, record);
      } catch (error) {
        this.#logger.error("Failed decoding a persisted file, skipping it", { file: this.#path(name), error });
      }
    }
    return records;
  }
}

/** The name of the blob for a service or check in a folder. */
export function blobName(prefix: string, id: string): string {
  return prefix + sha256(utf8(id)).toHex();
}

function failureOf(path: string, error: unknown): OperationalError {
  if (isOverQuota(error)) return error;
  const code = error instanceof OperationalError && error.code === "disk-full" ? "disk-full" : "storage-failed";
  return new OperationalError(code, `failed to persist ${path}: ${messageOf(error)}`, { cause: error });
}
