// Bringing a datacenter back after the loss of every server: `recovery-file` and `init -rebuild`. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { lazy } from "../../util/lazy.ts";

const loadServer = lazy(() => import("./attach-server.ts"));

/** The feature. Only a server from `init` has the keys that it needs. */
export const rebuild: Feature = {
  async attach(agent) {
    const { server, tls } = agent.config;
    if (server && tls.isManaged) await (await loadServer()).attachServer(agent);
    return null;
  },
};
