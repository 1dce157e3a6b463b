// Logins with a JWT or a Kubernetes service account: auth methods, binding rules and their verifiers.
// See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { provideAuthenticator } from "./load-authenticator.ts";

/** The feature. */
export const login: Feature = {
  attach(agent) {
    if (agent.config.server) provideAuthenticator(agent.server.acl, agent);
    return null;
  },
};
