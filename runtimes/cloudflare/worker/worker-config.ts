// The settings in CONFIG that the Worker itself needs. The configuration code is loaded only if the text might set one.
import { datacentersOf, type Environment } from "../worker-variables.ts";

interface WorkerConfig {
  readonly hasAcls: boolean;
  /** The path of the web UI, or null if it is off. */
  readonly pageRoot: string | null;
}

const DEFAULTS: WorkerConfig = { hasAcls: false, pageRoot: "/ui/" };
let known = { text: "", config: DEFAULTS };

/** Returns the defaults if CONFIG is invalid, so that only a holder of the secret sees the object's error. */
export async function workerConfig(environment: Environment): Promise<WorkerConfig> {
  const { CONFIG: text = "" } = environment;
  if (text === known.text) return known.config;
  let config = DEFAULTS;
  if (/acl|\bui|\\/i.test(text)) {
    const { configOf } = await import("../datacenter/agent-settings.ts");
    try {
      const { acl, uiConfig } = configOf(environment, datacentersOf(environment)[0]);
      config = { hasAcls: acl.enabled, pageRoot: uiConfig.enabled ? uiConfig.contentPath : null };
    } catch {
      // The object reports the error.
    }
  }
  known = { text, config };
  return config;
}
