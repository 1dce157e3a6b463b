// Rolls back a registration that could not be persisted. Consul returns an error in this case; we also restore the
// previous services and checks.
import type { LocalCheck, LocalService, LocalState } from "./local-state.ts";

/** The services and checks that a registration will change. */
export interface RegistrationScope {
  serviceIds: readonly string[];
  checkIds: readonly string[];
}

/** Applies `change` and returns a function that undoes it, skipping records that were replaced since. */
export function undoable(local: LocalState, subject: RegistrationScope, change: () => void): () => void {
  const checkIds = new Set(subject.checkIds);
  for (const id of subject.serviceIds) for (const { check } of local.checksOf(id)) checkIds.add(check.CheckID);
  const services = new Map(subject.serviceIds.map((id) => [id, local.services.get(id)]));
  const checks = new Map([...checkIds].map((id) => [id, local.checks.get(id)]));
  change();
  const newServices = new Map(subject.serviceIds.map((id) => [id, local.services.get(id)]));
  const newChecks = new Map([...checkIds].map((id) => [id, local.checks.get(id)]));
  return () => {
    // Restore services first, since a check needs its service.
    for (const [id, before] of services)
      if (local.services.get(id) === newServices.get(id)) putServiceBack(local, id, before);
    for (const [id, before] of checks) if (local.checks.get(id) === newChecks.get(id)) putCheckBack(local, id, before);
  };
}

function putServiceBack(local: LocalState, id: string, before: LocalService | undefined): void {
  if (before === undefined) {
    if (local.services.has(id)) local.removeService(id);
    return;
  }
  const { service, token, source, isSidecar } = before;
  local.addService({ service, checks: [], token, source, isSidecar, replaceExistingChecks: false });
}

function putCheckBack(local: LocalState, id: string, before: LocalCheck | undefined): void {
  if (before === undefined) {
    if (local.checks.has(id)) local.removeCheck(id);
    return;
  }
  const { check, declared, token, source } = before;
  const {
    Name: name,
    Notes: notes,
    ServiceID: serviceId,
    Status: status,
    Interval: interval,
    Timeout: timeout,
  } = check;
  // Registrations do not replace maintenance checks.
  if (declared === null) return;
  // The service may have been removed since, along with its checks.
  if (serviceId !== "" && !local.services.has(serviceId)) return;
  local.addCheck({ id, name, notes, serviceId, status, interval, timeout, spec: declared }, token, source);
}
