// `xds bootstrap`: the configuration with which a gRPC program or a person's own Envoy finds the agent.
// https://github.com/grpc/proposal/blob/master/A27-xds-global-load-balancing.md#xdsclient-and-bootstrap-file
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { joinHostPort, parseIp } from "../../../util/ip-address.ts";
import { type AgentPlace, findGrpc, grpcFlags, httpPlace } from "./grpc-address.ts";
import { checkToken } from "./token-check.ts";

const TYPES = "type.googleapis.com/envoy.extensions";
const HTTP_OPTIONS = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions";
/** Where systems keep the CAs that they trust. Envoy trusts any certificate unless it is given a file. */
const SYSTEM_CAS = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem"];

/** The command. */
export const xdsBootstrap: CliCommand = {
  name: "xds bootstrap",
  synopsis: "Prints the configuration that connects a gRPC program or an Envoy to the agent",
  operands: "[options] [SERVICE...]",
  help: `A gRPC program then dials xds:///SERVICE. The output holds the token, which needs
service:read on the services and node:read on their nodes.

    $ export GRPC_XDS_BOOTSTRAP_CONFIG=$(proconsul xds bootstrap)

With -envoy, each SERVICE becomes a cluster of its healthy instances. Add your own
listeners. For a sidecar, use "proconsul connect envoy" instead.

    $ proconsul xds bootstrap -envoy api db > clusters.json
    $ envoy -c clusters.json --config-yaml "$(cat listeners.yaml)"`,
  http: "agent",
  flagsAnywhere: true,
  flags: [
    { name: "id", type: "string", usage: 'The name of the client in "xds status". The default is "grpc" or "envoy".' },
    { name: "envoy", type: "bool", usage: "Print a configuration for Envoy." },
    { name: "poll", type: "bool", usage: "With -envoy, poll the HTTP API every 5 s. This needs no gRPC port." },
    ...grpcFlags,
  ],
  async run(call) {
    const isEnvoy = call.flags.bool("envoy");
    const polls = call.flags.bool("poll");
    if (!isEnvoy && (polls || call.args.length > 0)) throw new UsageError("-poll and SERVICE need -envoy");
    if (call.args.includes("")) throw new UsageError("A SERVICE must not be empty");
    const id = call.flags.string("id") || (isEnvoy ? "envoy" : "grpc");
    const place = await (polls ? httpPlace(call) : findGrpc(call));
    const { flags, io } = call;
    // With only a gRPC address, nothing says that the default HTTP address is this datacenter's.
    const isGrpcOnly =
      !polls &&
      (flags.string("grpc-addr") || io.env.CONSUL_GRPC_ADDR) &&
      !(flags.string("http-addr") || io.env.CONSUL_HTTP_ADDR);
    await checkToken(call, place.token, "<service>", !isGrpcOnly);
    call.print(JSON.stringify(isEnvoy ? await forEnvoy(call, id, place, polls) : forGrpc(id, place), null, 2));
    return 0;
  },
};

function forGrpc(id: string, place: AgentPlace): object {
  const { host, port, tls, token } = place;
  const config = tls && {
    ...(tls.caFile !== "" && { ca_certificate_file: tls.caFile }),
    ...(tls.certFile !== "" && { certificate_file: tls.certFile, private_key_file: tls.keyFile }),
  };
  const channel_creds = [config === null ? { type: "insecure" } : { type: "tls", config }];
  // gRPC refuses a target with an authority that is not listed. An empty entry means the servers below.
  const hosts = ["127.0.0.1", "localhost", "::1"].includes(host) ? [host, "127.0.0.1", "localhost"] : [host];
  const authorities = ["consul", "proconsul", ...hosts.map((each) => joinHostPort(each, port))];
  return {
    authorities: Object.fromEntries(authorities.map((name) => [name, {}])),
    xds_servers: [{ server_uri: joinHostPort(host, port), channel_creds, server_features: ["xds_v3"] }],
    // gRPC cannot be told to send a header. The library for Node insists on a locality.
    node: { id, locality: {}, ...(token !== "" && { metadata: { "x-consul-token": token } }) },
  };
}

async function forEnvoy(call: Invocation, id: string, place: AgentPlace, polls: boolean): Promise<object> {
  const { host, port, token } = place;
  // When Envoy polls, it sends the cluster's name as the Host header.
  const name = polls ? joinHostPort(host, port).replace(/:(?:80|443)$/, "") : "proconsul";
  const header = { key: "x-consul-token", value: token };
  const grpc_services = [{ envoy_grpc: { cluster_name: name }, initial_metadata: token === "" ? [] : [header] }];
  // Only a filter can give such a request a header. In its value, "%" starts a variable.
  const mutations = { request_mutations: [{ append: { header: { ...header, value: token.replaceAll("%", "%%") } } }] };
  const http_filters = [
    { name: "token", typed_config: { "@type": `${TYPES}.filters.http.header_mutation.v3.HeaderMutation`, mutations } },
    { name: "codec", typed_config: { "@type": `${TYPES}.filters.http.upstream_codec.v3.UpstreamCodec` } },
  ];
  const options = polls
    ? { explicit_http_config: { http_protocol_options: {} }, ...(token !== "" && { http_filters }) }
    : { explicit_http_config: { http2_protocol_options: {} } };
  const endpoint = { address: { socket_address: { address: host, port_value: port } } };
  const agent = {
    name,
    type: parseIp(host) === null ? "LOGICAL_DNS" : "STATIC",
    dns_lookup_family: "V4_PREFERRED",
    load_assignment: { cluster_name: name, endpoints: [{ lb_endpoints: [{ endpoint }] }] },
    typed_extension_protocol_options: {
      [HTTP_OPTIONS]: { "@type": `type.googleapis.com/${HTTP_OPTIONS}`, ...options },
    },
    transport_socket: await tlsSocket(call, place, polls),
  };
  const rest = { api_type: "REST", transport_api_version: "V3", cluster_names: [name], refresh_delay: "5s" };
  const source = polls ? { api_config_source: { ...rest, request_timeout: "10s" } } : { ads: {} };
  const services = [...new Set(call.args)].map((service) => ({
    name: service === name ? `${service}-service` : service,
    type: "EDS",
    eds_cluster_config: { service_name: service, eds_config: { resource_api_version: "V3", ...source } },
  }));
  return {
    node: { id, cluster: id },
    static_resources: { clusters: [agent, ...services] },
    dynamic_resources: polls
      ? undefined
      : { ads_config: { api_type: "GRPC", transport_api_version: "V3", grpc_services } },
  };
}

async function tlsSocket(call: Invocation, { host, tls }: AgentPlace, polls: boolean): Promise<object | undefined> {
  if (tls === null) return undefined;
  let filename = tls.caFile;
  for (const path of SYSTEM_CAS) if (filename === "" && (await call.io.stat(path)) !== null) filename = path;
  if (filename === "") throw new CliError("Envoy needs a file of CAs to verify the agent: give -ca-file");
  const exact = call.flags.string("tls-server-name") || call.io.env.CONSUL_TLS_SERVER_NAME || host;
  const isName = parseIp(exact) === null;
  const own = { certificate_chain: { filename: tls.certFile }, private_key: { filename: tls.keyFile } };
  const common_tls_context = {
    tls_params: { tls_maximum_protocol_version: "TLSv1_3" },
    alpn_protocols: [polls ? "http/1.1" : "h2"],
    tls_certificates: tls.certFile === "" ? [] : [own],
    validation_context: {
      trusted_ca: { filename },
      match_typed_subject_alt_names: [{ san_type: isName ? "DNS" : "IP_ADDRESS", matcher: { exact } }],
    },
  };
  const type = `${TYPES}.transport_sockets.tls.v3.UpstreamTlsContext`;
  return { name: "tls", typed_config: { "@type": type, ...(isName && { sni: exact }), common_tls_context } };
}
