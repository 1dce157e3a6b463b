// Tells an outage, which background work waits out, from a refusal, which it must not hide.
import type { Received } from "./received.ts";
import type { ClientError } from "./transport.ts";

/** True if the agent was reached and turned the request down. Asking again at once would not help. */
export function isRefusal(error: unknown): boolean {
  const { status = 0, isStranger, subcode } = Object(error) as Partial<ClientError>;
  return !isStranger && subcode !== "wrong-server" && status >= 400 && status < 500;
}

/** The bad input to locks and registrations that Consul reports with a 500. A node gets `serfHealth` by itself. */
const BAD_INPUT =
  /Session TTL|Missing check '(?!serfHealth')|invalid key name|root ACL|Must provide|Service\.Service|Invalid service|tagged address|Scripts are disabled|errors? occurred:/i;
/** How runtimes refuse an address or a token that they cannot send. */
const UNSENDABLE =
  /invalid (URL|header value)|URL is invalid|has invalid value|ByteString|fetch blocks port|no fetch here/i;

/** True if this is the body of a reply for which the agent has looked in vain for a leader, or for any server. */
export const lacksLeader = (body = ""): boolean => /No cluster leader|No known Consul servers/.test(body);

/** True if the same request may succeed later. */
export function isOutage(error: unknown): boolean {
  const { name, status, cause, body, isStranger, subcode } = Object(error) as Partial<ClientError>;
  // An agent of another cluster says nothing about ours.
  if (isStranger || subcode === "wrong-server") return true;
  if (!status && UNSENDABLE.test(String(error))) return false;
  // A reply that breaks off gives the runtime's own error, so only the known lasting ones are ruled out.
  if (status === undefined) return name !== "LockConflict" && name !== "SyntaxError" && name !== "URIError";
  // Without a cause, the request was never sent.
  if (!status) return !!cause;
  // The name is mistyped, unless that datacenter has answered before. Servers forget one whose members have all left.
  if (body?.includes("No path to datacenter")) return "wasReached" in (error as object);
  return status === 408 || status === 429 || status > 500 || (status === 500 && !BAD_INPUT.test(`${body}`));
}

/** True if the agent passed the request to nobody. Consul also says when it could not connect to its leader. */
export const reachedNoLeader = (body = ""): boolean =>
  lacksLeader(body) || /^(rpc error making call: )*rpc error getting client/.test(body);

/** The codes of errors that come before a write, or in its place. */
const UNDONE =
  /^(refused|conflict|rate-limited|unsupported|not?-leader|not-primary|migrating|no-path-to|datacenter-unreachable)/;

/** The code of an error reply, with its subcode, or "". */
export const codeOf = ({ headers }: Response): string => headers?.get("X-Proconsul-Error") ?? "";

/** True if the agent itself does not know what it has done. */
export const isUnknown = ({ response }: Received): boolean =>
  !response.ok && /^(outcome-unknown|timeout)/.test(codeOf(response));

/** False if this reply proves that its request has changed nothing. */
export function mayHaveWritten(reply: Received): boolean {
  const { response, text, isBorrowed } = reply;
  const { status } = response;
  if (isBorrowed || isUnknown(reply)) return !isBorrowed;
  // With 521, 523, 525 and 526, Cloudflare says that it could not connect to the agent.
  if (status < 500 || /^52[1356]/.test(`${status}`)) return status < 400;
  const code = codeOf(response);
  // Consul sends no code.
  return code ? !UNDONE.test(code) : !reachedNoLeader(text) && isOutage({ status, body: text });
}

/** The message with which a stream ends when its client has gone on to another of its `addresses`. */
export const MOVED = "the stream has ended: the client has moved to another address";

/** The reason for a signal. It keeps the usual name, which callers of `fetch` test for. */
export function abortedBecause(message: string): Error {
  return Object.assign(new Error(message), { name: "AbortError" });
}

/** Passes a failure to the caller's `onError`. Without one, it logs only the first of several failures in a row. */
export function report(
  onError: ((error: unknown) => void) | undefined,
  what: string,
  error: unknown,
  isFirst: boolean,
): void {
  if (onError) onError(error);
  else if (isFirst) console.warn(`proconsul: ${what} failed, and will be tried again:`, error);
}
