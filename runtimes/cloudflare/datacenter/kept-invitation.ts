// A Worker joins a primary datacenter through the secret PROCONSUL_INVITATION. If that later becomes unusable, the
// Worker would start as a second primary, with no link over which it could report this. So the object stores the last
// usable invitation, and falls back on it. Only removing the secret ends the membership.
import type { SqlStorage } from "../object-state.ts";
import { invitationOf } from "../own-invitation.ts";
import { unlessOverQuota } from "../quota/quota-error.ts";
import { readMeta, writeMeta } from "../storage/schema.ts";
import type { Environment } from "../worker-variables.ts";

const NAME = "invitation";

/** The variables with which the agent runs. */
export function withKeptInvitation(environment: Environment, sql: SqlStorage, datacenter: string): Environment {
  const { PROCONSUL_INVITATION: given } = environment;
  if (given === undefined) return environment;
  const kept = readMeta(sql, NAME);
  if (invitationOf(environment, true) !== null) {
    if (kept !== given) unlessOverQuota(() => writeMeta(sql, NAME, given));
    return environment;
  }
  console.log(
    '[WARN] PROCONSUL_INVITATION is damaged, or is not for this DATACENTERS: get one with "proconsul invite create -worker"',
  );
  return typeof kept === "string"
    ? { ...environment, PROCONSUL_INVITATION: kept, DATACENTERS: datacenter }
    : environment;
}
