// Shutting a compromised node out, and replacing the agent CA: `lock-out` and `authority`. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { lazy } from "../../util/lazy.ts";

const loadServer = lazy(() => import("./attach-server.ts"));

/** The feature. Only a server from `init` has the keys that it needs. */
export const lockOut: Feature = {
  async attach(agent) {
    const { server, tls } = agent.config;
    if (server && tls.isManaged) (await loadServer()).attachServer(agent);
    return null;
  },
};
