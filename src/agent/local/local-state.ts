// The agent's own services and checks. The agent is authoritative for them, and anti-entropy.ts syncs them to the
// catalog. One stream of changes feeds the check runner, persistence, anti-entropy, hash-based blocking queries and
// alias checks.
// https://developer.hashicorp.com/consul/api-docs/agent/service and /check
import type { CheckOutcome } from "../../check/alias.ts";
import { boundedSpec } from "../../check/defaults-and-limits.ts";
import type { CheckSpec } from "../../check/spec.ts";
import { nodeMaintenanceId, serviceMaintenanceId } from "../../types/maintenance.ts";
import { OperationalError } from "../../types/error.ts";
import { awaitsRun } from "../../types/heartbeat-check.ts";
import type { CheckStatus, HealthCheck, NodeService } from "../../types/records.ts";
import { tokensOfInstance } from "./instance-health.ts";
import type { LocalChange, LocalCheck, LocalService } from "./local-records.ts";
import { byCaller, PendingRemovals, type RemovalToken } from "./pending-removals.ts";
import {
  type LocalCheckRegistration,
  completeService,
  emptyCheck,
  type LocalServiceRegistration,
  maintenanceCheck,
  type DefinitionSource,
  sidecarId,
} from "./registration.ts";

export type { LocalChange, LocalCheck, LocalService };

/** Options for `LocalState`. */
export interface LocalStateOptions {
  nodeName: string;
  /** Consul's `check_output_max_size`; 0 means 4096. */
  checkOutputBytesMax?: number;
  /** Consul's `discard_check_output`: outputs are dropped. */
  discardCheckOutput?: boolean;
  /** `enable_script_checks` allows both sources. `enable_local_script_checks` allows only config files. */
  scriptChecks?: { local: boolean; remote: boolean };
  /** Receives warnings about checks that were accepted despite questionable settings. */
  warn?: (message: string, checkId: string) => void;
}

/** The services and checks of one agent. */
export class LocalState {
  readonly nodeName: string;
  /** By id. Read only: changes go through the methods. */
  readonly services: Map<string, LocalService> = new Map();
  readonly checks: Map<string, LocalCheck> = new Map();
  /** Services to deregister from the catalog. */
  readonly removedServices: PendingRemovals = new PendingRemovals();
  /** Checks to deregister individually. */
  readonly removedChecks: PendingRemovals = new PendingRemovals();
  readonly #options: LocalStateOptions;
  readonly #listeners = new Set<(change: LocalChange) => void>();
  readonly #serviceWatchers = new Map<string, Set<() => void>>();
  /** Check ids by service id. Node checks are under "". */
  readonly #checksOf = new Map<string, Set<string>>();
  #restored: Map<string, CheckOutcome & { kind: string }> = new Map();
  #version = 0;

  constructor(options: LocalStateOptions) {
    this.nodeName = options.nodeName;
    this.#options = { ...options };
  }

  /** Calls `listener` for every change, in order. Returns a function that unsubscribes. */
  subscribe(listener: (change: LocalChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Watches a service's definition, for hash-based blocking queries. Returns a function that unsubscribes. */
  watchService(id: string, changed: () => void): () => void {
    const watchers = this.#serviceWatchers.getOrInsertComputed(id, () => new Set());
    // Wrap the callback, so that passing it twice creates two independent subscriptions.
    const watcher = (): void => changed();
    const set = watchers.add(watcher);
    return () => {
      set.delete(watcher);
      if (set.size === 0 && this.#serviceWatchers.get(id) === set) this.#serviceWatchers.delete(id);
    };
  }

  /** @throws OperationalError `not-found`, with the HTTP API's message. */
  requireService(id: string): LocalService {
    const service = this.services.get(id);
    if (service === undefined) throw unknownId("service", id);
    return service;
  }

  /** @throws OperationalError `not-found`, with the HTTP API's message. */
  requireCheck(id: string): LocalCheck {
    const check = this.checks.get(id);
    if (check === undefined) throw unknownId("check", id);
    return check;
  }

  /** Returns a service's checks in registration order, or the node's checks if `serviceId` is "". */
  checksOf(serviceId: string): LocalCheck[] {
    const records: LocalCheck[] = [];
    for (const id of this.#checksOf.get(serviceId) ?? []) {
      const record = this.checks.get(id);
      if (record !== undefined) records.push(record);
    }
    return records;
  }

  get discardsCheckOutput(): boolean {
    return this.#options.discardCheckOutput === true;
  }

  /** Sets `discard_check_output` after a reload. Affects only future results. */
  setDiscardCheckOutput(discard: boolean): void {
    this.#options.discardCheckOutput = discard;
  }

  /**
   * Sets the check results saved before a restart, by id. A result is applied when a check with the same id and kind is
   * first registered.
   */
  setRestored(restored: Map<string, CheckOutcome & { kind: string }>): void {
    this.#restored = restored;
  }

  /**
   * Registers a service and its checks, replacing any service with the same id. Existing checks keep their state. Those
   * missing from the registration are removed only if `replaceExistingChecks` is set.
   * @param persist false if the registration is already on disk.
   * @throws OperationalError, without changing anything.
   */
  addService(registration: LocalServiceRegistration, persist: boolean = registration.source === "remote"): void {
    const { token, source } = registration;
    const service = completeService(registration.service, this.nodeName);
    const checks = registration.checks.map((check) => this.#checkRecord(check, service, token, source));
    const { isSidecar = false } = registration;
    const record: LocalService = { service, token, source, isSidecar, inSync: false, version: this.#nextVersion() };
    this.services.set(service.ID, record);
    // This cancels any pending removal of the service, so its old checks must be deregistered individually.
    const { checkIds = [], by = [] } = this.removedServices.get(service.ID) ?? {};
    for (const id of checkIds) if (!this.checks.has(id)) this.removedChecks.set(id, { checkIds: [], by });
    this.removedServices.delete(service.ID);
    // A caller's definition must not reach the catalog with the token of somebody else's earlier heartbeat.
    if (source === "remote") for (const each of this.checksOf(service.ID)) each.heartbeat = undefined;
    this.#emit({ type: "service-set", id: service.ID, record, persist });
    for (const check of checks) this.#setCheck(check, persist);
    if (!registration.replaceExistingChecks) return;
    const named = new Set(checks.map(({ check }) => check.CheckID));
    for (const { check, spec } of this.checksOf(service.ID)) {
      // Only the operator ends maintenance mode.
      if (spec !== null && !named.has(check.CheckID)) this.#removeCheck(check.CheckID, persist, [{ token, source }]);
    }
  }

  /**
   * Removes a service with its checks and its sidecar.
   * @param persist false to leave the files on disk, as in a reload.
   * @param caller the token of the request, if there is one. Otherwise the instance's own tokens remove it.
   * @throws OperationalError `not-found`
   */
  removeService(id: string, persist = true, caller?: string): void {
    const { isSidecar } = this.requireService(id);
    const sidecar = sidecarId(id);
    // It goes first, because it uses the tokens of its app's heartbeats.
    if (this.services.get(sidecar)?.isSidecar === true) this.removeService(sidecar, persist, caller);
    const own = caller === undefined || isSidecar ? tokensOfInstance(this, id) : [];
    this.services.delete(id);
    const checkIds = this.checksOf(id).map(({ check }) => check.CheckID);
    this.removedServices.set(id, { checkIds, by: caller === undefined ? own : [...byCaller(caller), ...own] });
    this.#emit({ type: "service-removed", id, persist });
    for (const checkId of checkIds) this.#removeCheck(checkId, persist, null);
  }

  /**
   * Registers a check. If it replaces a check with the same id, it inherits that check's state.
   * @throws OperationalError `not-found` if its service does not exist; `refused` if scripts are not allowed.
   */
  addCheck(
    registration: LocalCheckRegistration,
    token: string,
    source: DefinitionSource,
    persist: boolean = source === "remote",
  ): void {
    const { serviceId } = registration;
    const service = serviceId === "" ? null : this.#serviceOf(serviceId);
    this.#setCheck(this.#checkRecord(registration, service, token, source), persist);
  }

  /** Removes a check, as `removeService` does. @throws OperationalError `not-found` */
  removeCheck(id: string, persist = true, caller?: string): void {
    const { token, source } = this.requireCheck(id);
    this.#removeCheck(id, persist, caller === undefined ? [{ token, source }] : byCaller(caller));
  }

  /**
   * Sets a check's status and output. `deferred` postpones the catalog sync; `now` also flushes a deferred change. Does
   * nothing if the check is unknown or there is nothing new.
   */
  updateCheck(id: string, status: CheckStatus, output: string, sync: "now" | "deferred"): void {
    const record = this.checks.get(id);
    if (record === undefined) return;
    const { check } = record;
    const shown = this.#options.discardCheckOutput === true ? "" : output;
    const statusChanged = check.Status !== status;
    const changed = statusChanged || check.Output !== shown;
    // ACLs refused to sync the status that the check only started with. Its first real result is synced even if it is
    // the same.
    const isRefusedGuess = record.hasResult !== true && record.isDenied === true;
    record.hasResult = true;
    if (!changed && !isRefusedGuess && !(record.deferred && sync === "now")) return;
    check.Status = status;
    check.Output = shown;
    record.version = this.#nextVersion();
    record.deferred = sync === "deferred";
    if (sync === "now") record.inSync = false;
    this.#emit({ type: "check-status", id, record, statusChanged, sync });
  }

  /** Records the sidecar's port through which a check runs, or 0. Does nothing if the check is unknown. */
  setExposedPort(id: string, port: number): void {
    const record = this.checks.get(id);
    if (record === undefined || record.check.ExposedPort === port) return;
    record.check.ExposedPort = port;
    this.resend(record);
  }

  /** Has a check synced again. */
  resend(record: LocalCheck): void {
    const id = record.check.CheckID;
    record.version = this.#nextVersion();
    record.inSync = false;
    this.#emit({ type: "check-status", id, record, statusChanged: false, sync: "now" });
  }

  /** Puts the node into maintenance mode. Idempotent. */
  enableNodeMaintenance(reason: string, token: string): void {
    if (this.checks.has(nodeMaintenanceId)) return;
    this.#setMaintenance(maintenanceCheck(this.nodeName, null, reason), token);
  }

  disableNodeMaintenance(caller = ""): void {
    this.#removeCheck(nodeMaintenanceId, true, byCaller(caller));
  }

  /** Puts a service into maintenance mode. Idempotent. @throws OperationalError `not-found` */
  enableServiceMaintenance(serviceId: string, reason: string, token: string): void {
    const { service } = this.requireService(serviceId);
    if (this.checks.has(serviceMaintenanceId(serviceId))) return;
    this.#setMaintenance(maintenanceCheck(this.nodeName, service, reason), token);
  }

  /** @throws OperationalError `not-found` when there is no such service. */
  disableServiceMaintenance(serviceId: string, caller = ""): void {
    this.requireService(serviceId);
    this.#removeCheck(serviceMaintenanceId(serviceId), true, byCaller(caller));
  }

  /**
   * Restores a maintenance check after a restart.
   * @throws OperationalError `not-found` if its service no longer exists.
   */
  restoreMaintenance(check: Pick<LocalCheckRegistration, "id" | "name" | "notes" | "serviceId">, token: string): void {
    const service = check.serviceId === "" ? null : this.#serviceOf(check.serviceId);
    const stored = { CheckID: check.id, Name: check.name, Notes: check.notes };
    this.#setMaintenance({ ...maintenanceCheck(this.nodeName, service, ""), ...stored }, token, false);
  }

  /**
   * Replaces the services and checks that come from config files. Those still defined keep their state. API
   * registrations stay, unless the configuration uses the same id.
   * @throws OperationalError for an invalid definition, without changing anything.
   */
  setConfigured(
    services: readonly LocalServiceRegistration[],
    checks: readonly (LocalCheckRegistration & { token: string })[],
  ): void {
    const serviceIds = new Set(services.map(({ service }) => service.ID || service.Service));
    const allChecks = [...checks, ...services.flatMap((service) => service.checks)];
    for (const { spec } of allChecks) this.#allow(spec, "local");
    for (const { serviceId } of checks) {
      const stays = serviceIds.has(serviceId) || this.services.get(serviceId)?.source === "remote";
      if (serviceId !== "" && !stays) throw noService(serviceId);
    }
    const checkIds = new Set(allChecks.map(({ id }) => id));
    for (const [id, { source }] of this.services) {
      if (source === "local" && !serviceIds.has(id)) this.removeService(id, false);
    }
    for (const registration of services) {
      this.addService({ ...registration, source: "local", replaceExistingChecks: false }, false);
    }
    for (const check of checks) this.addCheck(check, check.token, "local", false);
    for (const [id, { source, spec }] of this.checks) {
      // Maintenance checks are set by the operator and survive a reload.
      if (source === "local" && spec !== null && !checkIds.has(id)) this.removeCheck(id, false);
    }
  }

  /** Gives `token` to what was registered through the API with one of `old`, and returns that. Deadlines stay. */
  replaceTokens(old: readonly string[], token: string): (LocalService | LocalCheck)[] {
    const records = [
      ...[...this.services.values()].filter(({ source }) => source === "remote"),
      ...[...this.checks.values()].filter(({ source, spec }) => source === "remote" || spec === null),
    ].filter((record) => old.includes(record.token));
    for (const record of records) {
      record.token = token;
      // What an alias can see depends on its token.
      if ("check" in record && record.spec?.kind === "alias") this.#setCheck(record, false);
    }
    return records;
  }

  /** Adopts the catalog's tags (EnableTagOverride) and server-assigned tagged addresses. */
  adopt(serviceId: string, changes: Partial<Pick<NodeService, "Tags" | "TaggedAddresses">>): void {
    const old = this.services.get(serviceId);
    if (old === undefined) return;
    const service: NodeService = { ...old.service, ...changes };
    const record: LocalService = { ...old, service, version: this.#nextVersion() };
    this.services.set(serviceId, record);
    this.#emit({ type: "service-set", id: serviceId, record, persist: false });
  }

  /** Returns the service that a check refers to. @throws OperationalError `not-found` */
  #serviceOf(serviceId: string): NodeService {
    const found = this.services.get(serviceId);
    if (found !== undefined) return found.service;
    throw noService(serviceId);
  }

  /** Validates a check and builds its record, without storing it. */
  #checkRecord(
    registration: LocalCheckRegistration,
    service: NodeService | null,
    token: string,
    source: DefinitionSource,
  ): LocalCheck {
    const { id } = registration;
    if (id === "") throw new OperationalError("refused", "CheckID missing");
    this.#allow(registration.spec, source);
    const { spec, warnings } = boundedSpec(registration.spec, this.#options.checkOutputBytesMax ?? 0);
    for (const warning of warnings) this.#options.warn?.(warning, id);
    const shown = this.#shown(registration, spec);
    const check: HealthCheck = {
      ...emptyCheck(this.nodeName, service),
      CheckID: id,
      Name: registration.name,
      Status: shown.status,
      Notes: registration.notes,
      Output: this.#options.discardCheckOutput === true ? "" : shown.output,
      Type: spec.kind,
      Interval: registration.interval,
      Timeout: registration.timeout,
    };
    const { spec: declared } = registration;
    const old = this.checks.get(id);
    const isReloaded = source === "local" && old?.source === source && old.check.ServiceID === check.ServiceID;
    const past = { hasResult: old?.hasResult, heartbeat: isReloaded ? old.heartbeat : undefined };
    return {
      check,
      spec,
      declared,
      token,
      source,
      inSync: false,
      deferred: false,
      version: this.#nextVersion(),
      ...past,
    };
  }

  /** @throws OperationalError `refused` for a script or Docker check that is not allowed. */
  #allow(spec: CheckSpec, source: DefinitionSource): void {
    if (spec.kind !== "script" && spec.kind !== "docker") return;
    const { local, remote } = this.#options.scriptChecks ?? { local: false, remote: false };
    if (source === "local" && !local && !remote) {
      const keys = "configure 'enable_script_checks' or 'enable_local_script_checks' to true";
      throw new OperationalError("refused", `Scripts are disabled on this agent; to enable, ${keys}`);
    }
    if (source === "remote" && !remote) {
      const where = "Scripts are disabled on this agent from remote calls";
      throw new OperationalError("refused", `${where}; to enable, configure 'enable_script_checks' to true`);
    }
  }

  /** Returns a check's initial state: the existing one, else the restored one, else the registered one. */
  #shown({ id, name, notes, status }: LocalCheckRegistration, spec: CheckSpec): CheckOutcome {
    const existing = this.checks.get(id)?.check;
    if (existing !== undefined) return { status: existing.Status, output: existing.Output };
    const restored = this.#restored.get(id);
    // An instance that `proconsul run` registered may have moved meanwhile. The empty output tells its successor not to
    // trust this restored result.
    if (restored?.kind === spec.kind) return awaitsRun(name, notes) ? { ...restored, output: "" } : restored;
    return { status: status === "" ? "critical" : status, output: "" };
  }

  #setMaintenance(check: HealthCheck, token: string, persist = true): void {
    const marks = { inSync: false, deferred: false, hasResult: true, version: this.#nextVersion() };
    this.#setCheck({ check, spec: null, declared: null, token, source: "local", ...marks }, persist);
  }

  #setCheck(record: LocalCheck, persist: boolean): void {
    const { CheckID: id, ServiceID } = record.check;
    const old = this.checks.get(id);
    const movedFrom = old?.check.ServiceID === ServiceID ? undefined : old?.check.ServiceID;
    if (movedFrom !== undefined) this.#checksOf.get(movedFrom)?.delete(id);
    this.checks.set(id, record);
    this.#checksOf.getOrInsertComputed(ServiceID, () => new Set()).add(id);
    this.#restored.delete(id);
    this.removedChecks.delete(id);
    this.#emit({ type: "check-set", id, record, persist, movedFrom });
  }

  /** @param by null if deregistering the service will remove the check from the catalog. */
  #removeCheck(id: string, persist: boolean, by: readonly RemovalToken[] | null): void {
    const record = this.checks.get(id);
    if (record === undefined) return;
    const serviceId = record.check.ServiceID;
    this.checks.delete(id);
    const ids = this.#checksOf.get(serviceId);
    ids?.delete(id);
    if (ids?.size === 0) this.#checksOf.delete(serviceId);
    if (by !== null) this.removedChecks.set(id, { checkIds: [], by });
    this.#emit({ type: "check-removed", id, serviceId, persist });
  }

  #nextVersion(): number {
    this.#version += 1;
    return this.#version;
  }

  #emit(change: LocalChange): void {
    for (const listener of this.#listeners) listener(change);
    if (change.type !== "service-set" && change.type !== "service-removed") return;
    const watchers = this.#serviceWatchers.get(change.id);
    // Iterate over a copy, since a callback may add a watcher.
    if (watchers !== undefined) for (const changed of Array.from(watchers)) changed();
  }
}

/** The HTTP API's error for an ID that the agent does not have. */
export function unknownId(kind: "service" | "check", id: string): OperationalError {
  const hint = `Ensure that the ${kind} ID is passed, not the ${kind} name.`;
  return new OperationalError("not-found", `Unknown ${kind} ID ${JSON.stringify(id)}. ${hint}`);
}

const noService = (id: string): OperationalError =>
  new OperationalError("not-found", `ServiceID ${JSON.stringify(id)} does not exist`);
