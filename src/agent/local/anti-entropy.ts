// Anti-entropy syncs the agent's services, checks and node information to the catalog, and removes this node's catalog
// entries that the agent does not have. sync-schedule.ts decides when to sync and catalog-diff.ts what to send. This
// file sends the requests: several services at a time, and all else one by one.
// See "Tokens of the sync" in ../DESIGN.md.
import { MachineHost } from "../../host/machine-host.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { CatalogDeregister, CatalogRegister } from "../../state/commands/catalog.ts";
import { errorMeans } from "../../types/error-phrases.ts";
import { type ErrorCode, OperationalError } from "../../types/error.ts";
import type { HealthCheck } from "../../types/records.ts";
import type { Random } from "../../util/random.ts";
import type { Logger } from "../telemetry/logger.ts";
import {
  type SyncedNode,
  compare,
  type NodeIdentity,
  pendingKeys,
  removal,
  requestFor,
  type SyncKey,
  type SyncRequest,
  type SyncTokens,
} from "./catalog-diff.ts";
import { hasFailed } from "./instance-health.ts";
import type { LocalCheck, LocalService, LocalState } from "./local-state.ts";
import { type SyncEffect, type SyncInput, SyncSchedule } from "./sync-schedule.ts";

/** Access to the servers' catalog. Every method may throw an OperationalError, and must finish or time out. */
export interface CatalogClient {
  /** Returns the node and its services, or null if the node is not in the catalog. */
  nodeServices(node: string): Promise<SyncedNode | null>;
  nodeChecks(node: string): Promise<HealthCheck[]>;
  /** @param token the ACL token to use; "" is anonymous. */
  register(request: CatalogRegister, token: string): Promise<void>;
  deregister(request: CatalogDeregister, token: string): Promise<void>;
}

/** Dependencies of `AntiEntropy`. */
export interface AntiEntropyOptions {
  local: LocalState;
  /** Returns the current node information. */
  identity(): NodeIdentity;
  /** Returns the current number of members in the datacenter. */
  clusterSize(): number;
  catalog: CatalogClient;
  tokens: SyncTokens;
  platform: Pick<Platform, "now">;
  timers: Timers;
  random: Random;
  logger: Logger;
  /** Interval between full syncs, excluding the stagger. */
  intervalMs?: number;
  /** Called after each sync, whatever its outcome. */
  synced?(): void;
  /** Called on an unexpected error, which indicates a bug. */
  failed(error: unknown): void;
}

/** The outcome of a request. "refused": a retry would be refused too. "failed": no server carried it out. */
type Sent = "ok" | "refused" | "failed";

/** These errors mean that a server died or stalled. Another one usually answers at once. */
const UNANSWERED: ReadonlySet<ErrorCode> = new Set(["outcome-unknown", "unreachable", "timeout"]);

/** Services that are sent together share their packets, and one round of Raft. */
const SERVICES_AT_ONCE = 8;

/** How long a leaving agent waits for the sync in progress. */
const LEAVE_WAIT_MS = 1000;

/** Keeps the catalog in sync with the local state, from `start` to `stop`. */
export class AntiEntropy {
  isSyncing = false;
  /** The servers have refused something since the last full sync began, and nothing has failed otherwise. */
  hasRefusals = false;
  readonly #options: AntiEntropyOptions;
  readonly #host: MachineHost<SyncInput, SyncEffect>;
  readonly #unsubscribe: () => void;
  /** The current or most recent sync. */
  #current: Promise<void> = Promise.resolve();
  #nodeInSync = false;
  /** Incremented whenever the node information changes. */
  #nodeVersion = 0;
  /** An early retry has been asked for since the last sync that worked. */
  #hasHurried = false;
  /** Why the servers refused each record's last update. A record that is removed or replaced takes its entry along. */
  readonly #refusals = new WeakMap<object, string>();
  /**
   * The instances that `#withdraw` tried to remove from the catalog, because ACLs refused to record their failure. By
   * service ID. False if ACLs refused the removal too.
   */
  readonly #withdrawn = new Map<string, boolean>();

  constructor(options: AntiEntropyOptions) {
    this.#options = options;
    this.#host = new MachineHost<SyncInput, SyncEffect>({
      machine: new SyncSchedule(options.random, options.intervalMs),
      platform: options.platform,
      timers: options.timers,
      timeout: { type: "timeout" },
      perform: ({ full }) => void (this.#current = this.#sync(full)),
      failed: options.failed,
    });
    this.#unsubscribe = options.local.subscribe((change) => {
      if (change.type !== "check-status" || change.sync === "now") this.#host.dispatch({ type: "changed" });
    });
  }

  /** Starts with a full sync. @param isInSync the catalog is known to have everything, so that sync can wait. */
  start(isInSync = false): void {
    const { services, checks } = this.#options.local;
    this.#nodeInSync = isInSync;
    if (isInSync) for (const records of [services, checks]) for (const record of records.values()) record.inSync = true;
    this.#measure();
    this.#host.dispatch(isInSync ? { type: "start", isInSync } : { type: "start" });
  }

  stop(): void {
    this.#unsubscribe();
    this.#host.stop();
  }

  /** Stops, and waits briefly for the sync in progress to finish. */
  async leave(): Promise<void> {
    this.stop();
    await Promise.race([this.#current, this.#options.timers.sleep(LEAVE_WAIT_MS)]);
  }

  /** Resolves when the sync in progress has ended. Null if there is none. */
  get syncing(): Promise<void> | null {
    return this.isSyncing ? this.#current : null;
  }

  /** Why the catalog lags behind a local service or check, if the servers have refused its update. */
  refusalOf(record: object): string | undefined {
    return this.#refusals.get(record);
  }

  /** Sends what is pending. */
  changed(): void {
    this.#host.dispatch({ type: "changed" });
  }

  /** Called when the node's address or metadata has changed. */
  nodeChanged(): void {
    this.#nodeInSync = false;
    this.#nodeVersion += 1;
    this.#host.dispatch({ type: "changed" });
  }

  /** Starts a full sync, which retries what ACLs have refused. */
  tokenChanged(): void {
    this.#host.dispatch({ type: "token-changed" });
  }

  serverUp(): void {
    this.#measure();
    this.#host.dispatch({ type: "server-up" });
  }

  /** Updates the cluster size. Agents in larger clusters spread their syncs over more time. */
  #measure(): void {
    this.#host.dispatch({ type: "cluster-size", nodes: this.#options.clusterSize() });
  }

  /** Pauses syncing while `change` runs. Used for reloads. */
  paused<T>(change: () => T): T {
    this.#host.dispatch({ type: "pause" });
    try {
      return change();
    } finally {
      this.#host.dispatch({ type: "resume" });
    }
  }

  async #sync(full: boolean): Promise<void> {
    this.isSyncing = true;
    if (full) {
      this.hasRefusals = false;
      const { services } = this.#options.local;
      for (const [id, isGone] of this.#withdrawn) if (!isGone || !services.has(id)) this.#withdrawn.delete(id);
    }
    // Yield, so that a caller making several changes finishes before the first one is sent.
    await Promise.resolve();
    let sent: Sent = "failed";
    try {
      if (full) await this.#compare();
      sent = await this.#send();
    } catch (error) {
      if (!(error instanceof OperationalError)) {
        // A bug here or in the catalog client. Report it instead of throwing.
        this.#options.failed(error);
      } else if (error.code === "permission-denied") {
        // The agent's token is invalid. Services and checks with their own tokens must still be synced.
        sent = "refused";
        this.#host.dispatch({ type: "changed" });
      } else this.#hurry(error);
      this.#options.logger.error("failed to sync remote state", { error });
    }
    this.isSyncing = false;
    if (sent !== "ok") this.hasRefusals = sent === "refused";
    if (full) this.#measure();
    if (sent !== "failed") this.#hasHurried = false;
    this.#host.dispatch({ type: "done", ok: sent === "ok", refused: sent === "refused" });
    this.#options.synced?.();
  }

  /**
   * After a request got no answer, schedules a full sync as soon as if a new server had appeared. It does so only once,
   * because the servers may be overloaded.
   */
  #hurry({ code }: OperationalError): void {
    if (this.#hasHurried || !UNANSWERED.has(code)) return;
    this.#hasHurried = true;
    this.serverUp();
  }

  /** Reads the catalog and marks which entries are in sync and which must be removed. */
  async #compare(): Promise<void> {
    const { local, catalog, identity } = this.#options;
    const remote = await catalog.nodeServices(local.nodeName);
    const remoteChecks = await catalog.nodeChecks(local.nodeName);
    // Compare with the current state, so that changes made during the reads are sent too.
    const found = compare(local, identity(), remote, remoteChecks);
    this.#nodeInSync = found.nodeInSync;
    for (const [id, record] of local.services) record.inSync = found.services.has(id);
    for (const [id, record] of local.checks) record.inSync = found.checks.has(id);
    for (const records of [local.services, local.checks])
      for (const record of records.values()) if (record.inSync) this.#accepted(record);
    for (const { ID } of remote?.services ?? []) this.#withdrawn.delete(ID);
    for (const [id, changes] of found.adopted) local.adopt(id, changes);
    for (const id of found.extraServices) {
      const checkIds = remoteChecks.flatMap(({ ServiceID, CheckID }) => (ServiceID === id ? [CheckID] : []));
      local.removedServices.found(id, checkIds);
    }
    for (const id of found.extraChecks) local.removedChecks.found(id);
  }

  /** Sends everything that is out of sync, continuing after failures. Returns the worst outcome. */
  async #send(): Promise<Sent> {
    const { local, identity, tokens } = this.#options;
    let worst: Sent = "ok";
    const sending: Promise<void>[] = [];
    for (const key of pendingKeys(local, this.#nodeInSync)) {
      // Only registrations of services are independent of each other.
      const isAlone = key.kind !== "service" || local.removedServices.has(key.id);
      if (sending.length >= (isAlone ? 1 : SERVICES_AT_ONCE)) await Promise.all(sending.splice(0));
      if (this.#host.stopped) break;
      const request = requestFor(key, local, identity(), this.#nodeInSync && key.kind !== "node", tokens);
      if (request === null) continue;
      const sent = this.#sendOne(key, request).then((outcome) => {
        if (outcome !== "ok" && worst !== "failed") worst = outcome;
      });
      if (isAlone) await sent;
      else sending.push(sent);
      // Services and checks cannot be registered without their node.
      if (key.kind === "node" && worst !== "ok") break;
    }
    await Promise.all(sending);
    for (const record of local.checks.values()) {
      const { isDenied, inSync, check } = record;
      if (isDenied !== true || !inSync || check.ServiceID === "" || this.#withdrawn.has(check.ServiceID)) continue;
      if (this.#host.stopped || record.isWrittenByServer || !hasFailed(local, record)) continue;
      if (!(await this.#withdraw(check))) return "failed";
    }
    return worst;
  }

  /**
   * ACLs refuse the update of a check that has failed, so the catalog would go on showing its instance as healthy. This
   * removes the instance from the catalog with the agent token. Returns false if that must be tried again.
   */
  async #withdraw({ ServiceID: service, CheckID: check }: HealthCheck): Promise<boolean> {
    const { local, tokens, logger } = this.#options;
    for (const record of local.checksOf(service)) record.isDenied = true;
    try {
      await this.#call(removal(local.nodeName, service, "", tokens, { by: [] }));
      this.#withdrawn.set(service, true);
      const remedy = "It returns when it is registered, or sends a heartbeat, with a valid token";
      logger.warn(`Removed a failing service from the catalog, because ACLs refuse its update. ${remedy}`, {
        service,
        check,
      });
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      logger.warn("Cannot remove a failing service from the catalog. It needs a valid token, or else the agent does", {
        service,
        error,
      });
      if (error.code !== "permission-denied") return false;
      this.#withdrawn.set(service, false);
    }
    return true;
  }

  /** Sends a request with each of its tokens, until ACLs allow one. @throws the first denial if none is allowed. */
  async #call({ request, token, spareTokens }: SyncRequest): Promise<void> {
    const { catalog } = this.#options;
    let denial: OperationalError | undefined;
    for (const each of [token, ...spareTokens])
      try {
        return await (request.type === "catalog.register"
          ? catalog.register(request, each)
          : catalog.deregister(request, each));
      } catch (error) {
        if (!(error instanceof OperationalError)) throw error;
        // A token without rights to the node gets this for what is already gone.
        if (request.type === "catalog.deregister" && errorMeans(error, "not-registered")) return;
        if (error.code !== "permission-denied") throw error;
        if (denial === undefined || error.subcode === "token-unresolved") denial = error;
      }
    throw denial!;
  }

  #accepted(record: LocalService | LocalCheck): void {
    this.#refusals.delete(record);
    if ("check" in record) record.isDenied = false;
  }

  async #sendOne(key: SyncKey, sync: SyncRequest): Promise<Sent> {
    const { local, logger } = this.#options;
    const { request, services, checks } = sync;
    const removals = key.kind === "service" ? local.removedServices : local.removedChecks;
    const removed = key.kind === "node" ? undefined : removals.get(key.id);
    const isRemoval = request.type === "catalog.deregister";
    const what = key.kind === "node" ? "Node info" : key.kind === "service" ? "Service" : "Check";
    const fields = key.kind === "node" ? undefined : { [key.kind]: key.id };
    const nodeVersion = this.#nodeVersion;
    const records = [
      ...[...services.keys()].map((id) => local.services.get(id)),
      ...[...checks.keys()].map((id) => local.checks.get(id)),
    ].filter((record) => record !== undefined);
    let blocked = false;
    try {
      await this.#call(sync);
      for (const record of records) this.#accepted(record);
      for (const id of services.keys()) this.#withdrawn.delete(id);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      blocked = error.code === "permission-denied";
      if (blocked || error.code === "refused") for (const record of records) this.#refusals.set(record, error.message);
      if (!blocked) {
        const doing = isRemoval ? `Deregistering ${what.toLowerCase()}` : `Syncing ${what.toLowerCase()}`;
        logger.warn(`${doing} failed.`, { ...fields, error });
        this.#hurry(error);
        return error.code === "refused" ? "refused" : "failed";
      }
      this.hasRefusals = true;
      for (const record of records) if ("check" in record) record.isDenied = true;
      const which = key.kind === "node" ? "update" : isRemoval ? "deregistration" : "registration";
      logger.warn(`${what} ${which} blocked by ACLs`, { ...fields, error });
      // The token could not be resolved, and may be valid once its datacenter answers again. Keep the removal pending,
      // because a later full sync would find it again without this token.
      if (isRemoval && error.subcode === "token-unresolved") return "refused";
    }
    // A request denied by ACLs is not retried until the next full sync.
    if (isRemoval) {
      // Another request for the same removal may have brought a better token.
      const id = request.serviceId || request.checkId;
      if (!blocked || removals.get(id) === removed) removals.delete(id);
    } else {
      const told = key.kind === "node" || (!blocked && !request.skipNodeUpdate);
      if (told && nodeVersion === this.#nodeVersion) this.#nodeInSync = true;
      settle(local.services, services);
      settle(local.checks, checks);
    }
    if (!blocked)
      logger.info(isRemoval ? `Deregistered ${what.toLowerCase()}` : `Synced ${what.toLowerCase()}`, fields);
    return "ok";
  }
}

/** Marks the sent records as in sync, unless they have changed since. */
function settle(records: ReadonlyMap<string, { version: number; inSync: boolean }>, sent: Map<string, number>): void {
  for (const [id, version] of sent) {
    const record = records.get(id);
    if (record?.version === version) record.inSync = true;
  }
}
