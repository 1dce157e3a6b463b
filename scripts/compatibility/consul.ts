// What Consul's community edition has. This file says nothing about what Proconsul supports.

/** Splits a text at its commas. */
export const list = (text: string): string[] => text.trim().split(/,\s+/);

/** Paths by method. Those without a leading slash are below /v1/. */
export const ROUTES: Record<string, string[]> = {
  GET: list(`
    agent/self, agent/host, agent/version, agent/members, agent/metrics, agent/metrics/stream, agent/monitor,
    agent/services, agent/service/:id, agent/checks, agent/health/service/id/:id, agent/health/service/name/:name,
    agent/connect/ca/roots, agent/connect/ca/leaf/:service, catalog/datacenters, catalog/nodes, catalog/services,
    catalog/service/:name, catalog/connect/:name, catalog/node/:node, catalog/node-services/:node,
    catalog/gateway-services/:gateway, health/node/:node, health/checks/:service, health/service/:service,
    health/connect/:service, health/ingress/:service, health/state/:state, kv/:key, session/info/:uuid,
    session/node/:node, session/list, event/list, coordinate/datacenters, coordinate/nodes, coordinate/node/:node,
    query, query/:id, query/:id/execute, query/:id/explain, status/leader, status/peers, snapshot,
    operator/raft/configuration, operator/keyring, operator/usage, operator/autopilot/configuration,
    operator/autopilot/health, operator/autopilot/state, acl/replication, acl/policies, acl/policy/:id,
    acl/policy/name/:name, acl/roles, acl/role/name/:name, acl/role/:id, acl/binding-rules, acl/binding-rule/:id,
    acl/auth-methods, acl/auth-method/:name, acl/tokens, acl/token/self, acl/token/:accessor, acl/templated-policies,
    acl/templated-policy/name/:name, config/:kind, config/:kind/:name, internal/ui/nodes, internal/ui/node/:node,
    internal/ui/services, internal/ui/catalog-overview, internal/ui/exported-services,
    internal/ui/gateway-services-nodes/:gateway, internal/ui/gateway-intentions/:gateway,
    internal/ui/service-topology/:service, internal/ui/metrics-proxy/:path, internal/rpc/methods,
    internal/federation-states, internal/federation-states/mesh-gateways, internal/federation-state/:dc,
    connect/ca/configuration, connect/ca/roots, connect/intentions, connect/intentions/match,
    connect/intentions/check, connect/intentions/exact, connect/intentions/:id, discovery-chain/:service,
    peering/:name, peerings, exported-services, imported-services, /debug/pprof/, /debug/pprof/:profile,
    /debug/pprof/cmdline, /debug/pprof/profile, /debug/pprof/symbol, /debug/pprof/trace, /api/:resource`),
  PUT: list(`
    agent/maintenance, agent/reload, agent/join/:address, agent/leave, agent/force-leave/:node, agent/token/:kind,
    agent/service/register, agent/service/deregister/:id, agent/service/maintenance/:id, agent/check/register,
    agent/check/deregister/:id, agent/check/pass/:id, agent/check/warn/:id, agent/check/fail/:id,
    agent/check/update/:id, catalog/register, catalog/deregister, kv/:key, txn, session/create, session/destroy/:uuid,
    session/renew/:uuid, event/fire/:name, coordinate/update, query/:id, snapshot, operator/keyring,
    operator/autopilot/configuration, acl/bootstrap, acl/policy, acl/policy/:id, acl/role, acl/role/:id,
    acl/binding-rule, acl/binding-rule/:id, acl/auth-method, acl/auth-method/:name, acl/token, acl/token/:accessor,
    acl/token/:accessor/clone, config, internal/service-virtual-ip, connect/ca/configuration,
    connect/intentions/exact, connect/intentions/:id, /api/:resource`),
  POST: list(`
    agent/connect/authorize, query, operator/raft/transfer-leader, operator/keyring, acl/login, acl/logout,
    acl/templated-policy/preview/:name, internal/acl/authorize, connect/intentions, discovery-chain/:service,
    peering/token, peering/establish`),
  DELETE: list(`
    kv/:key, query/:id, operator/raft/peer, operator/keyring, acl/policy/:id, acl/role/:id, acl/binding-rule/:id,
    acl/auth-method/:name, acl/token/:accessor, config/:kind/:name, connect/intentions/exact, connect/intentions/:id,
    peering/:name, /api/:resource`),
};

/** The commands that do something, without the groups above them. */
export const COMMANDS: string[] = list(`
  acl bootstrap, acl policy create, acl policy list, acl policy read, acl policy update, acl policy delete,
  acl role create, acl role list, acl role read, acl role update, acl role delete, acl token create, acl token clone,
  acl token list, acl token read, acl token update, acl token delete, acl auth-method create, acl auth-method list,
  acl auth-method read, acl auth-method update, acl auth-method delete, acl binding-rule create,
  acl binding-rule list, acl binding-rule read, acl binding-rule update, acl binding-rule delete,
  acl templated-policy list, acl templated-policy read, acl templated-policy preview, acl set-agent-token, agent,
  catalog datacenters, catalog nodes, catalog services, config write, config read, config list, config delete,
  connect ca get-config, connect ca set-config, connect envoy, connect proxy, connect redirect-traffic,
  connect expose, debug, event, exec, force-leave, info, intention check, intention create, intention delete,
  intention get, intention list, intention match, join, keygen, keyring, kv get, kv put, kv delete, kv export,
  kv import, leave, lock, login, logout, maint, members, monitor, operator autopilot get-config,
  operator autopilot set-config, operator autopilot state, operator raft list-peers, operator raft remove-peer,
  operator raft transfer-leader, operator usage instances, peering generate-token, peering establish, peering list,
  peering read, peering delete, peering exported-services, reload, resource apply, resource read, resource list,
  resource delete, rtt, services register, services deregister, services export, services exported-services,
  services imported-services, snapshot save, snapshot restore, snapshot inspect, snapshot decode, tls ca create,
  tls cert create, troubleshoot proxy, troubleshoot upstreams, troubleshoot ports, validate, version, watch`);

const Interval = "10s";
const ADDRESS = "127.0.0.1:1";

/** A definition for each kind of check. They are only decoded, never run. */
export const CHECKS: Record<string, object> = {
  alias: { AliasService: "web" },
  Docker: { DockerContainerID: "web", Args: ["true"], Interval },
  gRPC: { GRPC: ADDRESS, Interval },
  H2PING: { H2PING: ADDRESS, Interval },
  HTTP: { HTTP: `http://${ADDRESS}`, Interval },
  "OS service": { OSService: "web", Interval },
  script: { Args: ["true"], Interval },
  TCP: { TCP: ADDRESS, Interval },
  TTL: { TTL: Interval },
  UDP: { UDP: ADDRESS, Interval },
};

/** The schema knows all of Consul's keys. These are the ones in it that the community edition does not have. */
export const OTHER_KEYS: string[] = list(`
  addresses.dns_tls, alerts.*,
  audit.*, backup.*, connect.ca_secrets, feature_gates.*, gateway_token, http_config.allowed_hosts,
  journal.*, kv_replication,
  limits.http_max_request_body_size, max_format_version, migration.*, min_format_version,
  non_voting_server, performance.election_timeout, performance.shutdown_delay,
  ports.dns_tls, ports.gateway, read_replica,
  remote_datacenters, snapshot_agent, syslog_address, telemetry.otlp_*, tls.internal_rpc.verify_gossip, tls.managed,
  tls.server_dns_names, trusted_network,
  ui_config.read_only, witness.*`);

/** How many keys remain. It is fixed, so that a new key of our own cannot be counted as one of Consul's. */
export const KEY_COUNT = 359;
