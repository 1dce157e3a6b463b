// Estimates the memory of the agent's own services and checks, for the limit in server/memory-guard.ts.
import type { CheckSpec } from "../../check/spec.ts";
import { heapBytes } from "../../util/memory-budget.ts";
import type { LocalChange, LocalState } from "./local-state.ts";
import type { LocalCheckRegistration, LocalServiceRegistration } from "./registration.ts";

/** What the maps, the scheduler and persistence keep for each record. */
const SERVICE_BYTES = 100;
const CHECK_BYTES = 200;
/** A check's row in the catalog, without its texts and tags. */
const CHECK_ROW_BYTES = 800;
/**
 * A registration that grows by no more than this counts as adding nothing. It is taken for the same one with another
 * address.
 */
const NOISE_BYTES = 256;

/** The memory of an agent's services and checks, and how many there are. `ttls` counts the TTL checks. */
export interface LocalSize {
  readonly bytes: number;
  readonly services: number;
  readonly checks: number;
  readonly ttls: number;
}

/** The memory of a service. */
export const serviceBytes = (service: object): number => SERVICE_BYTES + heapBytes(service);

/** The memory of a check without its output. */
export const checkBytes = (name: string, notes: string, spec: CheckSpec | null): number =>
  CHECK_BYTES + heapBytes(name) + heapBytes(notes) + heapBytes(spec);

/** Counts the records of a local state. */
export function countsOf({ services, checks }: LocalState): Omit<LocalSize, "bytes"> {
  let ttls = 0;
  for (const { spec } of checks.values()) if (spec?.kind === "ttl") ttls += 1;
  return { services: services.size, checks: checks.size, ttls };
}

/** What these registrations add to the agent and to the catalog together. */
export function addedBytes(
  local: LocalState,
  services: readonly LocalServiceRegistration[],
  checks: readonly LocalCheckRegistration[],
): number {
  const inCatalog = (name: string, notes: string, tags: unknown): number =>
    CHECK_ROW_BYTES + heapBytes(name) + heapBytes(notes) + heapBytes(tags);
  const ofCheck = ({ id, name, notes, spec }: LocalCheckRegistration, tags: unknown): number => {
    const old = local.checks.get(id);
    const bytes = checkBytes(name, notes, spec) + inCatalog(name, notes, tags);
    if (old === undefined) return bytes;
    const { Name, Notes, ServiceTags } = old.check;
    return bytes - checkBytes(Name, Notes, old.declared) - inCatalog(Name, Notes, ServiceTags);
  };
  let bytes = 0;
  for (const { service, checks: own } of services) {
    const old = local.services.get(service.ID || service.Service)?.service;
    bytes += 2 * (serviceBytes(service) - (old === undefined ? 0 : serviceBytes(old)));
    for (const check of own) bytes += ofCheck(check, service.Tags);
  }
  for (const check of checks) bytes += ofCheck(check, local.services.get(check.serviceId)?.service.Tags ?? []);
  return bytes > NOISE_BYTES ? bytes : 0;
}

/** Keeps the sum for a loaded state. */
export class LocalBytes {
  total = 0;
  readonly #services = new Map<string, number>();
  readonly #checks = new Map<string, number>();

  constructor({ services, checks }: LocalState) {
    for (const [id, record] of services) this.note({ type: "service-set", id, record, persist: false });
    for (const [id, record] of checks) this.note({ type: "check-set", id, record, persist: false });
  }

  note(change: LocalChange): void {
    if (change.type === "service-set") this.#set(this.#services, change.id, serviceBytes(change.record.service));
    else if (change.type === "service-removed") this.#set(this.#services, change.id, 0);
    else if (change.type === "check-removed") this.#set(this.#checks, change.id, 0);
    else {
      const { check, declared } = change.record;
      this.#set(this.#checks, change.id, checkBytes(check.Name, check.Notes, declared) + heapBytes(check.Output));
    }
  }

  #set(sizes: Map<string, number>, id: string, bytes: number): void {
    this.total += bytes - (sizes.get(id) ?? 0);
    if (bytes === 0) sizes.delete(id);
    else sizes.set(id, bytes);
  }
}
