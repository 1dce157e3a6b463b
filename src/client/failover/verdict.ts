// Which requests may be repeated, and what the end of one attempt means.
import { CLUSTER_HEADER, MISDIRECTED } from "../../types/cluster-pin.ts";
import { isStream, wasUnsent } from "../call-fetch.ts";
import { isOutage, mayHaveWritten, reachedNoLeader } from "../outage.ts";
import type { Received } from "../received.ts";
import type { ClientRequest } from "../transport.ts";

/** A "read" may be repeated as it is, a "keyed" write with its key, and a "plain" one only if it did nothing. */
export type Form = "read" | "keyed" | "plain";

const TAKES_KEY = /^(DELETE kv\/|PUT (kv\/|txn$|session\/(create$|destroy\/)|catalog\/(de)?register$))/;

/** The safest form that a request's route has. */
export function formOf({ method, path, body }: ClientRequest): Form {
  if (isStream(body)) return "plain";
  if (method === "GET" || path.startsWith("session/renew/") || (path === "txn" && onlyReads(body))) return "read";
  return TAKES_KEY.test(`${method} ${path}`) ? "keyed" : "plain";
}

function onlyReads(transaction: unknown): boolean {
  try {
    const operations = JSON.parse(transaction as string) as Record<string, { Verb: string }>[];
    return operations.flatMap((each) => Object.values(each)).every(({ Verb }) => /^(get|check-)/.test(Verb));
  } catch {
    return false;
  }
}

/** The end of one attempt. */
export interface Verdict {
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

/** The codes of an agent that has lost its leader or its disk. */
const DOWN = /^(not?-leader|unreachable|timeout|outcome-unknown|disk-full|storage-failed)/;

/** Judges an attempt that got a reply. */
export function judgeReply(reply: Received, form: Form, isStranger: boolean, outcomes?: readonly number[]): Verdict {
  const { status, headers } = reply.response;
  const code = headers?.get("X-Proconsul-Error");
  const isMisdirected = headers?.get(CLUSTER_HEADER) ? status === MISDIRECTED : code === "no-leader/wrong-server";
  const kindOf = (): Verdict["kind"] => {
    if (form === "keyed") {
      const said = headers?.get("X-Proconsul-Idempotency");
      if (said === "honoured") return "final";
      if (status === 412) return said === "expired" ? said : "keyless";
      // Consul lacks the path, and a proxy may allow only those that it knows.
      if (status === 404 || status === 405 || (status === 403 && isStranger)) return "keyless";
    }
    if (isMisdirected) return "down";
    if (status === MISDIRECTED) return "odd";
    if (!isStranger && (status < 500 || status === 501 || outcomes?.includes(status))) return "answer";
    if (status > 501 || DOWN.test(code ?? "") || reachedNoLeader(reply.text)) return "down";
    // Consul gives status 500 to outages and to bad input alike.
    return isStranger || (!code && isOutage({ status, body: reply.text })) ? "odd" : "answer";
  };
  return { kind: kindOf(), mayHaveWritten: mayHaveWritten(reply), isMisdirected, reply };
}

/** Judges an attempt that got none. */
export const judgeError = (error: unknown, url: string): Verdict => ({
  kind: isOutage(error) ? "down" : "odd",
  mayHaveWritten: !wasUnsent(error, url),
  error,
});
