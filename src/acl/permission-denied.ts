// Consul's texts for a missing permission. They name a token by its accessor, never by its secret.
import { OperationalError } from "../types/error.ts";
import { quote } from "../util/quote.ts";
import { ANONYMOUS_ACCESSOR_ID } from "./builtin.ts";
import { hasNames, type Rule } from "./policy.ts";
import type { Need } from "./rights.ts";

/** The accessor of a token that could not be resolved. */
export const UNRESOLVED_ACCESSOR = "unresolved";

/**
 * The 403 for a token that does not meet a need. Alternatives of the need are not mentioned.
 * @param otherCase the rule that refuses it, if that is for another spelling of the name
 */
export function permissionDenied(accessorId: string, need: Need, otherCase?: Rule): OperationalError {
  const why = otherCase ? `, because its rule for ${quote(otherCase.name)} applies: lookups ignore case` : "";
  const lacks = `lacks permission '${need.resource}:${need.access}'${subjectOf(need)}${why}`;
  const reason =
    accessorId === ANONYMOUS_ACCESSOR_ID
      ? `anonymous token ${lacks}. The anonymous token is used implicitly when a request does not specify a token.`
      : `token with AccessorID '${accessorId}' ${lacks}`;
  const missing = accessorId === ANONYMOUS_ACCESSOR_ID ? "token-missing" : "right-missing";
  const subcode = accessorId === UNRESOLVED_ACCESSOR ? "token-unresolved" : missing;
  return new OperationalError("permission-denied", `Permission denied: ${reason}`, { subcode });
}

/** The 403 for a token that is unknown, deleted or expired. */
export const aclNotFound = (): OperationalError =>
  new OperationalError("permission-denied", "ACL not found", { subcode: "token-unknown" });

/** The error for an unknown token before the first bootstrap. */
export const aclNotBootstrapped = (): OperationalError =>
  new OperationalError(
    "permission-denied",
    "ACL system must be bootstrapped before making any requests that require authorization: ACL not found",
    { subcode: "token-unknown" },
  );

function subjectOf({ resource, name, scope }: Need): string {
  if (!hasNames(resource)) return "";
  if (scope === "any") return ` on "any ${resource}"`;
  const isAll = scope === "prefix" && name === "" && (resource === "service" || resource === "node");
  return ` on ${quote(isAll ? `all ${resource}s` : name)}`;
}
