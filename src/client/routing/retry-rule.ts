// The failures after which a route sends a request again:
// https://www.envoyproxy.io/docs/envoy/latest/configuration/http/http_filters/router_filter#x-envoy-retry-on
import type { RouteDestination } from "../../types/discovery-chain.ts";
import { isGatewayError, type Outcome } from "../discovery/attempts.ts";

type Condition = (outcome: Outcome, isIdempotent: boolean) => boolean;

/** What a route says about retries. The client's own rules apply to what it leaves undefined. */
export interface RetryRule {
  readonly count: number | undefined;
  readonly applies: Condition | undefined;
}

const status =
  (test: (response: Response) => boolean, isErrorToo = false): Condition =>
  (outcome) =>
    typeof outcome === "string" ? isErrorToo : test(outcome);
const grpcStatus = (code: string): Condition => status(({ headers }) => headers.get("grpc-status") === code);

const CONDITIONS: ReadonlyMap<string, Condition> = new Map([
  ["5xx", status((response) => response.status >= 500, true)],
  ["gateway-error", isGatewayError],
  ["reset", status(() => false, true)],
  // Workers and browsers do not say why a request failed, so any error counts if a repetition is harmless.
  ["connect-failure", (outcome, isIdempotent) => outcome === "not-sent" || (outcome === "broken" && isIdempotent)],
  ["retriable-4xx", status((response) => response.status === 409)],
  ["envoy-ratelimited", status(({ headers }) => headers.has("x-envoy-ratelimited"))],
  ["cancelled", grpcStatus("1")],
  ["deadline-exceeded", grpcStatus("4")],
  ["resource-exhausted", grpcStatus("8")],
  ["internal", grpcStatus("13")],
  ["unavailable", grpcStatus("14")],
]);

/** A route with conditions and no number retries once. */
export function retryRuleOf(destination: RouteDestination, warn: (message: string) => void): RetryRule {
  const { NumRetries, RetryOn = [], RetryOnConnectFailure, RetryOnStatusCodes = [] } = destination;
  const names: string[] = RetryOn.join().match(/[^\s,]+/g) ?? [];
  if (RetryOnConnectFailure) names.push("connect-failure");
  if (!names.length && !RetryOnStatusCodes.length) return { count: NumRetries || undefined, applies: undefined };
  for (const name of names) if (!CONDITIONS.has(name)) warn(`does not retry on ${name}, which fetch cannot tell`);
  const isListed = status((response) => RetryOnStatusCodes.includes(response.status));
  return {
    count: NumRetries || 1,
    applies: (...given) => isListed(...given) || names.some((name) => CONDITIONS.get(name)?.(...given)),
  };
}
