// Bundles the agent's services and checks with the check runner, persistence and anti-entropy, so that the rest of the
// agent has one object to start and stop.
import { maintenanceId } from "../../types/maintenance.ts";
import type { AgentConfig } from "../../config/agent-config.ts";
import type { ParsedCheck, ServiceDefinition } from "../../config/definitions/service-definition.ts";
import type { Timers } from "../../host/timers.ts";
import { traitsOf } from "../../host/traits.ts";
import type { TableStorage } from "../../platform.ts";
import type { Gate } from "../../rpc/acl-gate.ts";
import type { Route } from "../../rpc/route/route.ts";
import { OperationalError } from "../../types/error.ts";
import { quote } from "../../util/quote.ts";
import type { Random } from "../../util/random.ts";
import { toUserMap } from "../../util/user-map.ts";
import { BUILD, CONSUL_VERSION } from "../../version.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { Logs } from "../telemetry/logger.ts";
import type { AgentTokens, TokenKind } from "../agent-tokens.ts";
import { AntiEntropy } from "./anti-entropy.ts";
import type { NodeIdentity } from "./catalog-diff.ts";
import { CheckRunner, type CheckRunnerOptions, type FollowElsewhere } from "./check-runner.ts";
import { aliasQuery, aliasRights, aliasToken, catalogClient, type OwnRight } from "./catalog-access.ts";
import { ConfigOverrides, type Configured } from "./config-overrides.ts";
import { LentTokens } from "./lent-tokens.ts";
import { addedBytes, countsOf, type LocalSize } from "./local-size.ts";
import { notLoaded, OnDemand, type OnDemandOptions } from "./on-demand.ts";
import { type LocalService, LocalState } from "./local-state.ts";
import { type RegistrationScope, undoable } from "./rollback-registration.ts";
import { byCaller } from "./pending-removals.ts";
import { LocalPersistence } from "./persistence.ts";
import {
  checkRegistration,
  type LocalCheckRegistration,
  serviceRegistration,
  type LocalServiceRegistration,
  type DefinitionSource,
} from "./registration.ts";
import { sidecarDefinition, SidecarPorts } from "./sidecar.ts";
import { replaceStoredTokens } from "./stored-tokens.ts";

/** A reason for maintenance mode that is longer than this may be refused when the memory is full. */
const REASON_CHARS = 1024;
/** How long the caller of a change that is already in effect waits for the disk. */
const SAVE_MS = 30_000;
const UNSAVED =
  "is in effect, but was not saved. The agent keeps trying. Until it succeeds, a restart may undo the change";
/** The agent's tokens that anti-entropy uses. A change to one of them starts a full sync. */
const SYNC_TOKENS: readonly TokenKind[] = ["agent", "default", "config_file_service_registration"];

/** Dependencies of `LocalAgent`. */
export interface LocalAgentOptions extends AgentBasics {
  random: Random;
  route: Route;
  gate: Gate;
  tokens: AgentTokens;
  logs: Logs;
  /** Absent or null on a client agent. */
  server?: OnDemandOptions["server"] | null;
  /** Returns the current number of members in the datacenter. */
  clusterSize(): number;
  /** Called on an unexpected error, which indicates a bug. */
  failed(error: unknown): void;
}

/** A service as the API shows it, with what a feature has added through `amend`. The additions are never stored. */
export interface AmendedService {
  readonly service: LocalService["service"];
  /** Calls `changed` when the additions should be read again. Returns a function that cancels this. */
  watch(changed: () => void): () => void;
}

/** Manages the services and checks of one agent. */
export class LocalAgent {
  /** Null unless the agent sleeps. */
  onDemand: OnDemand | null = null;
  /** A feature may set this, to add to a service that is read by its ID. It returns null to add nothing. */
  amend: ((record: LocalService) => Promise<AmendedService> | null) | null = null;
  /** A feature may set this, to send a check's next run to another address. */
  detour: CheckRunnerOptions["detour"] | null = null;
  /** A feature may set this before the start, to find the target of an alias that the agent does not have. */
  followElsewhere: FollowElsewhere | null = null;
  /**
   * A feature may set this before the start, so that some instances reach the catalog even if ACLs refuse their tokens.
   */
  ownRight: OwnRight | null = null;
  /** Each is called once a registration from the API is durable. */
  readonly afterRegister: Set<(definition: ServiceDefinition) => void> = new Set();
  /** Each is called after every sync with the catalog. */
  readonly afterSync: Set<() => void> = new Set();
  readonly tokens: LentTokens;
  readonly #state: LocalState;
  readonly #options: LocalAgentOptions;
  readonly #persistence: LocalPersistence | null;
  #config: AgentConfig;
  /** A load that fails later is tried again, and a second restore would take every record for a duplicate. */
  #isRestored = false;
  /** Null unless the agent sleeps and has begun to load. */
  #overrides: ConfigOverrides | null = null;
  #runner: CheckRunner | null = null;
  #antiEntropy: AntiEntropy | null = null;

  constructor(options: LocalAgentOptions) {
    const { config, platform, logs } = options;
    this.#options = options;
    this.#config = config;
    const logger = logs.logger("agent");
    this.#state = new LocalState({
      nodeName: config.nodeName,
      checkOutputBytesMax: config.checkOutputBytesMax,
      discardCheckOutput: config.discardCheckOutput,
      scriptChecks: {
        local: config.enableLocalScriptChecks || config.enableScriptChecks,
        remote: config.enableScriptChecks,
      },
      warn: (message, check) => logger.warn(message, { check }),
    });
    const isKept = config.dataDir !== "" || platform.registrations !== undefined;
    const timers = this.#sleeps ? undefined : options.timers;
    const keepsRemovals = (): boolean => this.tokens.areNeededToRemove;
    this.#persistence = isKept ? new LocalPersistence({ platform, logger, timers, keepsRemovals }) : null;
    this.tokens = new LentTokens({ ...options, local: this.#state, persistence: this.#persistence, logger });
  }

  /** An agent that sleeps forgets whatever it has not saved, so it cannot save a change later. */
  get #sleeps(): boolean {
    return traitsOf(this.#options.platform).sleeps;
  }

  /** The sync with the catalog that is in progress, or null. */
  get syncing(): Promise<void> | null {
    return this.#antiEntropy?.syncing ?? null;
  }

  /** @throws OperationalError on an agent that sleeps, unless `load` has finished. */
  get state(): LocalState {
    if (this.onDemand !== null && this.#antiEntropy === null) throw notLoaded();
    return this.#state;
  }

  /** The services that are loaded, now and later. */
  get loadedServices(): ReadonlyMap<string, LocalService> {
    return this.#state.services;
  }

  /** How many services and checks there are, loaded or not. */
  get counts(): Omit<LocalSize, "bytes"> {
    return (this.#antiEntropy === null ? this.onDemand?.summary.size : null) ?? countsOf(this.#state);
  }

  /** Starts checking and syncing. An agent that sleeps waits with that until it is needed. */
  async start(): Promise<void> {
    const { platform, timers, tokens, server } = this.#options;
    tokens.onChange((kind) => {
      if (!SYNC_TOKENS.includes(kind)) return;
      this.#antiEntropy?.tokenChanged();
      this.onDemand?.look();
    });
    const { tables } = platform;
    if (tables === undefined || !server || this.#persistence === null) return this.#open(timers);
    this.onDemand = this.#loadOnDemand(tables, server);
    await this.onDemand.start();
  }

  /** Makes `state` and `checks` usable. Null if they are. @throws OperationalError if they do not fit in memory. */
  load(): Promise<void> | null {
    return this.onDemand?.load() ?? null;
  }

  #loadOnDemand(tables: TableStorage, server: OnDemandOptions["server"]): OnDemand {
    const { platform, timers, route, tokens, logs, failed } = this.#options;
    return new OnDemand({
      platform,
      tables,
      timers,
      server,
      blobs: platform.blobs,
      local: this.#state,
      logger: logs.logger("agent"),
      intervalMs: this.#config.timings.antiEntropyIntervalMs,
      identity: () => this.identity,
      settings: () => {
        const { services, checks, locality, ports, checkOutputBytesMax, discardCheckOutput } = this.#config;
        const config = [services, checks, locality, ports, checkOutputBytesMax, discardCheckOutput];
        return [BUILD, config, platform.checkers?.regions ?? null, tokens.agent, tokens.default, tokens.configFile];
      },
      sync: () => this.#antiEntropy,
      deregister: (request) => catalogClient(route, tokens).deregister(request, tokens.agent),
      open: (checkTimers) => this.#open(checkTimers),
      failed,
    });
  }

  /** Restores persisted state, registers the configured services and checks, and starts checking and syncing. */
  async #open(checkTimers: Timers): Promise<void> {
    const { platform, timers, random, route, gate, tokens, logs, clusterSize, failed } = this.#options;
    if (this.#persistence === null) this.#configure(this.#config);
    else if (!this.#isRestored) await this.#restore(this.#persistence);
    this.#isRestored = true;
    const persistence = this.#persistence;
    this.#runner = new CheckRunner({
      local: this.#state,
      platform,
      timers: checkTimers,
      random,
      logger: logs.logger("agent"),
      updateIntervalMs: this.#config.checkUpdateIntervalMs,
      // Consul persists only the results of TTL checks. The others are critical until they have run.
      probesAtOnce: this.#config.takeOverDir !== "",
      detour: (id, spec) => this.detour?.(id, spec) ?? spec,
      hasRoomForOutputs: () => this.#options.server?.memory?.hasRoomForOutputs !== false,
      aliases: aliasQuery(route, tokens, this.#state),
      aliasRights: (id) => aliasRights(gate, tokens, this.#state, id),
      elsewhere: this.followElsewhere && {
        follow: this.followElsewhere,
        tokenOf: (id) => aliasToken(tokens, this.#state, id),
      },
      ...(persistence === null
        ? {}
        : { renewed: (id, status, output, ttlMs) => persistence.renewed(id, status, output, ttlMs) }),
      failed,
    });
    this.#antiEntropy = new AntiEntropy({
      local: this.#state,
      identity: () => this.identity,
      clusterSize,
      catalog: catalogClient(route, tokens, this.ownRight),
      tokens,
      platform,
      timers,
      random,
      logger: logs.logger("agent.anti_entropy"),
      intervalMs: this.#config.timings.antiEntropyIntervalMs,
      synced: () => this.afterSync.forEach((listener) => listener()),
      failed,
    });
    this.#antiEntropy.start(this.onDemand?.summary.loaded());
  }

  /** For an agent that sleeps, only a change to the configured services or checks counts as a restart. */
  async #restore(persistence: LocalPersistence): Promise<void> {
    const { tables } = this.#options.platform;
    const config = this.#config;
    if (tables !== undefined) this.#overrides ??= new ConfigOverrides(tables, this.#state);
    const overrides = this.#overrides;
    if (overrides?.holdFor(config) === true) {
      const configure = (checkIds: ReadonlySet<string>): void =>
        this.#configure(config, (all) => overrides.remaining(all, checkIds));
      return persistence.restore(this.#state, configure, true);
    }
    await persistence.restore(this.#state, () => this.#configure(config));
    if (overrides === null) return;
    // The registrations that the configuration has displaced must be gone first, or they would win at the next load.
    await persistence.settled().then(
      () => overrides.reset(config),
      () => {},
    );
  }

  /** The check runner. `updateTtl` throws `not-found`, or `refused` for a check that has no TTL. */
  get checks(): Pick<CheckRunner, "updateTtl" | "report" | "runNewChecks"> {
    if (this.#runner === null) throw notLoaded();
    return this.#runner;
  }

  /** The node information. A reload changes only the metadata, since a new name would make it a different node. */
  get identity(): NodeIdentity {
    const { nodeId, nodeName, advertiseAddress, datacenter, taggedAddresses } = this.#options.config;
    return {
      ID: nodeId,
      Node: nodeName,
      Address: advertiseAddress,
      Datacenter: datacenter,
      TaggedAddresses: taggedAddresses,
      Meta: toUserMap([
        ...Object.entries(this.#config.nodeMeta),
        ["consul-network-segment", ""],
        ["consul-version", CONSUL_VERSION],
      ]),
    };
  }

  /** Why the servers refused the last update of a local service or check, if they did. */
  refusalOf(record: object): string | undefined {
    return this.#antiEntropy?.refusalOf(record);
  }

  /** Whether the servers refuse to record that a local check fails. Null until a sync has shown it. */
  get hasRefusedFailure(): boolean | null {
    if (this.#antiEntropy === null) return this.onDemand?.summary.isSynced === true ? false : null;
    let isSure = true;
    for (const record of this.#state.checks.values()) {
      if (record.check.Status !== "critical") continue;
      if (this.refusalOf(record) !== undefined) return true;
      isSure &&= record.inSync;
    }
    return isSure ? false : null;
  }

  /** Called when a server becomes reachable. Schedules a full sync soon. */
  serverUp(): void {
    // An agent that sleeps becomes the leader at each wake-up.
    if (this.onDemand?.summary.isSynced === true) return;
    this.#antiEntropy?.serverUp();
    this.onDemand?.look();
  }

  /**
   * Applies a reloaded configuration.
   * @throws OperationalError for an invalid definition, without changing anything.
   */
  reload(config: AgentConfig): void {
    const apply = (): void => {
      this.#configure(config);
      this.#overrides?.reset(config);
    };
    if (this.#antiEntropy !== null) this.#antiEntropy.paused(apply);
    else if (this.onDemand === null) apply();
    this.#config = config;
    this.#state.setDiscardCheckOutput(config.discardCheckOutput);
    this.#antiEntropy?.nodeChanged();
    this.onDemand?.look();
  }

  /**
   * Registers a service from the API. Resolves once the registration is durable.
   * @throws OperationalError if it is invalid or cannot be persisted. The registration then has no effect.
   */
  registerService(definition: ServiceDefinition, replaceExistingChecks: boolean): Promise<void> {
    const registrations = this.#registrations([definition], "remote", replaceExistingChecks);
    return this.addServices(registrations).then(() => this.afterRegister.forEach((listener) => listener(definition)));
  }

  /** Like `registerService`, for services whose definitions have been converted already. */
  addServices(registrations: readonly LocalServiceRegistration[]): Promise<void> {
    const subject = {
      serviceIds: registrations.map(({ service }) => service.ID),
      checkIds: registrations.flatMap(({ checks }) => checks.map(({ id }) => id)),
    };
    return this.#durably(subject, () => {
      this.#allow(registrations.flatMap(({ checks }) => checks));
      this.#options.server?.memory?.admitBytes(addedBytes(this.#state, registrations, []));
      for (const registration of registrations) this.#state.addService(registration);
    });
  }

  /** Returns a registration for each service, followed by one for its sidecar, if any. */
  #registrations(
    definitions: readonly ServiceDefinition[],
    source: DefinitionSource,
    replaceExistingChecks = false,
  ): LocalServiceRegistration[] {
    const ports = new SidecarPorts(this.#state, this.#config.ports);
    for (const { id, port } of definitions) ports.reserve(id, port);
    return definitions.flatMap((given) => {
      const definition = { ...given, locality: given.locality ?? this.#config.locality };
      const service = serviceRegistration(definition, source, "", replaceExistingChecks);
      const sidecar = sidecarDefinition(definition, ports);
      if (sidecar === null) return [service];
      return [service, { ...serviceRegistration(sidecar, source, "", replaceExistingChecks), isSidecar: true }];
    });
  }

  /** Registers a check from the API, with the same guarantees as `registerService`. */
  registerCheck(definition: ParsedCheck): Promise<void> {
    const registration = checkRegistration(definition);
    const subject = { serviceIds: [], checkIds: [registration.id] };
    return this.#durably(subject, () => {
      this.#allow([registration]);
      this.#options.server?.memory?.admitBytes(addedBytes(this.#state, [], [registration]));
      this.#state.addCheck(registration, definition.token, "remote");
    });
  }

  /** Puts a service, or the node (""), into maintenance mode. @throws OperationalError as `saved` does. */
  async enableMaintenance(serviceId: string, reason: string, token: string): Promise<void> {
    const { state } = this;
    // An operator may need maintenance mode most when the memory is full.
    this.#options.server?.memory?.admitBytes(reason.length > REASON_CHARS ? 2 * reason.length : 0);
    const enable = (): void =>
      serviceId === ""
        ? state.enableNodeMaintenance(reason, token)
        : state.enableServiceMaintenance(serviceId, reason, token);
    if (this.#sleeps) return this.#durably({ serviceIds: [], checkIds: [maintenanceId(serviceId)] }, enable);
    enable();
    await this.#maintenanceSaved("maintenance mode", serviceId);
  }

  /** Ends the maintenance mode of a service, or of the node (""). @throws OperationalError as `saved` does. */
  disableMaintenance(serviceId: string, token: string): Promise<void> {
    const { state } = this;
    const id = maintenanceId(serviceId);
    const wasOn = state.checks.has(id);
    if (serviceId === "") state.disableNodeMaintenance(token);
    else state.disableServiceMaintenance(serviceId, token);
    // The program was probably restarted meanwhile, so the last results say little.
    if (wasOn) this.#runner?.runNow(serviceId);
    if (!wasOn && this.tokens.areNeededToRemove) {
      // The servers may have refused an earlier end, and this agent cannot see whether the catalog still has it.
      state.removedChecks.set(id, { checkIds: [], by: byCaller(token) });
      this.#antiEntropy?.changed();
    }
    return this.#maintenanceSaved("the end of maintenance mode", serviceId);
  }

  #maintenanceSaved(what: string, serviceId: string): Promise<void> {
    // A repeated request changes nothing in memory, but must not succeed while the first one is unsaved.
    this.#persistence?.retryCheck(maintenanceId(serviceId));
    return this.saved(what, serviceId === "" ? {} : { service: serviceId });
  }

  /**
   * Waits until a change is durable. It stays in effect even if saving fails, because an operator must be able to drain
   * a machine whose disk is bad.
   * @throws OperationalError if the disk fails or hangs. The message and the log say that `what` was not saved.
   */
  async saved(what: string, fields: Record<string, string>): Promise<void> {
    if (this.#sleeps || this.#persistence === null) return this.settled();
    const { timers, logs } = this.#options;
    const late = (): Error => new OperationalError("storage-failed", `the disk did not answer in ${SAVE_MS / 1000} s`);
    try {
      await timers.within(SAVE_MS, this.settled(), late);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      logs.logger("agent").error(`${what} ${UNSAVED}`, { ...fields, error });
      throw new OperationalError(error.code, `${error.message}; ${what} ${UNSAVED}`, { cause: error });
    }
  }

  /**
   * Gives `token` to the services, checks and maintenance modes that were registered with one of `old`. Resolves once
   * that is durable. No request may be served meanwhile. @throws OperationalError if storage fails.
   */
  async replaceTokens(old: readonly string[], token: string): Promise<void> {
    await this.onDemand?.loadIfItFits();
    if (this.#antiEntropy === null) return replaceStoredTokens(this.#options.platform.blobs, old, token);
    for (const record of this.#state.replaceTokens(old, token)) this.#persistence?.rewrite(record);
    this.#antiEntropy.tokenChanged();
    await this.settled();
  }

  async #durably(subject: RegistrationScope, change: () => void): Promise<void> {
    const undo = undoable(this.state, subject, change);
    try {
      await this.settled();
    } catch (error) {
      undo();
      throw error;
    }
  }

  /** Waits until all registrations so far are durable. @throws OperationalError if a write fails. */
  async settled(): Promise<void> {
    await this.#persistence?.settled();
  }

  /** Stops syncing. The servers are about to remove this node from the catalog, and a sync would add it back. */
  async leave(): Promise<void> {
    await this.#antiEntropy?.leave();
  }

  async stop(): Promise<void> {
    this.onDemand?.stop();
    this.#antiEntropy?.stop();
    this.#runner?.stop();
    this.#persistence?.stop();
    await this.#persistence?.settled();
  }

  #configure({ services, checks }: AgentConfig, select = (all: Configured): Configured => all): void {
    const ofServices = this.#registrations(services, "local");
    const others = checks.map((definition) => ({ ...checkRegistration(definition), token: definition.token }));
    this.#allow([...ofServices.flatMap((service) => service.checks), ...others]);
    const all = { services: ofServices, checks: others };
    const selected = select(all);
    this.#state.setConfigured(selected.services, selected.checks);
    this.#overrides?.watch(all);
  }

  /**
   * Validates new registrations only. A check that an earlier version accepted stays and keeps its status.
   * @throws OperationalError `invalid-request` for a check that this platform can never run.
   */
  #allow(checks: readonly Pick<LocalCheckRegistration, "name" | "spec">[]): void {
    for (const { name, spec } of checks) {
      const refusal = this.#options.platform.checkRefusal?.(spec) ?? null;
      if (refusal !== null) throw new OperationalError("invalid-request", `check ${quote(name)}: ${refusal}`);
    }
  }
}
