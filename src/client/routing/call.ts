// Sends one request along its route: the edits, the timeouts and the retries.
import type { Rules } from "../discovery/attempts.ts";
import { IDEMPOTENT, isGatewayError, sendToPool } from "../discovery/attempts.ts";
import type { Clock } from "../clock.ts";
import { TimeoutError, within } from "../clock.ts";
import type { DiscoverOptions } from "../discovery/discovery.ts";
import type { ServiceRequest } from "../discovery/standard-fetch.ts";
import type { Pool } from "../discovery/instance-pool.ts";
import { CALL_MS } from "../retries-and-timeouts.ts";
import { isStream } from "../call-fetch.ts";
import { stickinessOf } from "./choice.ts";
import type { MatchedRequest } from "./matching.ts";
import type { Edit, PlannedRoute, PlannedSplit } from "./plan.ts";
import { RoutingError } from "./routing-error.ts";
import { pickerOf } from "./targets.ts";

/** A request and where it goes. The pool has an instance. */
export interface RoutedCall extends Pick<Rules, "visit" | "moveOn"> {
  readonly asked: MatchedRequest;
  readonly route: PlannedRoute;
  readonly split: PlannedSplit;
  readonly pool: Pool;
}

/** @throws RoutingError, TimeoutError, or the last attempt's error */
export async function send(
  fetch: DiscoverOptions["fetch"],
  clock: Clock,
  { asked, route, split, pool, visit, moveOn }: RoutedCall,
  { retries, idempotent, timeoutMs, ...init }: ServiceRequest,
): Promise<Response> {
  const { requestMs = Infinity, idleMs = Infinity, retry } = route;
  const path = pathOf(route, asked);
  const { key, cookies } = stickinessOf(route, asked, clock.random);
  const headers = new Headers(init.headers);
  for (const edit of split.requestEdits) edit(headers);

  const isIdempotent = idempotent ?? IDEMPOTENT.test(asked.method);
  const isSafe = idempotent ?? (!!retry.applies || isIdempotent);
  const start = clock.now();
  const rules: Rules = {
    visit,
    moveOn,
    retries,
    count: retry.count,
    attemptMs: timeoutMs ?? (route.requestMs ? Infinity : CALL_MS),
    // An upload counts as activity, but `fetch` does not show it.
    totalMs: Math.min(requestMs, isStream(init.body) ? Infinity : idleMs),
    isRetried: (outcome) =>
      (isSafe || outcome === "not-sent") && (retry.applies ?? isGatewayError)(outcome, isIdempotent),
    choose: (from, instances, avoided) => pickerOf(from, clock)(instances, split.policy, key, avoided),
  };
  const response = await sendToPool(fetch, clock, pool, path, { ...init, headers }, rules);
  const setCookies = cookies.map(
    (line): Edit =>
      (given) =>
        given.append("set-cookie", line),
  );
  const readMs = (): number => Math.min(idleMs, start + requestMs - clock.now());
  return edited(timed(response, clock, readMs), [...split.responseEdits, ...setCookies]);
}

function pathOf({ rewrite }: PlannedRoute, { path, search }: MatchedRequest): string {
  const sent = rewrite?.(path) ?? path;
  // With "/a" rewritten to "/b/", `fetch` would resolve "/a../c" to "/c".
  if (rewrite && /\/(\.|%2e){2}(\/|$)/i.test(sent))
    throw new RoutingError('the rewritten path must not contain a ".." segment');
  return (sent.startsWith("/") ? sent : `/${sent}`) + search;
}

/** Fails the body if a piece takes longer than `readMs`. No timer runs while nobody reads. */
function timed(response: Response, { sleep }: Clock, readMs: () => number): Response {
  if (readMs() === Infinity || !response.body || [101, 204, 205, 304].includes(response.status)) return response;
  const reader = response.body.getReader();
  const source: UnderlyingDefaultSource<Uint8Array> = {
    async pull(controller) {
      try {
        const ms = readMs();
        if (ms <= 0) throw new TimeoutError("the response took longer than the route's RequestTimeout");
        const { done, value } = await within(sleep, ms, null, () => reader.read());
        if (done) controller.close();
        else controller.enqueue(value);
      } catch (error) {
        reader.cancel().catch(() => {});
        throw error;
      }
    },
    cancel: (reason) => reader.cancel(reason),
  };
  return copy(response, new ReadableStream(source, { highWaterMark: 0 }));
}

function edited(given: Response, edits: readonly Edit[]): Response {
  // A browser hides the headers of an opaque response.
  if (!edits.length || !given.status) return given;
  let response = given;
  try {
    response.headers.delete("x-proconsul-absent");
  } catch {
    // The headers that `fetch` returns are read-only.
    response = copy(given, given.body);
  }
  for (const edit of edits) edit(response.headers);
  return response;
}

function copy(response: Response, body: ReadableStream | null): Response {
  const { url, redirected } = response;
  return Object.defineProperties(new Response(body, response), {
    url: { value: url },
    redirected: { value: redirected },
  });
}
