// The feature on a server. A client agent never loads this.
import type { Agent } from "../../agent/agent.ts";
import type { Part } from "../../agent/agent-part.ts";
import { ENROLL_PATH } from "../../rpc/seal/tls-policy.ts";
import { introductionIn } from "./enrolment-call.ts";
import { EnrolmentServer } from "./enrolment-server.ts";
import { serverParts } from "./parts.ts";
import { CaSecrets } from "./key-encryption-secrets.ts";
import { ServerCa } from "./server-ca.ts";

export { checkAuthorization } from "./enrolment-server.ts";

/** @throws OperationalError if the settings are invalid. */
export function attachAuthority(agent: Agent): Part {
  const { client, dispatcher, unsealed } = agent.network;
  const authority = new ServerCa(agent, new CaSecrets(agent, client, dispatcher));
  const enrolment = new EnrolmentServer(agent, authority);
  serverParts.set(agent, { authority, enrolment });
  unsealed.set(ENROLL_PATH, (bytes, from) => {
    const body = introductionIn(ENROLL_PATH, bytes);
    return body === null ? null : enrolment.answer(body, from);
  });
  return { start: () => authority.start(), stop: () => authority.stop() };
}
