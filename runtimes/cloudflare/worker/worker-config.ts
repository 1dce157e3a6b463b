// The settings in CONFIG that the Worker itself needs. The configuration code is loaded only if the text might set one.
import { datacentersOf, type Environment } from "../worker-variables.ts";

interface WorkerConfig {
  readonly hasAcls: boolean;
  /** True if ACLs take the secret's place, and yet let a caller without a token in. */
  readonly isOpen: boolean;
  /** The path of the web UI, or null if it is off. */
  readonly pageRoot: string | null;
}

const DEFAULTS: WorkerConfig = { hasAcls: false, isOpen: false, pageRoot: "/ui/" };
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
      const isOpen = acl.enabled && (acl.defaultPolicy === "allow" || acl.downPolicy === "allow");
      config = { hasAcls: acl.enabled, isOpen, pageRoot: uiConfig.enabled ? uiConfig.contentPath : null };
    } catch {
      // The object reports the error.
    }
  }
  known = { text, config };
  return config;
}
