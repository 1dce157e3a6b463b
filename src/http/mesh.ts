// /v1/connect, /v1/agent/connect, /v1/discovery-chain, /v1/peering and related routes. This build has no service mesh
// or peering. Mesh routes reply as Consul does when `connect.enabled` is false, and peering routes return 501.
import { OperationalError } from "../types/error.ts";
import type { Reply } from "./reply.ts";
import type { Method, RouteRow } from "./route-table.ts";

interface Absent {
  path: string;
  methods: readonly Method[];
  tail?: string;
}

const MESH: readonly Absent[] = [
  { path: "/v1/agent/connect/authorize", methods: ["POST"] },
  { path: "/v1/connect/intentions", methods: ["GET", "POST"] },
  { path: "/v1/connect/intentions/match", methods: ["GET"] },
  { path: "/v1/connect/intentions/check", methods: ["GET"] },
  { path: "/v1/connect/intentions/exact", methods: ["GET", "PUT", "DELETE"] },
  { path: "/v1/connect/intentions/*", methods: ["GET", "PUT", "DELETE"], tail: "intention" },
  { path: "/v1/discovery-chain/*", methods: ["GET", "POST"], tail: "service" },
  { path: "/v1/internal/service-virtual-ip", methods: ["PUT"] },
];

const PEERING: readonly Absent[] = [
  { path: "/v1/peering/token", methods: ["POST"] },
  { path: "/v1/peering/establish", methods: ["POST"] },
  { path: "/v1/peering/*", methods: ["GET", "DELETE"], tail: "peering" },
  { path: "/v1/peerings", methods: ["GET"] },
  { path: "/v1/exported-services", methods: ["GET"] },
  { path: "/v1/imported-services", methods: ["GET"] },
];

const rows = (absent: readonly Absent[], summary: string, handle: () => Reply): RouteRow[] =>
  absent.flatMap(({ path, methods, tail }) =>
    methods.map((method) => ({
      method,
      path,
      ...(tail === undefined ? {} : { tail }),
      params: [],
      summary,
      handle,
    })),
  );

export const meshRoutes: readonly RouteRow[] = [
  ...rows(MESH, "Service mesh (not supported)", () => {
    throw new OperationalError("refused", "Connect must be enabled in order to use this endpoint");
  }),
  ...rows(PEERING, "Cluster peering (not supported)", () => {
    throw new OperationalError("unsupported", "Peering between clusters is not supported in this build", {
      status: 501,
    });
  }),
];
