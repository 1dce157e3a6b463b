// Refuses the requests that the store may not serve during a migration from Consul. The agent that was asked then
// passes them to Consul. See migration/DESIGN.md.
import { isFrozen, MIGRATING } from "../state/migration.ts";
import type { StateStore } from "../state/store.ts";
import { refused } from "./consensus/proposal-errors.ts";

/** Endpoints about the servers themselves, and two that use the copy because Consul's API has no equivalent. */
const OWN_ENDPOINTS = /^(?:operator|federation|ca)\.|^(?:intention\.authorize|catalog\.service-by-address)$/;

/** @throws OperationalError `migrating` if the store may not serve the endpoint now. */
export function checkFence({ migration }: StateStore, endpoint: { readonly name: string }, isWrite: boolean): void {
  if (migration === null) return;
  const isClosed = isWrite ? isFrozen(migration) : migration.Phase === "front" || migration.Phase === "switching";
  if (isClosed && !OWN_ENDPOINTS.test(endpoint.name)) throw refused(MIGRATING);
}
