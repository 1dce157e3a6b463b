// Which names policies, roles, auth methods and identities may have, with Consul's error texts.
import { OperationalError } from "../types/error.ts";

const PLAIN_ONLY = "invalid Name. Only alphanumeric characters, '-' and '_' are allowed";

/** Ends the error for a name that fails `isIdentityName`. */
export const IDENTITY_NAME_HINT = "Only lowercase alphanumeric characters, '-' and '_' are allowed";

/** True for a valid name of a service identity or a node identity. */
export const isIdentityName = (name: string): boolean => /^[a-z\d](?:[a-z\d_-]{0,254}[a-z\d])?$/.test(name);

/** True for a valid name of a role. */
export const isRoleName = (name: string): boolean => /^[\w-]{1,256}$/.test(name);

/** True for a name that a user may give to a policy. */
export const isPolicyName = (name: string): boolean => policyNameProblem(name) === null;

/** Checks a name that a user gives to a policy. @throws OperationalError `refused` */
export function validatePolicyName(name: string): void {
  const problem = policyNameProblem(name);
  if (problem !== null) throw invalid("Policy", name, `invalid Name. ${problem}`);
}

/** Checks the name of a role. @throws OperationalError `refused` */
export function validateRoleName(name: string): void {
  if (!isRoleName(name)) throw invalid("Role", name, PLAIN_ONLY);
}

/** Checks the name of an auth method. @throws OperationalError `refused` */
export function validateAuthMethodName(name: string): void {
  if (!/^[\w-]{1,128}$/.test(name)) throw invalid("Auth Method", name, PLAIN_ONLY);
}

function policyNameProblem(name: string): string | null {
  if (name.length > 128) return "Length must be greater than 0 and less than 128";
  if (/^(?:builtin)?\//.test(name)) return "Names cannot be prefixed with '/' or 'builtin/'";
  return /^[\w-]+(?:\/[\w-]*)?$/.test(name)
    ? null
    : "Only alphanumeric characters, a single '/', '-' and '_' are allowed";
}

function invalid(kind: string, name: string, problem: string): OperationalError {
  return new OperationalError("refused", `Invalid ${kind}: ${name === "" ? "no Name is set" : problem}`);
}
