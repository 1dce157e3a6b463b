// The routes of cluster peering, which this build lacks.
import { toRead, toWrite } from "../acl/rights.ts";
import { authorize } from "../agent/actions/action.ts";
import { OperationalError } from "../types/error.ts";
import type { Method, RouteRow } from "./route-table.ts";

interface Absent {
  path: string;
  methods: readonly Method[];
  tail?: string;
}

const PEERING: readonly Absent[] = [
  { path: "/v1/peering/token", methods: ["POST"] },
  { path: "/v1/peering/establish", methods: ["POST"] },
  { path: "/v1/peering/*", methods: ["GET", "DELETE"], tail: "peering" },
  { path: "/v1/peerings", methods: ["GET"] },
  { path: "/v1/imported-services", methods: ["GET"] },
];

const rows = (absent: readonly Absent[], summary: string, handle: RouteRow["handle"]): RouteRow[] =>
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

export const meshRoutes: readonly RouteRow[] = rows(PEERING, "Cluster peering (not supported)", async (c) => {
  await c.act(authorize, [c.request.method === "GET" ? toRead("peering") : toWrite("peering")]);
  throw new OperationalError("unsupported", "Peering between clusters is not supported in this build", {
    status: 501,
  });
});
