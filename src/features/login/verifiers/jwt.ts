// The `jwt` auth method: https://developer.hashicorp.com/consul/docs/secure/acl/auth-method/jwt
// The errors of `jose` can carry parts of the JWT, so none is passed on.
import { compactVerify, decodeProtectedHeader } from "jose";
import { refused } from "../../../types/error.ts";
import { text } from "../../../util/bytes.ts";
import { parseJson } from "../../../util/json.ts";
import type { JwtConfig } from "../config-and-algorithms.ts";
import { checkClaims, mapClaims } from "./claims.ts";
import { RemoteKeys, type SigningKeys, StaticKeys } from "./signing-keys.ts";
import type { LoginHost, Verifier } from "./verifier.ts";

/** Creates the verifier of a `jwt` method. It caches the method's keys. */
export function jwtVerifier(host: LoginHost, config: JwtConfig): Verifier {
  const source = config.keys;
  const keys =
    source.from === "static" ? new StaticKeys(source.pems) : new RemoteKeys(host, source, source.from === "discovery");
  return {
    check: () => keys.check(),
    async verify(jwt) {
      const claims = await signedClaims(jwt, keys, config);
      checkClaims(claims, config, host.platform.wall());
      return mapClaims(claims, config);
    },
  };
}

async function signedClaims(jwt: string, keys: SigningKeys, config: JwtConfig): Promise<unknown> {
  const { algorithms, onlyAnnounced } = config;
  const { alg = "", kid } = parsePart("header", () => decodeProtectedHeader(jwt));
  if (!algorithms.includes(alg))
    throw refused(`the JWT must be signed with one of: ${algorithms.join(", ")} (see JWTSupportedAlgs)`);
  for await (const key of keys.candidates({ alg, kid: kid || undefined })) {
    const verified = await compactVerify(jwt, key, { algorithms: [alg] }).catch(() => null);
    if (verified === null) continue;
    // OpenID Connect requires RS256 of every provider.
    if (onlyAnnounced && alg !== "RS256" && !keys.announced?.includes(alg))
      throw refused(`the provider does not announce ${alg} (see JWTSupportedAlgs)`);
    return parsePart("payload", () => parseJson(text(verified.payload)));
  }
  throw refused("no key of the auth method verifies the JWT's signature");
}

function parsePart<T>(part: string, parse: () => T): T {
  try {
    return parse();
  } catch {
    throw refused(`the JWT's ${part} is malformed`);
  }
}
