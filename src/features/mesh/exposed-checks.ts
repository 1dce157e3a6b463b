// `Expose.Checks`: the agent runs the HTTP and gRPC checks of a service through its sidecar, so the application may
// listen where only the sidecar reaches it. Each check gets a port, on which the sidecar offers only that check's path.
// https://developer.hashicorp.com/consul/docs/reference/proxy/connect-proxy#expose-paths-configuration-reference
import type { Agent } from "../../agent/agent.ts";
import type { LocalCheck, LocalService } from "../../agent/local/local-state.ts";
import { HEALTH_METHOD } from "../../check/grpc-health.ts";
import type { CheckSpec } from "../../check/spec.ts";
import { sameData } from "../../state/deep-equal.ts";
import type { NodeService } from "../../types/records.ts";
import { formatIp, isUnspecified, joinHostPort, parseIp } from "../../util/ip-address.ts";
import { quote } from "../../util/quote.ts";
import { toUserMap } from "../../util/user-map.ts";
import { configValue } from "./config-entry/opaque-config.ts";
import { ExposedPorts, type ExposedCheck } from "./exposed-ports.ts";
import { withLocalDefaults } from "./local-proxies.ts";
import { MARK_HEADER, proxyMark } from "./xds/resources/proxy-mark.ts";
import type { Proxy } from "./xds/resources/sidecar/registration.ts";
import type { CheckExposure } from "./xds/resources/source.ts";

/** The user with its "@", the port and the rest. `URL` would refuse an empty host. */
const PLAIN_URL = /^http:\/\/([^/?#]*@)?(?:\[[^\]]*\]|[^/?#:]*)(?::(\d*))?([/?#].*)?$/is;

/** Where a check goes in the application, and the same check at another address. */
interface Target {
  readonly path: { readonly Path: string; readonly LocalPathPort: number; readonly Protocol: string };
  at(address: string, mark: string): CheckSpec;
}

/** Where a check goes instead. */
interface Detour {
  readonly host: string;
  readonly port: number;
  readonly mark: string;
}

const isCandidate = ({ spec }: LocalCheck): boolean => spec?.kind === "http" || spec?.kind === "grpc";

/** Null for a check that the sidecar cannot pass on, because its listener has no TLS. */
function targetOf(spec: CheckSpec | null): Target | null {
  if (spec?.kind === "grpc" && !spec.useTls) {
    const path = { Path: HEALTH_METHOD, LocalPathPort: Number(/:(\d+)$/.exec(spec.address)?.[1]), Protocol: "http2" };
    return path.LocalPathPort > 0 ? { path, at: (address) => ({ ...spec, address }) } : null;
  }
  const parts = spec?.kind === "http" && PLAIN_URL.exec(spec.url);
  if (!parts) return null;
  const [, user = "", port, rest = ""] = parts;
  const { pathname, search } = new URL(`http://host${rest}`);
  const path = { Path: pathname, LocalPathPort: Number(port || 80), Protocol: "http" };
  const at: Target["at"] = (address, mark) => ({
    ...spec,
    url: `http://${user}${address}${pathname}${search}`,
    headers: toUserMap([...Object.entries(spec.headers), [MARK_HEADER, [mark]]]),
  });
  return { path, at };
}

/** Where the agent reaches a proxy. */
function hostOf({ Address, Proxy }: NodeService): string {
  const bound = parseIp(String(configValue(Proxy.Config, "bind_address")));
  if (Address !== "" || bound === null) return Address || "127.0.0.1";
  return !isUnspecified(bound) ? formatIp(bound) : bound.family === 6 ? "::1" : "127.0.0.1";
}

/** A proxy whose service has checks that could be exposed. */
interface Followed {
  readonly registered: NodeService;
  /** With its central defaults, once they are read. */
  merged: NodeService;
  /** True until they are. */
  isReading?: boolean;
  stop?: () => void;
}

/** That of each agent that runs. */
export const exposedChecksOf: WeakMap<Agent, ExposedChecks> = new WeakMap();

/** Decides which checks of an agent go through which sidecars. */
export class ExposedChecks {
  readonly #agent: Agent;
  /** The IDs of all local sidecars. */
  readonly #proxies = new Set<string>();
  readonly #followed = new Map<string, Followed>();
  readonly #listeners = new Set<() => void>();
  readonly #unsubscribe: () => void;
  /** By the ID of the proxy. A value is replaced only if it changes. */
  #exposures = new Map<string, CheckExposure>();
  /** By the ID of the check. */
  #detours = new Map<string, Detour>();
  readonly #ports: ExposedPorts;
  #isDue = false;
  #isStopped = false;

  constructor(agent: Agent) {
    this.#agent = agent;
    this.#ports = new ExposedPorts(agent);
    exposedChecksOf.set(agent, this);
    const { local } = agent;
    const note = (id: string): void => {
      if (local.state.services.get(id)?.service.Kind === "connect-proxy") this.#proxies.add(id);
      else this.#proxies.delete(id);
    };
    for (const id of local.state.services.keys()) note(id);
    this.#unsubscribe = local.state.subscribe(({ type, id }) => {
      if (type === "service-set" || type === "service-removed") note(id);
      if (type !== "check-status") this.#changed();
    });
    local.detour = (id, spec) => {
      const via = this.#detours.get(id);
      return (via && targetOf(spec)?.at(joinHostPort(via.host, via.port), via.mark)) ?? spec;
    };
    this.#changed();
  }

  /** What a proxy must expose, or null. */
  of(proxyId: string): CheckExposure | null {
    return this.#exposures.get(proxyId) ?? null;
  }

  /** Calls `changed` when `of` may give something else. Returns a function that cancels this. */
  subscribe(changed: () => void): () => void {
    this.#listeners.add(changed);
    return () => this.#listeners.delete(changed);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#unsubscribe();
    for (const each of this.#followed.values()) each.stop?.();
    this.#followed.clear();
    return this.#ports.saved;
  }

  /** Assigns the checks again. A registration or a reload makes many changes in a row, so they share one pass. */
  #changed(): void {
    if (this.#isDue || this.#proxies.size + this.#followed.size === 0) return;
    this.#isDue = true;
    this.#ports
      .load()
      .then(() => {
        this.#isDue = false;
        if (this.#isStopped) return;
        this.#followProxies();
        this.#assign();
      })
      .catch((error: unknown) => this.#agent.failed(error));
  }

  /**
   * The HTTP and gRPC checks of a proxy's service. ACLs cover the name of that service, but not its ID. So both must
   * match, or a proxy could give the ID of another service and get its checks.
   */
  #checksOf({ Proxy }: NodeService): LocalCheck[] {
    const { state } = this.#agent.local;
    const service = state.services.get(String(Proxy.DestinationServiceID ?? ""))?.service;
    const isIts = service !== undefined && service.Service === Proxy.DestinationServiceName;
    return isIts ? state.checksOf(service.ID).filter(isCandidate) : [];
  }

  #followProxies(): void {
    const { services } = this.#agent.local.state;
    for (const id of new Set([...this.#followed.keys(), ...this.#proxies])) {
      const record = this.#proxies.has(id) ? services.get(id) : undefined;
      const old = this.#followed.get(id);
      const isWanted = record !== undefined && this.#checksOf(record.service).length > 0;
      if (isWanted && old?.registered === record.service) continue;
      old?.stop?.();
      if (!isWanted) this.#followed.delete(id);
      // The checks keep their way until the defaults are read again.
      else this.#follow(record, { registered: record.service, merged: old?.merged ?? record.service });
    }
  }

  #follow(record: LocalService, followed: Followed): void {
    const { ID } = record.service;
    this.#followed.set(ID, followed);
    const amended = withLocalDefaults(this.#agent, record);
    if (amended === null) return void (followed.merged = record.service);
    followed.isReading ??= true;
    amended
      .then(({ service, watch }) => {
        if (this.#followed.get(ID) !== followed) return;
        followed.merged = service;
        followed.isReading = false;
        followed.stop = watch(() => this.#follow(record, followed));
        this.#changed();
      })
      .catch((error: unknown) => this.#agent.log.warn("failed to apply a proxy's defaults", { service: ID, error }));
  }

  /** The ports of services and exposed paths. */
  #takenPorts(): Set<number> {
    const services = [...this.#agent.local.state.services.values()].map(({ service }) => service);
    const taken = new Set<number>();
    for (const { Port, Proxy } of [...services, ...[...this.#followed.values()].map(({ merged }) => merged)]) {
      taken.add(Port);
      for (const { ListenerPort = 0 } of (Proxy as Proxy).Expose?.Paths ?? []) taken.add(ListenerPort);
    }
    return taken;
  }

  #assign(): void {
    const { state } = this.#agent.local;
    const detours = new Map<string, Detour>();
    const exposures = new Map<string, CheckExposure>();
    const exposing = [...this.#followed].filter(([, { merged }]) => (merged.Proxy as Proxy).Expose?.Checks === true);
    // Of several sidecars of a service, the same one must get its checks after a restart.
    exposing.sort(([a], [b]) => (a < b ? -1 : 1));
    const owners = new Map<string, ExposedCheck>();
    for (const [proxyId, { merged }] of exposing)
      for (const { check, spec } of this.#checksOf(merged))
        if (!owners.has(check.CheckID) && targetOf(spec)) owners.set(check.CheckID, [proxyId, check.CheckID]);
    const dealt = this.#ports.deal(
      [...owners.values()],
      this.#takenPorts(),
      ([proxyId]) => this.#followed.get(proxyId)?.isReading === true,
    );
    const ports = new Map(Array.from(owners.keys(), (id, at) => [id, dealt[at]]));
    for (const [proxyId, { merged }] of exposing) {
      const exposure = { host: hostOf(merged), paths: [] as CheckExposure["paths"][number][], direct: [] as string[] };
      for (const { check, spec } of this.#checksOf(merged)) {
        const id = check.CheckID;
        const target = targetOf(spec);
        const port = ports.get(check.CheckID);
        // Another sidecar of the service has it.
        if (detours.has(id)) continue;
        if (target && port) {
          detours.set(id, { host: exposure.host, port, mark: proxyMark(proxyId) });
          exposure.paths.push({ ...target.path, ListenerPort: port });
        } else {
          const why = target ? "no port up to ports.expose_max_port is free" : "it uses TLS, or has no valid address";
          exposure.direct.push(`the check ${quote(id)}, because ${why}`);
        }
      }
      const old = this.#exposures.get(proxyId);
      exposures.set(proxyId, old !== undefined && sameData(old, exposure) ? old : exposure);
    }
    const concerned = new Set([...this.#detours.keys(), ...detours.keys()]);
    [this.#detours, this.#exposures] = [detours, exposures];
    for (const id of concerned) state.setExposedPort(id, detours.get(id)?.port ?? 0);
    for (const changed of Array.from(this.#listeners)) changed();
  }
}
