// `connect envoy`: starts Envoy as a service's sidecar, or prints the file that it would start with.
// https://developer.hashicorp.com/consul/commands/connect/envoy
import { childEnv } from "../../../cli/child-process.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { attempt, errorText, failed } from "../../../cli/error-text.ts";
import type { AgentService } from "../../../client/types.ts";
import type { FlagSpec, FlagType } from "../../../config/flag-parser.ts";
import { ENVOY_VERSIONS } from "../../../types/envoy-versions.ts";
import { NO_GATEWAYS } from "../../../types/no-gateways.ts";
import type { XdsRawJson } from "../../../types/xds.ts";
import { utf8 } from "../../../util/bytes.ts";
import { joinHostPort } from "../../../util/ip-address.ts";
import { quote } from "../../../util/quote.ts";
import { configValue, layeredConfig } from "../config-entry/opaque-config.ts";
import { envoyBootstrap, ipAndPort } from "../xds/resources/envoy-bootstrap.ts";
import { notTrusted, RAW_IN_BOOTSTRAP } from "../xds/resources/raw-json.ts";
import { agentForEnvoy, prometheusOf } from "./envoy-connection.ts";
import { checkToken } from "./token-check.ts";

const flag = (name: string, usage: string, type: FlagType = "string"): FlagSpec => ({ name, type, usage });
const NO_EFFECT = "No effect. It is accepted for compatibility.";
const REFUSED = "Refused, because there are no mesh, ingress, terminating or API gateways. See docs/way-in.md.";
const GATEWAY_FLAGS = [
  ...["gateway", "service", "wan-address", "bind-address"].map((name) => flag(name, REFUSED)),
  ...["mesh-gateway", "register", "expose-servers"].map((name) => flag(name, REFUSED, "bool")),
];
/** With one of these options, the user has decided about Envoy's hot restart. */
const HOT_RESTART =
  /^--(?:disable-hot-restart|restart-epoch|hot-restart-version|drain-time-s|parent-shutdown-time-s)\b/;

/** The command. */
export const connectEnvoy: CliCommand = {
  name: "connect envoy",
  synopsis: "Runs Envoy as the sidecar of a service",
  operands: "[options] [-- ENVOY-OPTIONS...]",
  help: `Register the service with a sidecar_service first, at an agent with ports.grpc or
ports.grpc_tls. The token needs service:write on the service and on its sidecar.
Install Envoy yourself. Options after -- go to it.

    $ proconsul connect envoy -sidecar-for web -- --log-level debug`,
  http: "agent",
  passthrough: true,
  flags: [
    flag("sidecar-for", "ID of the service whose sidecar to run. Also CONNECT_SIDECAR_FOR."),
    flag("proxy-id", "ID of the proxy to run, instead of -sidecar-for. Also CONNECT_PROXY_ID."),
    flag("node-name", "Node of that proxy. It must be the agent's own."),
    flag("bootstrap", "Print Envoy's configuration, which holds the token, instead of running it.", "bool"),
    flag("envoy-binary", "Path of Envoy. The default is envoy on the PATH."),
    flag("ignore-envoy-compatibility", "Do not warn about an untested version of Envoy.", "bool"),
    flag("admin-bind", "Address of Envoy's admin port, which controls it fully. The default is localhost:19000."),
    flag("admin-access-log-path", "File in which Envoy logs requests to its admin port."),
    flag("no-central-config", "Ignore the statistics and the raw JSON in the proxy's Config.", "bool"),
    flag(
      "grpc-addr",
      "The agent's gRPC port: host:port, with https:// for TLS, or unix:// and a path. Also CONSUL_GRPC_ADDR. Without it the agent is asked, which needs agent:read.",
    ),
    flag("grpc-ca-file", "PEM file of CAs to trust for gRPC. Also CONSUL_GRPC_CACERT. The default is -ca-file."),
    flag("grpc-ca-path", "Directory of CAs to trust for gRPC. Also CONSUL_GRPC_CAPATH. The default is -ca-path."),
    flag("grpc-client-cert", "Certificate that Envoy presents to an agent with tls.grpc.verify_incoming."),
    flag("grpc-client-key", "Private key of -grpc-client-cert."),
    flag("envoy-ready-bind-address", "IP address on which Envoy serves /ready."),
    flag("envoy-ready-bind-port", "Port on which Envoy serves /ready.", "int"),
    flag("prometheus-scrape-path", "Path of the metrics on envoy_prometheus_bind_addr. The default is /metrics."),
    flag("prometheus-backend-port", "Port on 127.0.0.1 that serves those metrics instead of Envoy."),
    flag("prometheus-cert-file", "Certificate with which to serve those metrics over TLS. It needs a key and a CA."),
    flag("prometheus-key-file", "Private key of -prometheus-cert-file."),
    flag("prometheus-ca-file", "PEM file of CAs for a scraper's certificate, if it presents one."),
    flag("prometheus-ca-path", "Directory of such CAs."),
    flag("enable-config-gen-logging", "Log each step to standard error.", "bool"),
    ...["envoy-version", "address", "deregister-after-critical"].map((name) => flag(name, NO_EFFECT)),
    flag("omit-deprecated-tags", NO_EFFECT, "bool"),
    ...GATEWAY_FLAGS,
  ],
  async run(call) {
    const { flags, io } = call;
    const gateway = GATEWAY_FLAGS.find(({ name }) => flags.get(name));
    if (gateway !== undefined) throw new CliError(`-${gateway.name} is unsupported: ${NO_GATEWAYS}.`);
    const step = (text: string): void => void (flags.bool("enable-config-gen-logging") && call.warn(text));
    const admin = ipAndPort("-admin-bind", flags.string("admin-bind") || "localhost:19000");
    const prometheus = await prometheusOf(call);
    const proxy = await findProxy(call);
    step(`Found the proxy ${quote(proxy.ID)}`);
    const connection = await agentForEnvoy(call);
    step(
      `Envoy will reach the agent at ${JSON.stringify(connection.agent)}, ${connection.tls ? "with" : "without"} TLS`,
    );
    const readyHost = flags.string("envoy-ready-bind-address");
    const readyPort = flags.number("envoy-ready-bind-port");
    const settings = flags.bool("no-central-config") ? {} : await settingsOf(call, proxy);
    const { bootstrap, warnings } = envoyBootstrap({
      ...connection,
      proxyId: proxy.ID,
      service: String(proxy.Proxy?.DestinationServiceName),
      datacenter: (proxy as { Datacenter?: string }).Datacenter ?? "",
      admin,
      adminLogPath: flags.string("admin-access-log-path"),
      config: {
        ...settings,
        ...(readyHost !== "" && readyPort !== 0 && { envoy_ready_bind_addr: joinHostPort(readyHost, readyPort) }),
      },
      env: io.env,
      prometheus,
    });
    await checkToken(call, connection.token, String(proxy.Proxy?.DestinationServiceName));
    for (const warning of warnings) call.warn(`Warning: ${warning}`);
    const text = JSON.stringify(bootstrap, null, 2);
    if (!flags.bool("bootstrap")) return runEnvoy(call, text, step);
    call.print(text);
    return 0;
  },
};

/** Returns the registration, with its central defaults. */
async function findProxy(call: Invocation): Promise<AgentService> {
  const { flags, io } = call;
  const given = flags.string("proxy-id") || (flags.has("sidecar-for") ? "" : (io.env.CONNECT_PROXY_ID ?? ""));
  const service = flags.string("sidecar-for") || io.env.CONNECT_SIDECAR_FOR || "";
  const node = flags.string("node-name");
  if (node !== "" && given === "") throw new UsageError("-node-name needs -proxy-id");
  if (given === "" && service === "") throw new UsageError("Give -sidecar-for or -proxy-id");
  const { agent } = await call.client();
  const unanswered = failed("Failed to ask the agent for the proxy");
  if (node !== "" && (await agent.self().catch(unanswered)).value.Config.NodeName.toLowerCase() !== node.toLowerCase())
    throw new CliError(`An agent configures only its own proxies. Point -http-addr at the agent of ${quote(node)}.`);
  const id = given || sidecarOf(service, Object.values((await agent.services().catch(unanswered)).value));
  const { value } = await agent.service(id).catch(unanswered);
  if (value === null) throw new CliError(`No proxy with the ID ${quote(id)} is registered at this agent.`);
  if (value.Kind === "connect-proxy") return value;
  throw new CliError(
    value.Kind
      ? `${quote(id)} is a ${value.Kind}, which is unsupported: ${NO_GATEWAYS}.`
      : `${quote(id)} is not a proxy. To run its sidecar, use -sidecar-for.`,
  );
}

/** The proxy's `Config`. Only its agent knows who wrote the raw JSON in it, so that part comes from there. */
async function settingsOf(call: Invocation, proxy: AgentService): Promise<Record<string, unknown>> {
  const config = (proxy.Proxy?.Config ?? {}) as Record<string, unknown>;
  const keys = Object.keys(RAW_IN_BOOTSTRAP);
  const given = keys.filter((key) => configValue(config, key));
  if (given.length === 0) return config;
  const { transport } = await call.client();
  const { value } = await attempt("Failed to ask the agent for the proxy's raw JSON", () =>
    transport.read<XdsRawJson | null>(`agent/xds/raw-json/${encodeURIComponent(proxy.ID)}`, undefined, undefined, null),
  );
  if (value === null) call.warn(`Warning: the agent does not report ${given.join(" and ")}, so that is ignored`);
  for (const key of value?.Ignored ?? []) call.warn(`Warning: ${notTrusted(key)}`);
  return layeredConfig(config, Object.fromEntries(keys.map((key) => [key, value?.Config[key] ?? ""])));
}

function sidecarOf(service: string, all: readonly AgentService[]): string {
  const isItsProxy = ({ Kind, Proxy }: AgentService): boolean =>
    Kind === "connect-proxy" && String(Proxy?.DestinationServiceID).toLowerCase() === service.toLowerCase();
  const ids = all.filter(isItsProxy).map(({ ID }) => ID);
  if (ids.length === 1) return ids[0]!;
  throw new CliError(
    ids.length === 0
      ? `No sidecar is registered for the service ID ${quote(service)}, or the token may not read it. Register the service with connect { sidecar_service {} }.`
      : `The service ${quote(service)} has several sidecars. Choose one with -proxy-id: ${ids.sort().join(", ")}`,
  );
}

async function runEnvoy(call: Invocation, bootstrap: string, step: (text: string) => void): Promise<number> {
  const { flags, io, args } = call;
  const programs = await io.programs?.();
  if (programs === undefined)
    throw new CliError("This runtime cannot start Envoy. Use -bootstrap, and start it yourself.");
  const name = flags.string("envoy-binary") || "envoy";
  const path = programs.find(name);
  if (path === null)
    throw new CliError(
      `Cannot find the program ${quote(name)}. Install Envoy ${ENVOY_VERSIONS[0]} (https://www.envoyproxy.io/docs/envoy/latest/start/install), and put it on the PATH or give -envoy-binary.`,
    );
  if (!flags.bool("ignore-envoy-compatibility")) {
    const printed = await programs.output([path, "--version"]).catch((error: unknown) => {
      throw new CliError(
        `Failed to ask Envoy for its version, which -ignore-envoy-compatibility skips: ${errorText(error)}`,
      );
    });
    const [, version = "of an unknown version", minor] = /\/((\d+\.\d+\.)\d+)/.exec(printed) ?? [];
    if (!ENVOY_VERSIONS.some((tested) => minor !== undefined && tested.startsWith(minor)))
      call.warn(`Warning: Envoy ${version} is untested. Proconsul is tested with ${ENVOY_VERSIONS.join(", ")}.`);
  }
  // Without this option, a second Envoy on the machine would not start.
  const own = args.some((arg) => HOT_RESTART.test(arg)) ? [] : ["--disable-hot-restart"];
  const words = [path, "--config-path", "/dev/fd/0", ...own, ...args];
  step(`Starting ${words.join(" ")}`);
  await io.drain?.();
  const { CONSUL_HTTP_TOKEN: _token, ...env } = childEnv(io, {});
  return attempt("Failed to start Envoy", () => programs.become(words, utf8(bootstrap), env));
}
