// Reads the secret PROCONSUL_INVITATION. Datacenters on machines issue it, to let this Worker join them as a secondary.
import {
  parseWorkerInvitation,
  TUNNEL_PATH,
  type WorkerInvitation,
} from "../../src/features/invited-worker/invitation.ts";
import { datacentersOf, type Environment } from "./worker-variables.ts";

/** The secret's content, or null. */
export const givenInvitation = ({ PROCONSUL_INVITATION = "" }: Environment): WorkerInvitation | null =>
  parseWorkerInvitation(String(PROCONSUL_INVITATION));

/** Why the Worker cannot take an invitation, or null. It then goes on alone, and tells the servers this. */
export function invitationFault(
  { datacenter }: WorkerInvitation,
  environment: Environment,
  hasAcls: boolean,
): string | null {
  const own = datacentersOf(environment).join();
  if (own !== datacenter) return `its DATACENTERS is "${own}", but the invitation is for "${datacenter}" alone`;
  return hasAcls ? null : 'its ACLs are off: add "acl { enabled = true }" to its CONFIG';
}

/** The invitation, if it is in force. */
export function invitationOf(environment: Environment, hasAcls: boolean): WorkerInvitation | null {
  const given = givenInvitation(environment);
  return given !== null && invitationFault(given, environment, hasAcls) === null ? given : null;
}

/**
 * The key that a server's call must present, or "" if none is accepted. It is valid only on the host that the
 * invitation names. If that address was mistyped, the servers have sent the key to somebody else, so it must open
 * nothing here.
 */
export function invitedKey(environment: Environment, hasAcls: boolean, { hostname, pathname }: URL): string {
  const invitation = pathname === TUNNEL_PATH ? givenInvitation(environment) : invitationOf(environment, hasAcls);
  return invitation !== null && URL.parse(invitation.address)?.hostname === hostname ? invitation.key : "";
}
