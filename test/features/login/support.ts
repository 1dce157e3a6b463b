// An authenticator with a manual clock and a mock in place of the network, and signers of JWTs.
import { exportJWK, exportSPKI, generateKeyPair, SignJWT } from "jose";
import assert from "node:assert/strict";
import { inspect } from "node:util";
import type { MethodDefinition } from "../../../src/features/login/config-and-algorithms.ts";
import { Authenticator } from "../../../src/features/login/verifiers/authenticator.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { HttpProbe } from "../../../src/platform.ts";

/** The start of the manual clock, in seconds. It is far from the real time, so that use of the real clock shows. */
export const NOW = 1_000_000_000;

export class World {
  readonly authenticator: Authenticator;
  readonly requests: Request[] = [];
  reply: (request: Request) => Response | Promise<Response> = () => new Response("", { status: 404 });
  readonly #timers: Timers;
  #elapsedMs = 0;

  constructor(http?: HttpProbe) {
    const now = (): number => this.#elapsedMs;
    const fetch = async (request: Request): Promise<Response> => {
      this.requests.push(request);
      return this.reply(request);
    };
    this.#timers = new Timers({ now, wakeAt: () => {} });
    this.authenticator = new Authenticator({
      platform: { now, wall: () => NOW * 1000 + now(), fetch, http },
      timers: this.#timers,
    });
  }

  advance(ms: number): void {
    this.#elapsedMs += ms;
    this.#timers.wake();
  }

  /** Asserts that a login fails, and that no part of the JWT is in the error. */
  async refuses(method: MethodDefinition, jwt: string, message: RegExp): Promise<void> {
    const attempt = this.authenticator.verify(method, jwt);
    await assert.rejects(attempt, { code: "refused", message });
    const shown = inspect(await attempt.catch((error: unknown) => error));
    for (const part of jwt.split(".")) assert.ok(part.length < 8 || !shown.includes(part.slice(0, 8)), shown);
  }
}

export interface Signer {
  pem: string;
  jwk: object;
  sign(claims?: object): Promise<string>;
}

export async function signer(alg = "ES256", kid?: string): Promise<Signer> {
  const { publicKey, privateKey } = await generateKeyPair(alg);
  return {
    pem: await exportSPKI(publicKey),
    jwk: { ...(await exportJWK(publicKey)), kid },
    sign: (claims) =>
      new SignJWT({ iat: NOW, exp: NOW + 86_400, ...claims }).setProtectedHeader({ alg, kid }).sign(privateKey),
  };
}
