// The token that registered an instance may have been deleted since, and then the servers refuse the instance's health
// updates. This file finds other tokens to try, such as those of its TTL heartbeats, and says whether a check has
// really failed. Pure.
import type { LocalCheck, LocalService } from "./local-records.ts";
import type { RemovalToken } from "./pending-removals.ts";
import { sidecarId } from "./registration.ts";

interface Instances {
  readonly services: ReadonlyMap<string, LocalService>;
  checksOf(serviceId: string): LocalCheck[];
}

/** The tokens of an instance: its own, and then those of its last heartbeats. A sidecar also has its app's. */
export function tokensOfInstance(local: Instances, serviceId: string): RemovalToken[] {
  const record = local.services.get(serviceId);
  if (record === undefined) return [];
  const ids = record.isSidecar ? [serviceId, serviceId.slice(0, -sidecarId("").length)] : [serviceId];
  const checks = ids.flatMap((id) => (id === "" ? [] : local.checksOf(id)));
  return [{ token: record.token, source: record.source }, ...checks.flatMap(heartbeatToken)];
}

/** The tokens that may sync a service or a check if its own is refused. */
export function spareHolders(local: Instances, record: LocalService | LocalCheck): RemovalToken[] {
  if ("service" in record) return tokensOfInstance(local, record.service.ID);
  return record.check.ServiceID === "" ? heartbeatToken(record) : tokensOfInstance(local, record.check.ServiceID);
}

const heartbeatToken = ({ heartbeat }: LocalCheck): RemovalToken[] =>
  heartbeat === undefined ? [] : [{ token: heartbeat.token, source: "remote" }];

/** The checks that a heartbeat's token may sync. */
export function checksBeside(local: Instances, record: LocalCheck): LocalCheck[] {
  const { ServiceID: id } = record.check;
  if (id === "") return [record];
  const hasSidecar = local.services.get(sidecarId(id))?.isSidecar === true;
  return [...local.checksOf(id), ...(hasSidecar ? local.checksOf(sidecarId(id)) : [])];
}

/**
 * True if a check has really failed. One that starts as critical and has had no result yet has not, and neither has an
 * alias that is critical only because of it.
 */
export function hasFailed(local: Instances, { check, spec, hasResult }: LocalCheck): boolean {
  if (check.Status !== "critical" || hasResult !== true) return false;
  if (spec?.kind !== "alias" || spec.node !== "") return true;
  const targets = [...local.checksOf(spec.serviceId), ...local.checksOf("")];
  const causes = targets.filter((each) => each.check !== check && each.check.Status === "critical");
  return causes.length === 0 || causes.some((each) => each.hasResult === true && each.spec?.kind !== "alias");
}
