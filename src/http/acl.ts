// /v1/acl: https://developer.hashicorp.com/consul/api-docs/acl. This build has no ACLs, so every route replies as
// Consul does when they are disabled.
import { OperationalError } from "../types/error.ts";
import type { Context } from "./context.ts";
import type { Reply } from "./reply.ts";
import type { Method, RouteRow } from "./route-table.ts";

/** Each row has a path under /v1, its methods and, if the path ends in `/*`, the name of its argument. */
const ROUTES: readonly (readonly [string, readonly Method[], string?])[] = [
  ["acl/bootstrap", ["PUT"]],
  ["acl/login", ["POST"]],
  ["acl/logout", ["POST"]],
  ["acl/replication", ["GET"]],
  ["acl/policies", ["GET"]],
  ["acl/policy", ["PUT"]],
  ["acl/policy/name/*", ["GET"], "policy"],
  ["acl/policy/*", ["GET", "PUT", "DELETE"], "policy"],
  ["acl/roles", ["GET"]],
  ["acl/role", ["PUT"]],
  ["acl/role/name/*", ["GET"], "role"],
  ["acl/role/*", ["GET", "PUT", "DELETE"], "role"],
  ["acl/binding-rules", ["GET"]],
  ["acl/binding-rule", ["PUT"]],
  ["acl/binding-rule/*", ["GET", "PUT", "DELETE"], "rule"],
  ["acl/auth-methods", ["GET"]],
  ["acl/auth-method", ["PUT"]],
  ["acl/auth-method/*", ["GET", "PUT", "DELETE"], "method"],
  ["acl/tokens", ["GET"]],
  ["acl/token", ["PUT"]],
  ["acl/token/self", ["GET"]],
  ["acl/token/*", ["GET", "PUT", "DELETE"], "token"],
  ["acl/templated-policies", ["GET"]],
  ["acl/templated-policy/name/*", ["GET"], "policy"],
  ["acl/templated-policy/preview/*", ["POST"], "policy"],
];

export const aclRoutes: readonly RouteRow[] = ROUTES.flatMap(([path, methods, tail]) =>
  methods.map((method) => ({
    method,
    path: `/v1/${path}`,
    ...(tail === undefined ? {} : { tail }),
    params: [],
    summary: "Access control lists (not supported)",
    handle: disabled,
  })),
);

function disabled(c: Context): Reply {
  if (!c.agent.config.acl.enabled) throw new OperationalError("unsupported", "ACL support disabled", { status: 401 });
  throw new OperationalError("unsupported", "This build does not have ACLs; acl.enabled must be false", {
    status: 501,
  });
}
