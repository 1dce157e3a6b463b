// After a new secret is set, an object may run with the old one for minutes. The Worker has the new one at once. So it
// says of each token whether that is its secret, and the object refuses a request about which they disagree.
import { codeHeader } from "../../src/types/error.ts";
import { givenToken } from "./acl-mismatch.ts";
import type { Environment } from "./worker-variables.ts";

/** "true" or "false". The Worker sends it while ACLs are on. */
export const IS_SECRET_HEADER = "x-proconsul-is-secret";

/** It takes the same time, however much of the secret matches. */
export function isSecret(token: string, { PROCONSUL_TOKEN: secret = "" }: Environment): boolean {
  let differing = token.length ^ secret.length;
  for (let at = 0; at < token.length; at++) differing |= token.charCodeAt(at) ^ secret.charCodeAt(at % secret.length);
  return differing === 0 && secret !== "";
}

/** An object's refusal of such a request, or null. */
export function secretRefusal(request: Request, environment: Environment): Response | null {
  const said = request.headers.get(IS_SECRET_HEADER);
  if (said === null || said === String(isSecret(givenToken(request), environment))) return null;
  if (said === "false")
    return new Response("ACL not found", { status: 403, headers: codeHeader("permission-denied/token-unknown") });
  const why =
    'The object still runs with another PROCONSUL_TOKEN: run "wrangler deploy" for this environment, or wait a few minutes\n';
  return new Response(why, { status: 503, headers: { "Retry-After": "5" } });
}
