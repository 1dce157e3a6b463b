// Verifies the bearer token of a login with an auth method. binding-rules.ts turns the result into a token's grants.
import { OperationalError, refused } from "../../../types/error.ts";
import { TwoGenerationCache } from "../../../util/two-generation-cache.ts";
import { hasJwtForm, invalidMethod, type MethodDefinition, parseMethodConfig } from "../config-and-algorithms.ts";
import type { LoginIdentity } from "../binding-rules.ts";
import { jwtVerifier } from "./jwt.ts";
import { kubernetesVerifier } from "./kubernetes.ts";
import type { LoginHost, Verifier } from "./verifier.ts";

const METHODS_MAX = 256;
const JWT_LENGTH_MAX = 64 * 1024;

/** A server keeps one. Keys are cached by configuration, so a changed method needs no invalidation. */
export class Authenticator {
  readonly #host: LoginHost;
  readonly #verifiers = new TwoGenerationCache<string, Verifier>(METHODS_MAX);

  constructor(host: LoginHost) {
    this.#host = host;
  }

  /**
   * Checks a method before it is stored: its configuration, its static keys, its discovery document, and that this
   * runtime can use its CA certificate. This may send a request, so the token's rights must be checked first.
   * @throws OperationalError `refused`
   */
  async check(method: MethodDefinition): Promise<void> {
    const verifier = this.#verifierOf(method);
    try {
      await verifier.check();
    } catch (error) {
      throw error instanceof OperationalError ? invalidMethod(error.message) : error;
    }
  }

  /** Finds out who the bearer is. @throws OperationalError `refused`, which never contains the bearer token. */
  async verify(method: MethodDefinition, bearerToken: string): Promise<LoginIdentity> {
    const jwt = bearerToken.trim();
    if (jwt.length > JWT_LENGTH_MAX) throw refused(`BearerToken is longer than ${JWT_LENGTH_MAX} characters`);
    if (!hasJwtForm(jwt)) throw refused("BearerToken must be a signed JWT");
    return this.#verifierOf(method).verify(jwt);
  }

  #verifierOf(method: MethodDefinition): Verifier {
    const config = parseMethodConfig(method);
    const key = JSON.stringify(config);
    let verifier = this.#verifiers.get(key);
    if (verifier === undefined) {
      verifier = config.type === "jwt" ? jwtVerifier(this.#host, config) : kubernetesVerifier(this.#host, config);
      this.#verifiers.set(key, verifier);
    }
    return verifier;
  }
}
