// Health: https://developer.hashicorp.com/consul/api-docs/health.
import { checkFields, checkServiceNodeFields } from "../filter/record-fields.ts";
import type { InstanceHealth, StoreRead } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import { CHECKS_TOPIC, checkStateTopic } from "../state/tables/checks.ts";
import { nodeRecordTopic, NODES_TOPIC } from "../state/tables/nodes.ts";
import type { HealthCheck, Node } from "../types/records.ts";
import {
  connectNeeds,
  filteredInSteps,
  type Merge,
  type ServiceArgs,
  serviceKey,
  unmerged,
  visibleOfService,
} from "./catalog.ts";
import { anyToken, keyOf, type QueryEndpoint } from "./endpoint.ts";
import { isNarrowed, narrowed, type Narrowing, narrowingKey, shownAndNarrowed } from "./filter-and-sort.ts";
import { nodeServiceShape } from "./api-format.ts";
import { seesCheck, visibleAmong } from "./acl-filter.ts";
import type { GatewayRoute } from "./gateway-checks.ts";

export interface HealthServiceArgs extends ServiceArgs {
  /** Return only instances whose checks all pass. */
  passing: boolean;
}

/** Builds `healthService`. */
export function healthServiceWith(merge: Merge): QueryEndpoint<HealthServiceArgs, readonly InstanceHealth[]> {
  function run(state: StateStore, args: HealthServiceArgs): StoreRead<readonly InstanceHealth[]> {
    const stored = state.healthService(args.service, { tags: args.tags, connect: args.connect });
    const read = args.isMerged ? merge(state, stored) : stored;
    const rows = args.passing ? read.value.filter(isPassing) : read.value;
    return { ...read, value: narrowed(state, rows, args, checkServiceNodeFields, (row) => row.Node, healthShape) };
  }
  return {
    kind: "query",
    name: "health.service",
    gateway: {
      route: ({ connect }) => (connect ? "/v1/health/connect/*" : "/v1/health/service/*"),
      subject: "service",
    },
    needs: connectNeeds,
    visible: visibleOfService,
    run,
    wide: filteredInSteps(run, checkServiceNodeFields, (row) => healthShape(row)),
    key: (args) => serviceKey("health.service", args, args.passing),
    recordOf: (row: InstanceHealth) => row.Service,
  };
}

/** The instances of a service with their checks. */
export const healthService: QueryEndpoint<HealthServiceArgs, readonly InstanceHealth[]> = healthServiceWith(unmerged);

/** True if all checks of the instance pass. */
export const isPassing = ({ Checks }: InstanceHealth): boolean => Checks.every(({ Status }) => Status === "passing");

/** A row as the API shows it. */
export const healthShape = ({ Node: node, Service, Checks }: InstanceHealth): Record<string, unknown> => ({
  Node: node,
  Service: nodeServiceShape(Service),
  Checks,
});

export interface ChecksArgs extends Narrowing {
  /** A node, a service or a state, depending on the endpoint. */
  of: string;
}

function narrowedChecks(
  state: StateStore,
  read: StoreRead<readonly HealthCheck[]>,
  args: ChecksArgs,
): StoreRead<readonly HealthCheck[]> {
  const nodes = new Map<string, Node | null>();
  const nodeOf = (check: HealthCheck): Node | null => {
    let node = nodes.get(check.Node);
    if (node === undefined) nodes.set(check.Node, (node = state.node(check.Node).value));
    return node;
  };
  const value = narrowed(state, read.value, args, checkFields, nodeOf);
  if (args.nodeMeta.length === 0) return { ...read, value };
  // With a node-meta filter, the answer also depends on the nodes of the checks.
  return state.alsoOn({ ...read, value }, [...nodes.keys()].map(nodeRecordTopic));
}

function checksEndpoint(
  name: string,
  gateway: GatewayRoute,
  read: (state: StateStore, of: string) => StoreRead<readonly HealthCheck[]>,
): QueryEndpoint<ChecksArgs, readonly HealthCheck[]> {
  return {
    kind: "query",
    name,
    gateway,
    needs: anyToken,
    visible: (checks, rights, args, state) =>
      visibleAmong(checks, isNarrowed(args) ? read(state, args.of).value : null, (check) => seesCheck(rights, check)),
    run: (state, args) => narrowedChecks(state, read(state, args.of), args),
    key(args) {
      const narrowing = narrowingKey(args);
      return narrowing === null ? null : keyOf(name, args.of, narrowing);
    },
  };
}

/** The checks of a node and of its services. */
export const healthNode: QueryEndpoint<ChecksArgs, readonly HealthCheck[]> = checksEndpoint(
  "health.node",
  { route: "/v1/health/node/*", subject: "of" },
  (state, of) => state.nodeChecks(of),
);

/** The checks of a service's instances. */
export const healthChecks: QueryEndpoint<ChecksArgs, readonly HealthCheck[]> = checksEndpoint(
  "health.checks",
  { route: "/v1/health/checks/*", subject: "of" },
  (state, of) => state.serviceChecks(of),
);

/** The checks in a state, or all of them for `any`. */
export const healthState: QueryEndpoint<ChecksArgs, readonly HealthCheck[]> = {
  ...checksEndpoint("health.state", { route: "/v1/health/state/*", subject: "of" }, (state, of) =>
    state.checksInState(of),
  ),
  wide: {
    rows: (state, { of }, max) => state.countChecksInState(of, max),
    read(state, args, rights) {
      const topic = args.of === "any" ? CHECKS_TOPIC : checkStateTopic(args.of);
      const read = state.catalogSnapshot(topic, ...(args.nodeMeta.length === 0 ? [] : [NODES_TOPIC]));
      const value = shownAndNarrowed(state, state.checksSnapshot(args.of), args, {
        fields: checkFields,
        isVisible: (check) => seesCheck(rights, check),
        nodeOf: (check) => read.value.node(check.Node),
      });
      return { ...read, value };
    },
  },
};
