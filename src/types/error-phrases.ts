// Tells what an error means: by its code, or else by its text. Consul and Proconsul up to 0.4.0 send no code over HTTP
// and few subcodes in calls, so their phrases are listed here. Never adapt one to a new wording: its senders are
// released. The client does not import this file, to keep its bundle small.
import type { Coded, ErrorCode, ErrorSubcode } from "./error.ts";

/** These have no code. Either only Consul or an earlier version says them, or they stand in a body of Consul's form. */
type Uncoded =
  | "index-stale"
  | "ttl-unknown"
  | "field-unknown"
  | "mesh-resource-unknown"
  | "backup-settings-differ"
  | "other-archive"
  | "route-hidden"
  | "about-token";

/** What a caller can ask of an error. */
export type Meaning = ErrorCode | ErrorSubcode | Uncoded;

/** The refusals that name a right which the request lacks. */
export const LACKS_RIGHT: readonly Meaning[] = ["right-missing", "token-missing", "token-unresolved"];

const PHRASES: Readonly<Partial<Record<Meaning, RegExp>>> = {
  // Consul's phrases, which every version of Proconsul uses too.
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
  "field-unknown": /unknown field/,
  "mesh-resource-unknown": /Invalid ACL resource.*mesh/,

  // Proconsul up to 0.4.0.
  "token-unresolved": /AccessorID 'unresolved'/,
  "token-unchecked": /cannot check this token/,
  "secret-wrong": /the secret of this datacenter/,
  "secret-unset": /secret/,
  "data-hidden": /replication token/,
  "awaits-follow": /proconsul operator primary follow/,
  "endpoint-unknown": /servers of this version know no /,
  "server-too-old": /^A server is too old/,
  "not-yet-usable": /expiring keys.* cannot be used until/i,
  "backups-disabled": /^Backups are off/,
  "restore-interrupted": /the restore was interrupted/,
  "backup-settings-differ":
    /has no backup block|the same backup\.key_file|(?:cannot use|does not find) the leader's backup/,
  "other-archive": /-key-file|there is no backup|has no timeline/,
  "route-hidden": /this token/,
  "clock-skew": /clocks differ/,
  "own-certificate": /refuses the caller|accepts no certificate/,
  "peer-certificate": /its certificate|presented no certificate/,
  "gossip-key": /`encrypt` key|different key/,
  "no-answer": /in time|timeout|no route|unreachable|no such host/,
  "foreign-peer": /handshake|another pro|not from a Proconsul|it answered|does not serve|is in datacenter/,
};

/**
 * Whether a failure in a report has one of these meanings. A subcode settles it. A code alone does not, because a new
 * agent passes on the errors of an older server.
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
  const { code = "", rawSubcode = "", subcode = rawSubcode, body } = error as Coded & { body?: string };
  return means(`${code}/${subcode}`, body ?? error.message, ...meanings);
}

/** The subcodes that routing acts on. Earlier versions send none, and drop it from an error that they pass on. */
export function subcodeOfEarlierVersion(code: ErrorCode, message: string): ErrorSubcode | undefined {
  if (code === "permission-denied" && message.startsWith("Permission denied: token with AccessorID 'unresolved' "))
    return "token-unresolved";
  if (code === "unreachable" && message.endsWith("the server has not caught up since its start"))
    return "not-caught-up";
  if (code === "unreachable" && message.includes(" is not here: this is ")) return "wrong-server";
  return undefined;
}

/** How far the clock of an earlier version is ahead, from its refusal of a call. Null if that does not say. */
export function offsetMsOfEarlierVersion(message: string): number | null {
  const [, sealed = "", arrived = ""] = /sealed at (\S+) and arrived at (\S+)/.exec(message) ?? [];
  return Date.parse(arrived) - Date.parse(sealed) || null;
}
