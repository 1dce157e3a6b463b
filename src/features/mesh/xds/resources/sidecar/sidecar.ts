// Builds the listeners, routes and clusters of one Envoy sidecar. Its intentions, certificates and endpoints have
// builders of their own ("parts"), so each stays up to date even if another fails. See ../../DESIGN.md.
import { NO_GATEWAYS } from "../../../../../types/no-gateways.ts";
import type { NodeService } from "../../../../../types/records.ts";
import type { Work } from "../../../../../util/interruptible-work.ts";
import { quote } from "../../../../../util/quote.ts";
import { SAME_STREAM } from "../envoy-values.ts";
import type { Built, Mesh } from "../source.ts";
import { addInbound } from "./inbound.ts";
import { Listeners } from "./listeners.ts";
import { closedDirections, type MeshEntry, type Proxy, type Sidecar, warnOfUnsupported } from "./registration.ts";
import { SidecarWarnings, SidecarSettings } from "./settings.ts";
import { leafSource } from "./tls.ts";
import { listenerTracing } from "./tracing.ts";
import { addUpstreams } from "./upstreams.ts";

/** Envoy's limit. */
const HEADERS_KB_MAX = 8192;
/** The keys of `Config` that `connect envoy` or tracing.ts reports on. */
const BOOTSTRAP_KEYS =
  /^envoy_(?:(?:dog)?statsd_url|stats_\w+|(?:prometheus|ready)_bind_addr|extra_\w+|(?:listener_)?tracing_json|bootstrap_json_tpl)$/i;

const nothing = (why: string): Built => ({
  resources: [],
  problems: [{ effect: "denied", message: `${why}. The proxy gets no listeners` }],
  parts: [],
});

/** The resources of a proxy with its central defaults, or null while something is loading. */
export function* sidecarOf(mesh: Mesh, instance: NodeService): Work<Built | null> {
  if (instance.Kind !== "connect-proxy")
    return nothing(
      `Kind is ${quote(instance.Kind)}, and only "connect-proxy" is supported${instance.Kind.endsWith("-gateway") ? `: ${NO_GATEWAYS}` : ""}`,
    );
  const entry = mesh.entry("mesh", "mesh");
  if (entry.state === "loading") return null;
  if (entry.state === "failed") return nothing(`The mesh entry cannot be read: ${entry.error.message}`);
  const proxy = instance.Proxy as Proxy;
  const service = proxy.DestinationServiceName!;
  const exposure = proxy.Expose?.Checks ? mesh.exposure?.(instance.ID) : undefined;
  if (exposure?.state === "loading") return null;
  const all = new SidecarWarnings();
  const report = all.at("Proxy.");
  const config = new SidecarSettings(proxy.Config, report.at("Config."));
  const leaf = leafSource(service);
  const sidecar: Sidecar = {
    mesh,
    instance,
    proxy,
    config,
    meshEntry: (entry.value ?? {}) as MeshEntry,
    stream: { ...SAME_STREAM, initial_fetch_timeout: config.milliseconds("xds_fetch_timeout_ms") },
    report,
    tracing: listenerTracing(mesh, proxy.Config, config.report),
    exposure: exposure?.state === "loaded" ? exposure.value : null,
    meshReport: all.at("mesh entry: "),
    listeners: new Listeners(proxy.AccessLogs ?? {}, config.count("max_request_headers_kb", HEADERS_KB_MAX), report),
    resources: new Map(),
    parts: new Map([[leaf.key, leaf]]),
    partsOf: new Map(),
  };
  const defaults = mesh.entry("service-defaults", service);
  const closed = closedDirections(sidecar);
  yield* addInbound(sidecar, closed.inbound);
  if (!closed.outbound && !(yield* addUpstreams(sidecar))) return null;
  const ofDefaults = all.at(`service-defaults ${quote(service)}: `);
  warnOfUnsupported(sidecar, (defaults.state === "loaded" && defaults.value) || {}, ofDefaults);
  config.finish(BOOTSTRAP_KEYS);
  const resources = [...sidecar.resources.values(), ...sidecar.listeners.resources];
  return { resources, problems: all.problems, parts: [...sidecar.parts.values()], partsOf: sidecar.partsOf };
}
