// Which requests may be repeated, and what the end of one attempt means.
import { CLUSTER_HEADER, MISDIRECTED } from "../../types/cluster-pin.ts";
import type { InLane } from "../budget/budget.ts";
import { isStream, wasUnsent } from "../call-fetch.ts";
import { codeOf, isOutage, isUnknown, mayHaveWritten, reachedNoLeader } from "../outage.ts";
import type { Received } from "../received.ts";
import type { ClientRequest } from "../transport.ts";

/**
 * A "read" may be repeated as it is, a "keyed" write with its idempotency key, and a "plain" write only if its attempt
 * certainly did nothing.
 */
export type RequestKind = "read" | "keyed" | "plain";

const TAKES_KEY = /^(DELETE kv\/|PUT (kv\/|txn$|session\/(create$|destroy\/)|catalog\/(de)?register$))/;
const READS = /^(get|check-)/;
const BLIND_WRITES = /^(set|set-expiring|expire|delete|delete-tree)$/;

/** Says what became of a request's key. */
export const VERDICT_HEADER = "X-Proconsul-Idempotency";

/** The safest form that a request's route has. */
export function formOf({ method, path, body }: ClientRequest): RequestKind {
  if (isStream(body)) return "plain";
  if (method === "GET" || path.startsWith("session/renew/") || (path === "txn" && hasOnly(READS, body))) return "read";
  return TAKES_KEY.test(`${method} ${path}`) ? "keyed" : "plain";
}

/**
 * Whether a second copy of this request would write again or report something else, and a key can prevent that.
 * The client's own work, such as a lock's, copes with repeats.
 */
export function isUnsafeToRepeat({ method, path, query, body, options }: ClientRequest): boolean {
  if (method === "GET" || (options as InLane | undefined)?.lane) return false;
  if (path.startsWith("kv/")) return (query?.cas ?? query?.acquire ?? query?.release) !== undefined;
  if (path === "txn") return !hasOnly(READS, body) && !hasOnly(BLIND_WRITES, body);
  return path === "session/create" || path === "catalog/deregister";
}

function hasOnly(verbs: RegExp, transaction: unknown): boolean {
  try {
    const operations = JSON.parse(transaction as string) as Record<string, { Verb: string }>[];
    return operations.flatMap((each) => Object.values(each)).every(({ Verb }) => verbs.test(Verb));
  } catch {
    return false;
  }
}

/** True in a page of another origin than this address, where CORS may refuse either form of a key. */
export function isCrossOrigin(address: string): boolean {
  const { origin = "" } = globalThis as { origin?: string };
  return origin.startsWith("http") && !`${address}/`.startsWith(`${origin}/`);
}

/** The end of one attempt. */
export interface AttemptVerdict {
  /**
   * - "final": the store's answer for the key, which speaks for all attempts.
   * - "answer": an agent's answer to this attempt, which may be a refusal.
   * - "down": the address cannot serve now.
   * - "odd": another address may do better, but waiting will not help.
   * - "keyless", "expired": the key, or its time, was refused.
   */
  readonly kind: "final" | "answer" | "down" | "odd" | "keyless" | "expired";
  /** Whether a write may have been done. */
  readonly mayHaveWritten: boolean;
  /** An agent of another cluster, or of none, has refused it unread. */
  readonly isMisdirected?: boolean;
  readonly reply?: Received;
  readonly error?: unknown;
  readonly address?: string;
}

/** The codes of an agent that has lost its leader or its disk, or that will soon serve again. */
const DOWN = /^(not?-leader|unreachable|disk-full|storage-failed|migrating|shutting-down)/;

/** Judges an attempt that got a reply. */
export function judgeReply(
  reply: Received,
  form: RequestKind,
  isForeign: boolean,
  outcomes?: readonly number[],
): AttemptVerdict {
  const { status, headers } = reply.response;
  const code = codeOf(reply.response);
  const isMisdirected = headers?.get(CLUSTER_HEADER) ? status === MISDIRECTED : code === "no-leader/wrong-server";
  const kindOf = (): AttemptVerdict["kind"] => {
    if (form === "keyed") {
      const said = headers?.get(VERDICT_HEADER);
      if (said === "honoured") return "final";
      if (status === 412) return said === "expired" ? said : "keyless";
      // Consul lacks the path, and a proxy may allow only those that it knows.
      if (status === 404 || status === 405 || (status === 403 && isForeign)) return "keyless";
    }
    if (isMisdirected) return "down";
    if (status === MISDIRECTED) return "odd";
    if (isUnknown(reply)) return "down";
    if (code.startsWith("rate-limited")) return "answer";
    if (!isForeign && (status < 500 || status === 501 || outcomes?.includes(status))) return "answer";
    if ((code ? DOWN.test(code) : status > 501) || reachedNoLeader(reply.text)) return "down";
    // Another server may have room for what this one refuses. Consul gives status 500 to outages and bad input alike.
    return isForeign || status > 501 || (!code && isOutage({ status, body: reply.text })) ? "odd" : "answer";
  };
  return { kind: kindOf(), mayHaveWritten: mayHaveWritten(reply), isMisdirected, reply };
}

/** Judges an attempt that got none. */
export const judgeError = (error: unknown, url: string): AttemptVerdict => ({
  kind: isOutage(error) ? "down" : "odd",
  mayHaveWritten: !wasUnsent(error, url),
  error,
});
