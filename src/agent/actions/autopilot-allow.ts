// A leader of 0.7.0 below format version 3 drops autopilot's Enterprise settings, unless this call comes first.
// Its agents send it too.
import { toWrite } from "../../acl/rights.ts";
import type { Uint64 } from "../../types/records.ts";
import type { AgentAction } from "./action.ts";

/** Its argument is the write's `cas`. */
export const autopilotAllow: AgentAction<Uint64 | null, void> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "operator.autopilot-allow",
  gateway: { route: "/v1/operator/autopilot/configuration", values: null },
  needs: () => [toWrite("operator")],
  run: () => {},
};
