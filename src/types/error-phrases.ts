// Tells what an error means: by its code, or else by its text. Consul sends no code, so its phrases are listed here.
// The client does not import this file, to keep its bundle small.
import type { Coded, ErrorCode, ErrorSubcode } from "./error.ts";

/** These have no code. Either only Consul says them, or they stand in a body of Consul's form. */
type Uncoded = "index-stale" | "ttl-unknown" | "mesh-resource-unknown" | "about-token" | "not-registered";

/** What a caller can ask of an error. */
export type Meaning = ErrorCode | ErrorSubcode | Uncoded;

/** The refusals that name a right which the request lacks. */
export const LACKS_RIGHT: readonly Meaning[] = ["right-missing", "token-missing", "token-unresolved"];

const PHRASES: Readonly<Partial<Record<Meaning, RegExp>>> = {
  "no-leader": /No cluster leader|No known Consul servers/,
  "token-unknown": /ACL not found/,
  "no-such-token": /token does not exist/,
  "token-missing": /anonymous token/,
  "right-missing": /Permission denied|lacks permission/,
  "about-token": /permission|ACL|token|secret/i,
  "acls-disabled": /ACL support disabled/,
  "mesh-disabled": /Connect must be enabled/,
  "kind-unknown": /invalid config entry kind/i,
  "index-stale": /stale|^failed (?:index check|to check index)/,
  "ttl-unknown": /unknown field "TTL"|unknown KV operation|-expiring needs a TTL/,
  "not-registered": /^Unknown (?:service|check) ID/,
  "mesh-resource-unknown": /Invalid ACL resource.*mesh/,
};

/**
 * Whether a failure in a report has one of these meanings. A subcode settles it. A code alone does not, because an
 * agent in front of Consul passes on its errors.
 * @param fullCode as `fullCodeOf` gives it
 */
export function means(fullCode: string | undefined, text: string, ...meanings: Meaning[]): boolean {
  const [code, subcode] = fullCode?.split("/") ?? [];
  return meanings.some((each) => each === code || (subcode ? each === subcode : textMeans(text, each)));
}

/** The same for a text that never has a code. */
export const textMeans = (text: string, meaning: Meaning): boolean => PHRASES[meaning]?.test(text) === true;

/** The same for an `OperationalError` or a `ClientError`. */
export function errorMeans(error: unknown, ...meanings: Meaning[]): boolean {
  if (!(error instanceof Error)) return false;
  const { code = "", subcode = "", body } = error as Coded & { body?: string };
  return means(`${code}/${subcode}`, body ?? error.message, ...meanings);
}
