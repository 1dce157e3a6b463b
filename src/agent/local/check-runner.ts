// Runs the agent's checks: performs the effects of check/scheduler.ts and writes the results to the local state.
// External probes are in check-probe.ts. Alias checks are handled here, since they read the local state or the catalog.
import { ALL_RIGHTS, type Rights } from "../../acl/rights.ts";
import { type AliasedCheck, aliasOutcome, type AliasTarget, concernsAlias } from "../../check/alias.ts";
import type { CheckerReceipt, CheckerReport } from "../../check/checker-orders.ts";
import type { KeptCheck } from "../../check/kept-check.ts";
import { pushedOutput } from "../../check/output.ts";
import { type CheckEffect, type CheckInput, CheckScheduler } from "../../check/scheduler.ts";
import type { CheckSpec } from "../../check/spec.ts";
import { checkOwner } from "../../endpoint/catalog-permissions.ts";
import { MachineHost } from "../../host/machine-host.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import { follow } from "../../rpc/reads/follow-query.ts";
import { OperationalError } from "../../types/error.ts";
import type { CheckStatus, HealthCheck } from "../../types/records.ts";
import { unreachable } from "../../util/assert.ts";
import { backoffMs } from "../../util/backoff.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import type { Random } from "../../util/random.ts";
import { reasonOf } from "../../util/error-reason.ts";
import type { Logger } from "../telemetry/logger.ts";
import type { ProbeMeans } from "./check-probe.ts";
import { KeptChecks } from "./kept-checks.ts";
import type { LocalChange, LocalCheck, LocalState } from "./local-state.ts";
import { QueuedProbes } from "./queued-probes.ts";
import { RemoteChecks, type RemoteChecksOptions } from "./remote-checks.ts";

/**
 * Catalog queries for alias checks that target other nodes. They use the token of the check with the ID `alias`. Both
 * methods may throw an OperationalError.
 */
export interface AliasQuery {
  /** Returns a node's checks. Blocks for up to about a minute until they are newer than `index`; 0 does not block. */
  nodeChecks(
    node: string,
    index: number,
    signal: AbortSignal,
    alias: string,
  ): Promise<{ index: number; checks: readonly AliasedCheck[] }>;
  hasService(node: string, serviceId: string, alias: string): Promise<boolean>;
}

/** Follows a service that the agent lacks, until `signal` aborts. `show` gets its checks, or null if there is none. */
export type FollowElsewhere = (
  serviceId: string,
  token: () => string,
  signal: AbortSignal,
  show: (checks: readonly HealthCheck[] | null) => void,
) => void;

/** Dependencies of `CheckRunner`. */
export interface CheckRunnerOptions {
  local: LocalState;
  platform: ProbeMeans["platform"] &
    Pick<Platform, "now" | "wall" | "tables" | "checkers" | "checkQueue" | "alarmWasAt">;
  timers: Timers;
  random: Random;
  logger: Logger;
  /** Consul's `check_update_interval`. */
  updateIntervalMs: number;
  /** Runs the checks that exist at the start at once, rather than at a random point in their first interval. */
  probesAtOnce?: boolean;
  /** Returns the check as it is run this time, for example through a sidecar. */
  detour?: (id: string, spec: CheckSpec) => CheckSpec;
  /** Absent if there is no catalog. Aliases of other nodes are then critical, with the reason as output. */
  aliases?: AliasQuery;
  /** The rights of an alias check's token, or null if they are unknown. Absent if there is no access control. */
  aliasRights?: (id: string) => Rights | null | Promise<Rights | null>;
  /** For aliases without a node, whose service the agent does not have. `tokenOf` takes the alias's ID. */
  elsewhere?: { follow: FollowElsewhere; tokenOf(id: string): string } | null;
  /** Called when a TTL check is renewed, so that its state can be persisted for `ttlMs`. Not if the agent sleeps. */
  renewed?: (id: string, status: CheckStatus, output: string, ttlMs: number) => void;
  /** False while memory is short. */
  hasRoomForOutputs?: () => boolean;
  /** Called if the scheduler throws, which indicates a bug. */
  failed(error: unknown): void;
}

/** Backoff for failed queries of an alias's node. Doubles each time, up to a minute. */
const aliasRetryMs = 1000;
const aliasRetryMaxMs = 60_000;

/**
 * While memory is short, outputs are cut to this size. Even if every check of a full datacenter fails, this much fits
 * in the memory that is held in reserve.
 */
const CUT_OUTPUT_BYTES = 128;

/** Replaces the text of a check that an alias may not read. */
const HIDDEN = { Name: "(hidden)", Output: "the token of this alias check may not read it" };

/** Runs the checks of one agent. */
export class CheckRunner {
  readonly #options: CheckRunnerOptions;
  readonly #host: MachineHost<CheckInput, CheckEffect>;
  /** Abort controllers of the running probes, by check id. */
  readonly #running = new Map<string, AbortController>();
  /** Targets of the alias checks that point at this node, by check id. */
  readonly #localAliases = new Map<string, AliasTarget>();
  /**
   * For a local alias whose service is not on this agent: that service's checks as found elsewhere, or null. By the
   * alias's id.
   */
  readonly #elsewhere = new Map<string, { stop: AbortController; checks: readonly HealthCheck[] | null }>();
  /** The checks with an interval that have had no result since they were registered. */
  readonly #unrun = new Set<string>();
  readonly #unsubscribe: () => void;
  /** Checks delegated to remote checkers. Null if this agent runs all checks itself. */
  readonly #remote: RemoteChecks | null;
  /** The stored state of the checks, which lasts while the agent sleeps. Null on platforms where it never sleeps. */
  readonly #kept: KeptChecks | null;
  readonly #probes: QueuedProbes;
  /** The checks that are being resumed after a sleep. */
  #resumed: ReadonlyMap<string, KeptCheck> = new Map();

  /** Starts the checks in the local state and tracks changes to it until `stop`. */
  constructor(options: CheckRunnerOptions) {
    this.#options = options;
    const { local, platform, timers, random, logger, updateIntervalMs } = options;
    this.#kept = KeptChecks.of(platform);
    this.#probes = new QueuedProbes(options);
    this.#host = new MachineHost<CheckInput, CheckEffect>({
      machine: new CheckScheduler({
        random,
        updateIntervalMs,
        waking: this.#kept?.waking,
        discardsOutput: this.#kept !== null && local.discardsCheckOutput,
      }),
      lasting: true,
      platform: options.platform,
      timers,
      timeout: { type: "timeout" },
      perform: (effect) => this.#perform(effect),
      failed: (error) => {
        this.stop();
        options.failed(error);
      },
    });
    const { checkers } = platform;
    const told: RemoteChecksOptions["told"] = (id, status, output) =>
      this.#host.dispatch({ type: "told", id, status, output: this.#fitted(output) });
    this.#remote = checkers === undefined ? null : new RemoteChecks({ checkers, platform, timers, logger, told });
    if (this.#kept !== null) this.#resume(this.#kept);
    else for (const record of local.checks.values()) this.#add(record, options.probesAtOnce);
    this.#remote?.start((id) => this.#remote?.runs(local.checks.get(id)?.spec ?? null) === true);
    this.#unsubscribe = local.subscribe((change) => this.#changed(change));
  }

  /**
   * Renews a TTL check with the status that the application reports.
   * @throws OperationalError `not-found` for an unknown check, `refused` for one that has no TTL.
   */
  updateTtl(id: string, status: CheckStatus, output: string): void {
    const { spec, check } = this.#options.local.requireCheck(id);
    if (spec?.kind !== "ttl") {
      throw new OperationalError("refused", `CheckID ${JSON.stringify(id)} does not have associated TTL`);
    }
    // A mere renewal needs no storage, so it also works while a quota is used up.
    if (status !== check.Status) this.#options.platform.tables?.requireWritable?.();
    this.#host.dispatch({ type: "ttl-update", id, status, output: this.#fitted(output) });
  }

  /** Accepts status changes from a remote checker. They are stored before the receipt is returned. */
  report(region: string, reports: readonly CheckerReport[]): CheckerReceipt {
    return this.#remote?.report(region, reports) ?? { gone: reports.map(({ id }) => id) };
  }

  /** Starts the first runs now, instead of at a random time in the interval. Returns the checks that await a result. */
  runNewChecks(): string[] {
    for (const id of this.#unrun) {
      if (this.#running.has(id)) continue;
      // Adding an unchanged check would keep its schedule.
      this.#host.dispatch({ type: "remove", id });
      this.#add(this.#options.local.requireCheck(id), true);
    }
    return [...this.#unrun];
  }

  /** Runs the checks of a service at once, or all checks for "". */
  runNow(serviceId: string): void {
    const { local } = this.#options;
    for (const { check, spec } of serviceId === "" ? [...local.checks.values()] : local.checksOf(serviceId))
      if (this.#remote?.runs(spec) === true) this.#remote.set(check.CheckID, spec, true);
      else this.#host.dispatch({ type: "run-now", id: check.CheckID });
  }

  /** Aborts all probes and stops updating checks. */
  stop(): void {
    this.#unsubscribe();
    this.#remote?.stop();
    this.#host.stop();
    for (const controller of this.#running.values()) controller.abort();
    this.#running.clear();
    this.#localAliases.clear();
    for (const id of this.#elsewhere.keys()) this.#stopElsewhere(id);
  }

  #fitted(output: string): string {
    return this.#options.hasRoomForOutputs?.() === false ? pushedOutput(output, CUT_OUTPUT_BYTES) : output;
  }

  /** Goes on where the agent fell asleep. */
  #resume(stored: KeptChecks): void {
    const { local, platform } = this.#options;
    this.#resumed = stored.load(local.checks);
    // Aliases read the other checks, so all are restored before any starts.
    for (const [id, { status, output, deferredUntil, criticalSince }] of this.#resumed) {
      local.updateCheck(id, status, output, "now");
      const record = local.requireCheck(id);
      record.deferred = deferredUntil !== null;
      record.hasResult = criticalSince !== null;
    }
    const { unfinished } = stored;
    const late = new Set(unfinished.ids);
    for (const id of new Set([...late, ...local.checks.keys()])) {
      const record = local.checks.get(id);
      if (record !== undefined) this.#add(record, late.has(id));
      if (!record?.spec?.intervalMs || this.#remote?.runs(record.spec) === true) unfinished.ended(id);
    }
    this.#resumed = new Map();
    platform.checkQueue?.onInterrupted(() =>
      unfinished.keep([...this.#running.keys()].filter((id) => local.checks.get(id)?.spec?.kind !== "alias")),
    );
  }

  #add({ check, spec, source }: LocalCheck, isDue = false): void {
    const { CheckID: id, ServiceID: serviceId, Status: status } = check;
    // Maintenance checks are never run.
    if (spec === null) return;
    const kept = this.#resumed.get(id);
    const output = kept?.output ?? check.Output;
    const isElsewhere = this.#remote?.runs(spec) === true;
    if (isElsewhere || spec.kind === "ttl" || spec.kind === "alias") this.#unrun.delete(id);
    else this.#unrun.add(id);
    // An app that registers again through the API may have restarted, so its check starts afresh if it is critical or
    // has a TTL. A reload of the configuration says nothing about the app.
    const isNewTry = source === "remote";
    this.#host.dispatch({ type: "add", id, serviceId, spec, status, output, kept, isDue, isNewTry, isElsewhere });
    if (isElsewhere) this.#remote?.set(id, spec);
    else this.#remote?.remove(id);
  }

  #changed(change: LocalChange): void {
    switch (change.type) {
      case "check-set":
        this.#add(change.record);
        if (change.movedFrom !== undefined) this.#aliasesOf(change.movedFrom);
        this.#aliasesOf(change.record.check.ServiceID);
        break;
      case "check-removed":
        this.#host.dispatch({ type: "remove", id: change.id });
        this.#remote?.remove(change.id);
        this.#kept?.delete(change.id);
        this.#unrun.delete(change.id);
        this.#aliasesOf(change.serviceId);
        break;
      case "check-status":
        // Ignore output-only changes. Otherwise two aliases of each other would quote each other's output forever.
        if (change.statusChanged) this.#aliasesOf(change.record.check.ServiceID);
        break;
      case "service-set":
      case "service-removed":
        this.#aliasesOf(change.id);
        break;
      default:
        unreachable(change);
    }
  }

  #perform(effect: CheckEffect): void {
    const { local, logger } = this.#options;
    switch (effect.type) {
      case "run":
        this.#run(effect);
        break;
      case "cancel":
        this.#running.get(effect.id)?.abort();
        this.#running.delete(effect.id);
        this.#localAliases.delete(effect.id);
        this.#stopElsewhere(effect.id);
        this.#kept?.unfinished.ended(effect.id);
        break;
      case "status": {
        const isNew = local.checks.get(effect.id)?.check.Status !== effect.status;
        local.updateCheck(effect.id, effect.status, effect.output, effect.sync);
        if (!isNew) break;
        if (effect.status === "critical") logger.warn("Check is now critical", { check: effect.id });
        else logger.debug("Check status updated", { check: effect.id, status: effect.status });
        break;
      }
      case "renewed":
        this.#options.renewed?.(effect.id, effect.status, effect.output, effect.ttlMs);
        break;
      case "keep":
        this.#kept?.set(effect.id, effect.kept);
        break;
      case "deregister-service": {
        if (!local.services.has(effect.serviceId)) break;
        local.removeService(effect.serviceId);
        logger.info("Service removed: its check was critical for longer than deregister_critical_service_after", {
          service: effect.serviceId,
          check: effect.checkId,
          timeout: formatDuration(effect.afterMs * nsPerMs),
        });
        break;
      }
      default:
        unreachable(effect);
    }
  }

  #run({ id, run, spec, isSlow }: CheckEffect & { type: "run" }): void {
    const controller = new AbortController();
    this.#running.set(id, controller);
    if (spec.kind === "alias") {
      if (spec.node === "") {
        this.#localAliases.set(id, spec);
        if (!this.#isAliasCurrent(id, spec)) this.#evaluateAlias(id, spec);
      } else void this.#follow(id, spec, controller.signal);
      return;
    }
    const routed = this.#options.detour?.(id, spec) ?? spec;
    void this.#probes.run(id, routed, isSlow === true, controller.signal).then((outcome) => {
      if (outcome === null || controller.signal.aborted) return;
      this.#running.delete(id);
      this.#unrun.delete(id);
      this.#host.dispatch({ type: "result", id, run, ...outcome, output: this.#fitted(outcome.output) });
      this.#kept?.unfinished.ended(id);
    });
  }

  /** True if an alias that is being resumed still has the right status. It then keeps its output, as it does awake. */
  #isAliasCurrent(id: string, target: AliasTarget): boolean {
    const { local } = this.#options;
    const kept = this.#resumed.get(id);
    if (kept === undefined || kept.output === "") return false;
    return aliasOutcome(id, target, this.#aliased(target), local.services.has(target.serviceId)).status === kept.status;
  }

  #aliased({ serviceId }: AliasTarget): HealthCheck[] {
    const { local } = this.#options;
    const checksOf = (id: string): HealthCheck[] => {
      const checks = local.checksOf(id).map(({ check }) => check);
      // An alias quotes the first that fails, and a sleep loses the order of registration.
      return this.#kept === null ? checks : checks.sort((a, b) => (a.CheckID < b.CheckID ? -1 : 1));
    };
    return [...(serviceId === "" ? [] : checksOf(serviceId)), ...checksOf("")];
  }

  /** Re-evaluates the aliases that depend on a service's checks, or on the node's checks if `serviceId` is "". */
  #aliasesOf(serviceId: string): void {
    const concerned = [...this.#localAliases].filter(([, target]) => concernsAlias(target, { ServiceID: serviceId }));
    // They may quote each other, so their order must be the same after a sleep.
    for (const [id, target] of concerned.sort(([a], [b]) => (a < b ? -1 : 1))) this.#evaluateAlias(id, target);
  }

  /** Follows an alias's target elsewhere for as long as the agent does not have it. */
  #lookElsewhere(id: string, target: AliasTarget): void {
    const { local, elsewhere } = this.#options;
    if (target.serviceId === "" || local.services.has(target.serviceId)) return this.#stopElsewhere(id);
    if (!elsewhere || this.#elsewhere.has(id) || !this.#localAliases.has(id)) return;
    const stop = new AbortController();
    this.#elsewhere.set(id, { stop, checks: null });
    const show = (checks: readonly HealthCheck[] | null): void => {
      if (stop.signal.aborted) return;
      this.#elsewhere.set(id, { stop, checks });
      this.#evaluateAlias(id, target);
    };
    elsewhere.follow(target.serviceId, () => elsewhere.tokenOf(id), stop.signal, show);
  }

  #stopElsewhere(id: string): void {
    this.#elsewhere.get(id)?.stop.abort();
    this.#elsewhere.delete(id);
  }

  #evaluateAlias(id: string, target: AliasTarget): void {
    this.#lookElsewhere(id, target);
    const { aliasRights = () => ALL_RIGHTS } = this.#options;
    const rights = aliasRights(id);
    if (!(rights instanceof Promise)) return this.#showAlias(id, target, rights);
    // Update the status now, without waiting for a server to resolve the token.
    this.#showAlias(id, target, null);
    void rights.then((loaded) => {
      if (this.#localAliases.get(id) === target) this.#showAlias(id, target, loaded);
    });
  }

  /** As in Consul, a local alias needs no permission to mirror a check's status. Quoting its text needs permission. */
  #showAlias(id: string, target: AliasTarget, rights: Rights | null): void {
    const { local } = this.#options;
    const found = this.#elsewhere.get(id)?.checks ?? null;
    const checks = [...(found ?? []), ...this.#aliased(target)].map((check) =>
      rights?.meets({ ...checkOwner(check), access: "read" }) === true ? check : { ...check, ...HIDDEN },
    );
    const serviceExists = found !== null || local.services.has(target.serviceId);
    this.#host.dispatch({ type: "alias-target", id, checks, serviceExists });
  }

  /** Watches the target node's checks in the catalog until `signal` aborts. The target may be this node. */
  async #follow(id: string, target: AliasTarget, signal: AbortSignal): Promise<void> {
    const { aliases } = this.#options;
    if (aliases === undefined) {
      this.#host.dispatch({ type: "alias-failed", id, why: "this agent has no catalog to ask" });
      return;
    }
    await follow({
      isOver: () => signal.aborted,
      read: async (since) => {
        const { index, checks } = await aliases.nodeChecks(target.node, since, signal, id);
        const hasChecks = checks.some(({ ServiceID }) => ServiceID === target.serviceId);
        // If the lookup fails, assume that the service exists.
        const serviceExists =
          hasChecks || (await aliases.hasService(target.node, target.serviceId, id).catch(() => true));
        if (!signal.aborted) this.#host.dispatch({ type: "alias-target", id, checks, serviceExists });
        return index;
      },
      failed: async (error, failures) => {
        if (signal.aborted) return;
        // A single failure may just be a leader change.
        if (failures > 1) this.#host.dispatch({ type: "alias-failed", id, why: reasonOf(error) });
        await this.#options.timers.sleep(backoffMs(failures - 1, aliasRetryMs, aliasRetryMaxMs), signal);
      },
    });
  }
}
