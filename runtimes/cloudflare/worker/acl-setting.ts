// Tells the Worker whether CONFIG enables ACLs. The configuration code is loaded only if the text might enable them.
import { datacentersOf, type Environment } from "../settings.ts";

let known = { text: "", isEnabled: false };

/** False if CONFIG is invalid, so that only a holder of the secret sees the object's error. */
export async function aclsEnabled(environment: Environment): Promise<boolean> {
  const { CONFIG: text = "" } = environment;
  if (text === known.text) return known.isEnabled;
  let isEnabled = false;
  if (/acl|\\/i.test(text)) {
    const { configOf } = await import("../datacenter/agent-settings.ts");
    try {
      isEnabled = configOf(environment, datacentersOf(environment)[0]).acl.enabled;
    } catch {
      // The object reports the error.
    }
  }
  known = { text, isEnabled };
  return isEnabled;
}
