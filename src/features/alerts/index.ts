// Tells receivers when a service, a node or the datacenter is in trouble, and when that is over. See DESIGN.md.
import type { Agent } from "../../agent/agent.ts";
import { type AlertsConfig, withSecrets } from "../../config/alerts.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import type { Feature, FeaturePart } from "../../http/feature.ts";
import { lazy } from "../../util/lazy.ts";
import { receiversInUse } from "../doctor/receivers-in-use.ts";
import type { Alerting } from "./server/alerting.ts";

const loadServer = lazy(() => import("./server/alerting.ts"));
const loadClient = lazy(() => Promise.all([import("./client-certificate.ts"), import("./client-trouble.ts")]));

/** Each agent's `Alerting`. Only a server that has had receivers or a heartbeat URL has one. */
export const alertings: WeakMap<object, Promise<Alerting>> = new WeakMap();

/** The feature. */
export const alerts: Feature = {
  attach(agent) {
    if (agent.config.server) return attachServer(agent);
    return agent.platform.tls === undefined && !agent.config.acl.enabled ? null : attachClient(agent);
  },
};

async function attachClient(agent: Agent): Promise<FeaturePart> {
  const [{ announceExpiry }, { announceTrouble }] = await loadClient();
  const parts = [announceExpiry(agent), announceTrouble(agent)];
  return {
    start: () => parts.forEach((part) => void part.start?.()),
    stop: () => parts.forEach((part) => void part.stop?.()),
  };
}

async function attachServer(agent: Agent): Promise<FeaturePart> {
  const settingsOf = ({ alerts: block }: AgentConfig): AlertsConfig | null =>
    block && withSecrets(block, agent.platform.readSecretFile);
  const use = async (settings: AlertsConfig | null): Promise<void> => {
    receiversInUse.set(agent, settings?.receivers ?? []);
    if (settings !== null && !alertings.has(agent))
      alertings.set(
        agent,
        loadServer().then(({ Alerting }) => new Alerting(agent)),
      );
    const alerting = await alertings.get(agent);
    if (!isStopped) alerting?.use(settings);
  };
  let isStopped = false;
  await use(settingsOf(agent.config));
  return {
    prepareReload(config) {
      const settings = settingsOf(config);
      return () => void use(settings).catch((error: unknown) => agent.log.error("alerts failed to start", { error }));
    },
    stop: () => void (isStopped = true),
  };
}
