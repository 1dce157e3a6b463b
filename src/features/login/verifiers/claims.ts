// Checks the claims of a JWT (RFC 7519) and maps them for binding rules. Consul derives a missing time claim from the
// other time claims. JWT libraries do not, so we implement these checks ourselves.
import { refused } from "../../../types/error.ts";
import type { UserMap } from "../../../types/records.ts";
import { quote } from "../../../util/quote.ts";
import { userMap } from "../../../util/user-map.ts";
import type { JwtConfig } from "../config-and-algorithms.ts";
import type { LoginIdentity } from "../binding-rules.ts";
import { valueAt } from "./verifier.ts";

/** Checks times, issuer and audience. @param now milliseconds since the epoch. @throws OperationalError `refused` */
export function checkClaims(claims: unknown, config: JwtConfig, now: number): void {
  checkTimes(claims, config, now);
  const { keys, issuer, audiences } = config;
  const iss = valueAt(claims, "iss");
  // Google leaves the scheme out of some tokens.
  const inFull = keys.from === "discovery" && iss === "accounts.google.com" ? `https://${iss}` : iss;
  if (issuer !== "" && iss !== issuer && inFull !== issuer)
    throw refused("the JWT's issuer (iss) is not the BoundIssuer");
  if (keys.from === "discovery" && inFull !== keys.url)
    throw refused("the JWT's issuer (iss) is not the OIDCDiscoveryURL");
  const aud = asList(valueAt(claims, "aud") ?? []);
  if (audiences.length > 0) {
    if (!audiences.some((each) => aud.includes(each)))
      throw refused("the JWT's audience (aud) is not in BoundAudiences");
  } else if (aud.length > 0 && keys.from !== "discovery") {
    throw refused("the JWT has an audience (aud), so the auth method needs BoundAudiences");
  }
}

/**
 * Applies `ClaimMappings` and `ListClaimMappings`.
 * @throws OperationalError `refused` for a claim of the wrong type.
 */
export function mapClaims(claims: unknown, config: JwtConfig): LoginIdentity {
  return {
    value: mapEach(claims, config.claimMappings, asText),
    list: mapEach(claims, config.listClaimMappings, (value, claim) =>
      asList(value)
        .filter((item) => item !== null)
        .map((item) => asText(item, claim))
        .filter((item) => item !== ""),
    ),
  };
}

function checkTimes(claims: unknown, config: JwtConfig, now: number): void {
  const iat = timeMs(claims, "iat");
  const nbf = timeMs(claims, "nbf");
  const exp = timeMs(claims, "exp");
  if (iat === 0 && nbf === 0 && exp === 0) throw refused("the JWT needs at least one of the claims iat, nbf and exp");
  if (exp === 0 && config.keys.from === "discovery") throw refused("an OIDC token needs the claim exp");
  const start = Math.max(iat, nbf) || exp - config.notBeforeLeewayMs;
  const end = exp || start + config.expirationLeewayMs;
  if (now + config.clockSkewLeewayMs < start) throw refused("the JWT is not valid yet");
  if (now - config.clockSkewLeewayMs > end) throw refused("the JWT has expired");
}

/** Returns 0 for a missing claim. */
function timeMs(claims: unknown, claim: string): number {
  const seconds = valueAt(claims, claim) ?? 0;
  if (typeof seconds !== "number" && typeof seconds !== "bigint") throw refused(`the JWT's ${claim} must be a number`);
  return Number(seconds) * 1000;
}

function mapEach<T>(claims: unknown, mappings: UserMap, convert: (value: unknown, claim: string) => T): UserMap<T> {
  const mapped = userMap<T>();
  for (const [claim, name] of Object.entries(mappings)) {
    const value = valueAt(claims, ...pathOf(claim));
    if (value !== undefined) mapped[name] = convert(value, claim);
  }
  return mapped;
}

/** A name that starts with a slash is a JSON Pointer (RFC 6901). */
function pathOf(claim: string): string[] {
  if (!claim.startsWith("/")) return [claim];
  return claim
    .slice(1)
    .split("/")
    .map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"));
}

const asList = (value: unknown): unknown[] => (Array.isArray(value) ? value : [value]);

function asText(value: unknown, claim: string): string {
  if (typeof value === "object") throw refused(`the claim ${quote(claim)} must hold a string, a number or a boolean`);
  // Consul drops the fraction of a number.
  return String(typeof value === "number" ? Math.trunc(value) : value);
}
