// The feature on a server. A client agent never loads this.
import type { Agent } from "../../agent/agent.ts";
import { introductionIn } from "../../agent/ca/enrolment-call.ts";
import { EnrolmentServer } from "../../agent/ca/enrolment-server.ts";
import { CaSecrets } from "../../agent/ca/secrets.ts";
import { ServerCa } from "../../agent/ca/server-ca.ts";
import type { Part } from "../../agent/part.ts";
import { ENROLL_PATH } from "../../rpc/tls-policy.ts";
import { serverParts } from "./parts.ts";

/** @throws OperationalError if the settings are invalid. */
export function attachAuthority(agent: Agent): Part {
  const { client, door, unsealed } = agent.network;
  const authority = new ServerCa(agent, new CaSecrets(agent, client, door));
  const enrolment = new EnrolmentServer(agent, authority);
  serverParts.set(agent, { authority, enrolment });
  unsealed.set(ENROLL_PATH, (bytes, from) => {
    const body = introductionIn(ENROLL_PATH, bytes);
    return body === null ? null : enrolment.answer(body, from);
  });
  return { start: () => authority.start(), stop: () => authority.stop() };
}
