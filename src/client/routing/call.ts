// Sends one request along its route: the edits, the timeouts and the retries.
import type { Clock } from "../clock.ts";
import { either, TimeoutError, within } from "../clock.ts";
import type { DiscoverOptions, ServiceRequest } from "../discovery.ts";
import { errorText, IDEMPOTENT, NOT_SENT } from "../discovery.ts";
import { BUDGET_MAX, BUDGET_SHARE, CALL_MS, PAUSE_MS, RETRIES } from "../retries-and-timeouts.ts";
import { callFetch, isStream } from "../transport.ts";
import { stickinessOf } from "./choice.ts";
import type { Asked } from "./matching.ts";
import type { Edit, Route, Split } from "./plan.ts";
import type { Outcome } from "./retry-rule.ts";
import { isGatewayError } from "./retry-rule.ts";
import { RoutingError } from "./routing-error.ts";
import type { Target } from "./targets.ts";

/** The pause before an instance is tried again stops doubling after this many attempts. */
const DOUBLINGS_MAX = 4;

/** A request and where it goes. The target has an instance. */
export interface Call {
  readonly asked: Asked;
  readonly route: Route;
  readonly split: Split;
  readonly target: Target;
}

/** Edits `request.headers` in place. @throws RoutingError, TimeoutError, or the last attempt's error */
export async function send(
  fetch: DiscoverOptions["fetch"],
  clock: Clock,
  { asked, route, split, target }: Call,
  { retries, idempotent, timeoutMs, ...init }: ServiceRequest & { headers: Headers },
): Promise<Response> {
  const { signal, body } = init;
  const { loads } = target;
  const { requestMs = Infinity, idleMs = Infinity, retry } = route;
  const path = pathOf(route, asked);
  const { key, cookies } = stickinessOf(route, asked, clock.random);
  for (const edit of split.requestEdits) edit(init.headers);

  const retriesMax = isStream(body) ? 0 : Math.min(retries ?? Infinity, retry.count ?? retries ?? RETRIES);
  const isIdempotent = idempotent ?? IDEMPOTENT.test(asked.method);
  const isSafe = idempotent ?? (!!retry.applies || isIdempotent);
  const isRetried = (outcome: Outcome): boolean =>
    (isSafe || outcome === "not-sent") && (retry.applies ?? isGatewayError)(outcome, isIdempotent);
  const start = clock.now();
  // An upload counts as activity, but `fetch` does not show it.
  const headersMs = Math.min(requestMs, isStream(body) ? Infinity : idleMs);
  const attemptMs = timeoutMs ?? (route.requestMs ? Infinity : CALL_MS);
  const tried = new Set<string>();
  let instances = target.peek().value;
  loads.budget = Math.min(BUDGET_MAX, loads.budget + BUDGET_SHARE);
  for (let attempt = 0; ; attempt++, loads.budget--) {
    if (target.peek().value.length) instances = target.peek().value;
    const instance = loads.choose(instances, split.policy, key, tried);
    const leftMs = (): number => start + headersMs - clock.now();
    if (tried.has(instance.key)) {
      const pauseMs = PAUSE_MS * 2 ** Math.min(attempt, DOUBLINGS_MAX) * clock.random();
      await clock.sleep(Math.min(pauseMs, leftMs()), signal ?? undefined);
      if (leftMs() <= 0) throw new TimeoutError(`no answer within ${Math.round(headersMs)} ms`);
    }
    tried.add(instance.key);
    const mayRetry = (outcome: Outcome): boolean =>
      attempt < retriesMax && loads.budget >= 1 && leftMs() > 0 && isRetried(outcome);
    const waitMs = Math.min(attemptMs, leftMs());
    const done = loads.begin(instance);
    let response: Response;
    try {
      // Pass the caller's signal too, so that it can still abort the body after `within` has returned.
      response = await within(clock.sleep, waitMs, signal, (late) =>
        callFetch(fetch, instance.url + path, { ...init, signal: signal ? either(late, signal) : late }),
      );
    } catch (error) {
      done(signal?.aborted ? null : false);
      const isOver = signal?.aborted || (error instanceof TimeoutError && waitMs < attemptMs);
      if (isOver || !mayRetry(NOT_SENT.test(errorText(error)) ? "not-sent" : "broken")) throw error;
      continue;
    }
    done(response.status < 500);
    if (!mayRetry(response)) {
      const setCookies = cookies.map(
        (line): Edit =>
          (headers) =>
            headers.append("set-cookie", line),
      );
      const readMs = (): number => Math.min(idleMs, start + requestMs - clock.now());
      return edited(timed(response, clock, readMs), [...split.responseEdits, ...setCookies]);
    }
    response.body?.cancel().catch(() => {});
  }
}

function pathOf({ rewrite }: Route, { path, search }: Asked): string {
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
