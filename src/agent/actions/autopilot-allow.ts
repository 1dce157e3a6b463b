// Kept for agents of 0.8.0. They make this call before they write autopilot's Enterprise settings, and fail if the
// leader lacks it. It only checks the permission.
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
