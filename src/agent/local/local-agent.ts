// Bundles the agent's services and checks with the check runner, persistence and anti-entropy, so that the rest of the
// agent has one object to start and stop.
import { nodeMaintenanceId, serviceMaintenanceId } from "../../check/status-and-thresholds.ts";
import type { AgentConfig } from "../../config/agent-config.ts";
import type { CheckDefinition, ServiceDefinition } from "../../config/definitions/service-definition.ts";
import type { Gate } from "../../rpc/acl-gate.ts";
import type { Route } from "../../rpc/route.ts";
import { OperationalError } from "../../types/error.ts";
import { quote } from "../../util/quote.ts";
import type { Random } from "../../util/random.ts";
import { toUserMap } from "../../util/user-map.ts";
import { CONSUL_VERSION } from "../../version.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { Logs } from "../telemetry/logger.ts";
import type { AgentTokens, TokenKind } from "../agent-tokens.ts";
import { AntiEntropy } from "./anti-entropy.ts";
import type { NodeIdentity } from "./catalog-diff.ts";
import { CheckRunner } from "./check-runner.ts";
import { aliasQuery, aliasRights, catalogClient } from "./catalog-access.ts";
import { type LocalService, LocalState } from "./local-state.ts";
import { type Subject, undoable } from "./rollback-registration.ts";
import { LocalPersistence } from "./persistence.ts";
import {
  checkRegistration,
  type CheckRegistration,
  serviceRegistration,
  type ServiceRegistration,
  type Source,
} from "./registration.ts";
import { sidecarDefinition, SidecarPorts } from "./sidecar.ts";

const SYNC_TOKENS: readonly TokenKind[] = ["agent", "default", "config_file_service_registration"];

/** Dependencies of `LocalAgent`. */
export interface LocalAgentOptions extends AgentBasics {
  random: Random;
  route: Route;
  gate: Gate;
  tokens: AgentTokens;
  logs: Logs;
  /** Returns the current number of members in the datacenter. */
  clusterSize(): number;
  /** Called on an unexpected error, which indicates a bug. */
  failed(error: unknown): void;
}

/** A service as it is shown. The additions are never stored. */
export interface AmendedService {
  readonly service: LocalService["service"];
  /** Calls `changed` when the additions should be read again. Returns a function that cancels this. */
  watch(changed: () => void): () => void;
}

/** Manages the services and checks of one agent. */
export class LocalAgent {
  readonly state: LocalState;
  /** A feature may set this, to add to a service that is read by its ID. It returns null to add nothing. */
  amend: ((record: LocalService) => Promise<AmendedService> | null) | null = null;
  readonly #options: LocalAgentOptions;
  readonly #persistence: LocalPersistence | null;
  #config: AgentConfig;
  #runner: CheckRunner | null = null;
  #antiEntropy: AntiEntropy | null = null;

  constructor(options: LocalAgentOptions) {
    const { config, platform, logs } = options;
    this.#options = options;
    this.#config = config;
    const logger = logs.logger("agent");
    this.state = new LocalState({
      nodeName: config.nodeName,
      checkOutputBytesMax: config.checkOutputBytesMax,
      discardCheckOutput: config.discardCheckOutput,
      scriptChecks: {
        local: config.enableLocalScriptChecks || config.enableScriptChecks,
        remote: config.enableScriptChecks,
      },
      warn: (message, check) => logger.warn(message, { check }),
    });
    this.#persistence = config.dataDir === "" ? null : new LocalPersistence({ platform, logger });
  }

  /** Restores persisted state, registers the configured services and checks, and starts checking and syncing. */
  async start(): Promise<void> {
    const { platform, timers, random, route, gate, tokens, logs, clusterSize, failed } = this.#options;
    if (this.#persistence === null) this.#configure(this.#config);
    else await this.#persistence.restore(this.state, () => this.#configure(this.#config));
    const persistence = this.#persistence;
    this.#runner = new CheckRunner({
      local: this.state,
      platform,
      timers,
      random,
      logger: logs.logger("agent"),
      updateIntervalMs: this.#config.checkUpdateIntervalMs,
      // Consul persists only the results of TTL checks. The others are critical until they have run.
      probesAtOnce: this.#config.takeOverDir !== "",
      aliases: aliasQuery(route, tokens, this.state),
      aliasRights: (id) => aliasRights(gate, tokens, this.state, id),
      ...(persistence === null
        ? {}
        : { renewed: (id, status, output, ttlMs) => persistence.renewed(id, status, output, ttlMs) }),
      failed,
    });
    this.#antiEntropy = new AntiEntropy({
      local: this.state,
      identity: () => this.identity,
      clusterSize,
      catalog: catalogClient(route, tokens),
      tokens,
      platform,
      timers,
      random,
      logger: logs.logger("agent.anti_entropy"),
      intervalMs: this.#config.timings.antiEntropyIntervalMs,
      failed,
    });
    this.#antiEntropy.start();
    tokens.onChange((kind) => {
      if (SYNC_TOKENS.includes(kind)) this.#antiEntropy?.tokenChanged();
    });
  }

  /** The check runner. `updateTtl` throws `not-found`, or `refused` for a check that has no TTL. */
  get checks(): Pick<CheckRunner, "updateTtl" | "report"> {
    return this.#runner as CheckRunner;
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

  /** Called when a server becomes reachable. Schedules a full sync soon. */
  serverUp(): void {
    this.#antiEntropy?.serverUp();
  }

  /**
   * Applies a reloaded configuration.
   * @throws OperationalError for an invalid definition, without changing anything.
   */
  reload(config: AgentConfig): void {
    const apply = (): void => this.#configure(config);
    if (this.#antiEntropy === null) apply();
    else this.#antiEntropy.paused(apply);
    this.#config = config;
    this.state.setDiscardCheckOutput(config.discardCheckOutput);
    this.#antiEntropy?.nodeChanged();
  }

  /**
   * Registers a service from the API. Resolves once the registration is durable.
   * @throws OperationalError if it is invalid or cannot be persisted. The registration then has no effect.
   */
  registerService(definition: ServiceDefinition, replaceExistingChecks: boolean): Promise<void> {
    const registrations = this.#registrations([definition], "remote", replaceExistingChecks);
    const subject = {
      serviceIds: registrations.map(({ service }) => service.ID),
      checkIds: registrations.flatMap(({ checks }) => checks.map(({ id }) => id)),
    };
    return this.#durably(subject, () => {
      this.#allow(registrations.flatMap(({ checks }) => checks));
      for (const registration of registrations) this.state.addService(registration);
    });
  }

  /** Returns a registration for each service, followed by one for its sidecar, if any. */
  #registrations(
    definitions: readonly ServiceDefinition[],
    source: Source,
    replaceExistingChecks = false,
  ): ServiceRegistration[] {
    const ports = new SidecarPorts(this.state, this.#config.ports);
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
  registerCheck(definition: CheckDefinition): Promise<void> {
    const registration = checkRegistration(definition);
    const subject = { serviceIds: [], checkIds: [registration.id] };
    return this.#durably(subject, () => {
      this.#allow([registration]);
      this.state.addCheck(registration, definition.token, "remote");
    });
  }

  /** Puts a service, or the node (""), into maintenance mode, with the same guarantees as `registerService`. */
  async enableMaintenance(serviceId: string, reason: string, token: string): Promise<void> {
    const { state } = this;
    const enable = (): void =>
      serviceId === ""
        ? state.enableNodeMaintenance(reason, token)
        : state.enableServiceMaintenance(serviceId, reason, token);
    const checkIds = [serviceId === "" ? nodeMaintenanceId : serviceMaintenanceId(serviceId)];
    await this.#durably({ serviceIds: [], checkIds }, enable);
  }

  async #durably(subject: Subject, change: () => void): Promise<void> {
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
    this.#antiEntropy?.stop();
    this.#runner?.stop();
    this.#persistence?.stop();
    await this.#persistence?.settled();
  }

  #configure({ services, checks }: AgentConfig): void {
    const ofServices = this.#registrations(services, "local");
    const others = checks.map((definition) => ({ ...checkRegistration(definition), token: definition.token }));
    this.#allow([...ofServices.flatMap((service) => service.checks), ...others]);
    this.state.setConfigured(ofServices, others);
  }

  /**
   * Validates new registrations only. A check that an earlier version accepted stays and keeps its status.
   * @throws OperationalError `invalid-request` for a check that this platform can never run.
   */
  #allow(checks: readonly Pick<CheckRegistration, "name" | "spec">[]): void {
    for (const { name, spec } of checks) {
      const refusal = this.#options.platform.checkRefusal?.(spec) ?? null;
      if (refusal !== null) throw new OperationalError("invalid-request", `check ${quote(name)}: ${refusal}`);
    }
  }
}
