// An alias check takes the worst status among the checks of another service and its node.
// https://developer.hashicorp.com/consul/docs/register/health-check/vm (alias)
import type { CheckStatus, HealthCheck } from "../types/records.ts";

/** The target of an alias check. An empty `node` is the local node. An empty `serviceId` targets the node itself. */
export interface AliasTarget {
  node: string;
  serviceId: string;
}

/** The fields that an alias check reads from other checks. */
export type AliasedCheck = Pick<HealthCheck, "CheckID" | "Name" | "Status" | "Output" | "ServiceID">;

/** A check's status and output. */
export interface CheckOutcome {
  status: CheckStatus;
  output: string;
}

/** True if the check belongs to the target service or its node. */
export function concernsAlias(target: AliasTarget, check: { ServiceID: string }): boolean {
  return check.ServiceID === "" || check.ServiceID === target.serviceId;
}

/**
 * Computes an alias check's status from the `checks` on the target's node. Skips the alias itself, because a node alias
 * would otherwise keep itself critical forever.
 * @param serviceExists used only if the service has no checks of its own.
 */
export function aliasOutcome(
  aliasId: string,
  target: AliasTarget,
  checks: Iterable<AliasedCheck>,
  serviceExists: boolean,
): CheckOutcome {
  let worst: AliasedCheck | null = null;
  let seen = false;
  let ofService = target.serviceId === "";
  for (const check of checks) {
    if (check.CheckID === aliasId || !concernsAlias(target, check)) continue;
    seen = true;
    if (check.ServiceID !== "") ofService = true;
    if (worst === null ? check.Status !== "passing" : worst.Status === "warning" && check.Status === "critical") {
      worst = check;
    }
  }
  if (!ofService && !serviceExists) {
    const output = `Service ${target.serviceId} could not be found on node ${target.node}`;
    return { status: "critical", output };
  }
  if (worst !== null) {
    return { status: worst.Status, output: `Aliased check ${JSON.stringify(worst.Name)} failing: ${worst.Output}` };
  }
  return { status: "passing", output: seen ? "All checks passing." : "No checks found." };
}
