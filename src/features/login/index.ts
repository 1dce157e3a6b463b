// Logins with a JWT or a Kubernetes service account: auth methods, binding rules and their verifiers.
// See DESIGN.md.
import { endpointsIn } from "../../endpoint/registry.ts";
import type { Feature } from "../../http/feature.ts";
import { provideAuthenticator } from "./authenticators.ts";
import * as endpoints from "./endpoints.ts";
import { loginRoutes } from "./routes.ts";

/** The feature. */
export const login: Feature = {
  routes: loginRoutes,
  endpoints: endpointsIn(endpoints),
  attach(agent) {
    if (agent.config.server) provideAuthenticator(agent.server.acl, agent);
    return null;
  },
};
