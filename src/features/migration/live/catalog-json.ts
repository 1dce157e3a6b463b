// Converts catalog rows to and from the JSON of Consul's HTTP API, whose fields differ between versions.
import type { CatalogRegister } from "../../../state/commands/catalog.ts";
import type { InstanceHealth } from "../../../state/reads/results.ts";
import { defaultPort } from "../../../types/default-port.ts";
import type { HealthCheck, NodeService, Unindexed } from "../../../types/records.ts";
import type { ConsulCall, ConsulReply } from "../agent-migration.ts";
import { putCall } from "./consul-api.ts";

/** Adds the fields that Consul omits. */
export const serviceFrom = (Node: string, given: Partial<NodeService>): NodeService =>
  ({
    Kind: "",
    TaggedAddresses: null,
    Ports: null,
    SocketPath: "",
    Proxy: {},
    Connect: {},
    Locality: null,
    PeerName: "",
    ...given,
    Node,
    Port: defaultPort({ Port: 0, Ports: null, ...given }),
    Tags: given.Tags ?? [],
    Weights: given.Weights ?? { Passing: 1, Warning: 1 },
  }) as NodeService;

/** Adds the fields that Consul omits. */
export const checkFrom = (given: HealthCheck): HealthCheck => ({ ...given, ServiceTags: given.ServiceTags ?? [] });

/** Converts the rows of `/v1/health/service`. */
export const instancesFrom = (rows: readonly InstanceHealth[] | null): InstanceHealth[] =>
  (rows ?? []).map(({ Node, Service, Checks }) => ({
    Node,
    Service: serviceFrom(Node.Node, Service),
    Checks: (Checks ?? []).map(checkFrom),
  }));

const USER_MAPS: ReadonlySet<string> = new Set(["Meta", "Config", "Header", "TaggedAddresses"]);
const NEVER_SENT: ReadonlySet<string> = new Set(["Node", "CreateIndex", "ModifyIndex"]);

/** Drops empty fields, because an older Consul refuses the fields that it does not know. */
function lean(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(lean);
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).map(([name, field]) => [name, USER_MAPS.has(name) ? field : lean(field)]);
  const isSet = (field: unknown): boolean =>
    typeof field === "object" ? Object.keys(field ?? {}).length > 0 : !!field;
  return Object.fromEntries(fields.filter(([name, field]) => !NEVER_SENT.has(name) && isSet(field)));
}

const forOldConsul = (check: Unindexed<HealthCheck>): object => ({
  ...check,
  Interval: "",
  Timeout: "",
  ExposedPort: 0,
});

type Registration = Omit<CatalogRegister, "type">;

/** Sends a registration. If Consul refuses its form, sends it again without the fields that an older Consul lacks. */
export async function register<R extends ConsulReply | null>(
  registration: Registration,
  send: (call: ConsulCall) => Promise<R>,
): Promise<R> {
  const reply = await send(registerCall(registration, false));
  return reply?.status === 400 ? send(registerCall(registration, true)) : reply;
}

function registerCall({ node, service, checks, skipNodeUpdate }: Registration, isOld: boolean): ConsulCall {
  // Consul refuses a port beside named ones.
  const ports = service?.Ports?.length ? (isOld ? { Ports: null } : { Port: 0 }) : null;
  return putCall("/v1/catalog/register", {
    ID: node.ID,
    Node: node.Node,
    Address: node.Address,
    TaggedAddresses: node.TaggedAddresses,
    NodeMeta: node.Meta,
    Service: lean(service && { ...service, ...ports }),
    Checks: lean(isOld ? checks.map(forOldConsul) : checks),
    SkipNodeUpdate: skipNodeUpdate,
  });
}
