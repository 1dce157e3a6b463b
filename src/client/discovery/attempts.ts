// Sends one request of an app to a service, trying one instance after another until one answers or the request may not
// be sent again. A pool here is the service's instances, with what earlier calls have shown about them
// (instance-pool.ts).
import type { Clock } from "../clock.ts";
import { either, TimeoutError, within } from "../clock.ts";
import type { Instance } from "./instance.ts";
import type { Failure, Pool, Visit } from "./instance-pool.ts";
import { placeOf } from "./instance-pool.ts";
import { reachOf, sendPrivately } from "./private-network.ts";
import {
  BUDGET_MAX,
  BUDGET_SHARE,
  DOUBLINGS_MAX,
  GATEWAY_STATUSES,
  PASSED_OVER_MAX,
  PAUSE_MS,
  RETRIES,
  UNREACHABLE_STATUS,
} from "../retries-and-timeouts.ts";
import type { TransportOptions } from "../transport.ts";
import { callFetch, isStream } from "../call-fetch.ts";
import { afterWrite } from "../redirects.ts";
import { sendOnceToService } from "../send-once.ts";

/** How an attempt ended. */
export type Outcome = Response | Failure;

/** The methods that are safe to send twice. */
export const IDEMPOTENT: RegExp = /^(GET|HEAD|OPTIONS|PUT|DELETE)$/i;
/** Matches each runtime's errors for a failed connection attempt, which means that nothing was sent. */
const NOT_SENT =
  /conn(ection ?)?refused|ENOTFOUND|EAI_AGAIN|(HOST|NET)UNREACH|CONNECT_TIMEOUT|dns error|unable to connect|connect EADDRNOTAVAIL|tcp connect error|typo in the url|blocks port/i;
/** The errors of workerd and browsers, which do not say whether anything was sent. */
const MAYBE_SENT = /connection lost|failed to fetch|load failed|NetworkError/i;
/** The codes of Workers VPC: https://developers.cloudflare.com/workers-vpc/reference/troubleshooting/ */
const VPC_CODE = /ProxyError: (\w+)/;
/** The Workers VPC codes that, by their descriptions, occur before the request is sent. */
const VPC_NOT_SENT = /^(connection_(refused|timeout)$|destination_ip_|dns_|tls_certificate_error$)/;
/** The codes that say that the instance is gone, but not whether it got the request first. */
const VPC_MAYBE_SENT = /^(connection_terminated$|destination_)/;

/** True for the statuses of a gateway that failed, and for every error. */
export const isGatewayError = (outcome: Outcome): boolean =>
  typeof outcome === "string" || GATEWAY_STATUSES.includes(outcome.status);

/** How one request is sent. */
export interface Rules {
  readonly visit: Visit;
  /** The caller's limit on all further attempts. */
  readonly retries: number | undefined;
  /** A route's limit on retries. */
  readonly count?: number | undefined;
  /** How long each attempt, and all of them, may wait for the headers. */
  readonly attemptMs: number;
  readonly totalMs?: number;
  isRetried(outcome: Outcome): boolean;
  /** Picks one of the instances, if possible one that is not avoided. */
  choose(pool: Pool, instances: readonly Instance[], avoided: ReadonlySet<string>): Instance;
  /** Looks for other instances than the unreachable ones, and returns the pool in which to go on. */
  moveOn(pool: Pool, leftMs: number): Promise<Pool>;
}

/**
 * Starts the record of which instances a request has tried.
 * @param isSafe whether the request may arrive twice
 */
export const visitOf = (isSafe: boolean, body: unknown, retries: number | undefined): Visit => ({
  tried: new Set(),
  survives: (failure) => (isSafe || failure === "not-sent") && !isStream(body) && retries !== 0,
});

/** `pool` must have an instance. @throws TimeoutError, the signal's reason, or the last attempt's error */
export async function sendToPool(
  fetch: TransportOptions["fetch"],
  { now, sleep, random }: Clock,
  pool: Pool,
  path: string,
  init: RequestInit,
  { visit, retries, count, attemptMs, totalMs = Infinity, ...rules }: Rules,
): Promise<Response> {
  const { signal } = init;
  const send = visit.survives("broken") ? callFetch : sendOnceToService;
  const end = now() + totalMs;
  let instances = pool.instances();
  const choose = (): Instance => {
    if (pool.instances().length) instances = pool.instances();
    return rules.choose(pool, instances, pool.avoided(visit, pool.has(visit, true)));
  };
  // Each request earns a fraction of a retry, so that retries stay a small share of all requests.
  pool.budget = Math.min(BUDGET_MAX, pool.budget + BUDGET_SHARE);
  // This request may have only one attempt, so it must not spend that on an instance that is down.
  if (!visit.survives("broken") && !pool.has(visit, true) && !pool.feed.isAway())
    pool = await rules.moveOn(pool, totalMs);
  for (let attempt = 0, instance = choose(); ; attempt++) {
    if (visit.tried.has(placeOf(instance))) {
      const pauseMs = PAUSE_MS * 2 ** Math.min(attempt, DOUBLINGS_MAX) * random();
      await sleep(Math.min(pauseMs, end - now()), signal ?? undefined);
      if (now() >= end) throw new TimeoutError(`no answer within ${Math.round(totalMs)} ms`);
    }
    visit.tried.add(placeOf(instance));
    const waitMs = Math.min(attemptMs, end - now());
    const done = pool.loads.begin(instance);
    const reached = pool.begin(instance);
    const url = instance.url + path;
    const isPrivate = !!pool.network && reachOf(url) === "private";
    let response: Response | undefined;
    let error: unknown;
    try {
      // Pass the caller's signal too, so that it can still abort the body after `within` has returned.
      response = await within(sleep, waitMs, signal, (late) => {
        const own = { ...init, signal: signal ? either(late, signal) : late };
        return isPrivate ? sendPrivately(send, pool.network, url, own) : send(fetch, url, own);
      });
    } catch (cause) {
      error = cause;
      if (signal?.aborted) {
        const isTimeout = (signal.reason as Error | null)?.name === "TimeoutError";
        // During an upload, the instance may be the one that waits.
        done(isTimeout ? "timeout" : isStream(init.body) ? null : "abort");
        throw error;
      }
    }
    const [failure, isGone] = response ? ["broken" as const] : failureOf(error, isPrivate);
    // An instance may pass on such a status from its own upstream, so the request may have arrived.
    const isUnreachable = response ? response.status >= UNREACHABLE_STATUS && isGatewayError(response) : isGone;
    const isLate = error instanceof TimeoutError;
    done(!!response && response.status < 500);
    if (!isLate) reached(isUnreachable ? failure : null);

    const mayGoOn = (limit: number): boolean =>
      attempt < Math.min(limit, retries ?? limit) && now() < end && !(isLate && waitMs < attemptMs);
    let next: Instance | undefined;
    // Moving on from an unreachable instance has a limit of its own, and spends no retry budget. If a mesh route sets a
    // number of retries, it is treated as a retry below, unless no good instance is left in the pool.
    if (isUnreachable && visit.survives(failure) && mayGoOn(PASSED_OVER_MAX)) {
      const isLast = !pool.has(visit, true);
      if (isLast || (attempt && !pool.feed.isAway())) pool = await rules.moveOn(pool, end - now());
      if ((isLast || count === undefined) && pool.has(visit) && now() < end) next = choose();
    }
    if (!next && mayGoOn(count ?? retries ?? RETRIES) && !isStream(init.body) && rules.isRetried(response ?? failure)) {
      next = choose();
      // The retry budget guards against overload. A killed instance breaks all its connections at once, which is no
      // overload, so those retries cost nothing.
      const isFree = failure === "not-sent" || (!response && !isLate && !pool.loads.isFailing(next));
      if (!isFree) {
        if (pool.budget < 1) next = undefined;
        else pool.budget--;
      }
    }
    if (!next) return response ?? Promise.reject(error as Error);
    response?.body?.cancel().catch(() => {});
    instance = next;
  }
}

/** Says whether a request that failed with this error may have arrived, and whether its instance is unreachable. */
function failureOf(error: unknown, isPrivate: boolean): [failure: Failure, isGone: boolean] {
  // Deno's errors quote the URL, whose words say nothing about the failure.
  const text = errorText(error).replace(/https?:\S+/g, "");
  const code = VPC_CODE.exec(text)?.[1];
  // Any other `fetch` follows redirects by itself, or may be a Worker that passes on the error of its own call.
  const isUnsent = code ? isPrivate && VPC_NOT_SENT.test(code) : NOT_SENT.test(text);
  if (isUnsent && !afterWrite.has(error as object)) return ["not-sent", true];
  return ["broken", code ? VPC_MAYBE_SENT.test(code) : MAYBE_SENT.test(text)];
}

/** Joins the messages and codes of an error and its causes. */
function errorText(error: unknown): string {
  const { code, cause, errors = [] } = Object(error) as { code?: string; cause?: unknown; errors?: unknown[] };
  return [error, code, cause && errorText(cause), errors.map(errorText)].join();
}
