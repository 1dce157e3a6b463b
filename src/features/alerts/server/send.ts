// Makes one request to a receiver or to the heartbeat's URL, and says how it went without showing the URL.
import type { Agent } from "../../../agent/agent.ts";
import { exchange } from "../../../agent/http-exchange.ts";
import { OperationalError } from "../../../types/error.ts";
import { reasonOf } from "../../../util/error-reason.ts";
import { statusWithCause } from "../../../util/unsent-status.ts";
import { basicAuthorization } from "../../../util/url-escapes.ts";
import { plain } from "../logic/finding.ts";
import type { Post } from "../logic/formats.ts";

/** How long a receiver may take. */
export const SEND_MS = 10_000;
const RETRY_AFTER_MS_MAX = 3_600_000;
/** Statuses that are worth a retry: a proxy answers these while its service is being deployed or is busy. */
const PASSING_STATUSES: ReadonlySet<number> = new Set([404, 408, 425, 429]);

/** The result of one request. */
export interface DeliveryResult {
  readonly outcome: "delivered" | "failed" | "retry";
  /** 0 without a reply. */
  readonly status: number;
  readonly error: string;
  /** What `Retry-After` asks for, or 0. */
  readonly pauseMs: number;
}

/** Sends a GET if the body is empty. Never rejects. The reply's body is ignored, because it may repeat the URL. */
export async function send(
  means: Pick<Agent, "platform" | "timers">,
  { url, headers, body }: Post,
  signal: AbortSignal,
): Promise<DeliveryResult> {
  let parsed: URL | undefined;
  try {
    parsed = new URL(url);
    const login = `${parsed.username}:${parsed.password}`;
    parsed.username = parsed.password = "";
    const asked = {
      url: parsed.href,
      method: body === "" ? "GET" : "POST",
      headers: login === ":" ? headers : headers.concat([["Authorization", basicAuthorization(login)]]),
      body,
      followRedirects: false,
      tlsServerName: "",
      tlsSkipVerify: false,
      withoutAgentTls: true,
    };
    const limits = { timeoutMs: SEND_MS, bodyBytesMax: 0, keeps: "start" } as const;
    const { status, retryAfter = "" } = await exchange(asked, limits, means, signal);
    if (status >= 200 && status < 300) return { outcome: "delivered", status, error: "", pauseMs: 0 };
    const askedMs = /^\d+$/.test(retryAfter)
      ? 1000 * Number(retryAfter)
      : Date.parse(retryAfter) - means.platform.wall();
    return {
      outcome: PASSING_STATUSES.has(status) || status >= 500 ? "retry" : "failed",
      status,
      error: `it answered ${statusWithCause(status)}${status >= 300 && status < 400 ? ", and redirects are not followed" : ""}`,
      pauseMs: Math.min(RETRY_AFTER_MS_MAX, askedMs || 0),
    };
  } catch (thrown) {
    if (parsed === undefined) return { outcome: "failed", status: 0, error: "its URL is invalid", pauseMs: 0 };
    // Some services put the secret in the host's name.
    const reason = reasonOf(thrown)
      .replace(/https?:\/\/\S+/gi, "<hidden>")
      .replaceAll(parsed.hostname, "<hidden>");
    // A browser hides the status of a redirect.
    const isRedirect = thrown instanceof OperationalError && thrown.subcode === "redirected";
    return {
      outcome: isRedirect ? "failed" : "retry",
      status: 0,
      error: plain(reason, 200),
      pauseMs: 0,
    };
  }
}
