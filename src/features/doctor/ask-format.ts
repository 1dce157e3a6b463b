// Asks the leader who keeps the datacenter from the newest format version.
import { toRead } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import type { Agent } from "../../agent/agent.ts";
import type { FormatHoldUp } from "../../types/format-hold-up.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";

const ASK_MS = 3000;

/** The leader's answer. */
export const formatHoldUps: AgentAction<null, FormatHoldUp[]> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  isClosedAtGateway: true,
  name: "doctor.format",
  gateway: { route: null, values: null },
  needs: () => [toRead("operator")],
  run: ({ serverRole }) => serverRole.forming.groupFormat.holdUps,
};

/** Undefined if the leader does not say. */
export async function askFormat({ route, timers }: Agent, token: string): Promise<FormatHoldUp[] | undefined> {
  try {
    const asking = Promise.resolve(route.act(newRequest(formatHoldUps, null, askedBy(token))));
    return await timers.within(ASK_MS, asking, () => new OperationalError("timeout", "No answer from the leader"));
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return undefined;
  }
}
