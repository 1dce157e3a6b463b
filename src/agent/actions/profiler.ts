// Gives access to the agent's profiler.
import { toRead } from "../../acl/rights.ts";
import type { Platform } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { type AgentAction, LOCAL_READ } from "./action.ts";

/** The agent's profiler. As in Consul, `enable_debug` is needed only while ACLs are off. */
export const agentProfiler: AgentAction<null, Pick<Platform, "profile">> = {
  ...LOCAL_READ,
  name: "agent.profiler",
  needs: () => [toRead("operator")],
  run({ config, reloaded, platform }) {
    if (reloaded.enableDebug || config.acl.enabled) return platform;
    throw new OperationalError("not-found", "Profiles are off: set enable_debug and reload the agent");
  },
};
