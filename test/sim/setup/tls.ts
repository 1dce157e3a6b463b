// A model of TLS between agents. Each side verifies the other's certificate by its own clock, and the product's policy
// then decides. Every call has a handshake, so an expiry hurts at once, while a real connection would outlive it.
import type { AgentConfig } from "../../../src/config/config-types.ts";
import type { AgentTls } from "../../../src/platform.ts";
import { callerRefusal, gossipRefusal, type PeerCredential, serverRefusal } from "../../../src/rpc/seal/tls-policy.ts";
import { assert } from "../../../src/util/assert.ts";
import type { NodeClock } from "../node-clock.ts";
import { certificatesOf, type ModelCertificate, publicKeyOf } from "./cryptography.ts";

/** A call on this path stands for a handshake that verifies nothing, and after which nothing is sent. */
export const HANDSHAKE_PATH = "/handshake";

export const isValidAt = ({ notBeforeMs, notAfterMs }: ModelCertificate, wallMs: number): boolean =>
  wallMs >= notBeforeMs && wallMs <= notAfterMs;

/** The TLS of one run of a process. */
export class SimTls implements AgentTls {
  /** What it presents, in PEM. */
  chain = "";
  leaf: ModelCertificate | null = null;
  /** Called before a certificate is replaced. */
  onCertificate: ((next: ModelCertificate) => void) | null = null;
  readonly #config: AgentConfig;
  readonly #root: ModelCertificate;
  readonly #clock: NodeClock;

  /** @param authority the content of `ca_file` */
  constructor(config: AgentConfig, authority: string, clock: NodeClock) {
    this.#config = config;
    this.#root = certificatesOf(authority)[0]!;
    this.#clock = clock;
  }

  setCertificate(chain: string, key: string): void {
    const leaf = certificatesOf(chain)[0]!;
    assert(leaf.publicKey === publicKeyOf(key), "a certificate belongs to its key");
    this.onCertificate?.(leaf);
    this.chain = chain;
    this.leaf = leaf;
  }

  setRoots(): void {}

  expiries(): ReturnType<AgentTls["expiries"]> {
    return this.leaf === null ? [] : [{ kind: "cert", file: "", expiresAtMs: this.leaf.notAfterMs }];
  }

  fetchGateway(): Promise<Response> {
    return Promise.reject(new TypeError("fetch failed: the simulation has no gateway"));
  }

  /** Why a call from this process to another one fails, or null. */
  refusal(called: SimTls, path: string): string | null {
    if (called.leaf === null) return "it has no certificate";
    if (path === HANDSHAKE_PATH) return null;
    const config = this.#config;
    const peer = this.credentialOf(called);
    const isGossip = path.startsWith("/gossip/");
    const why = isGossip ? gossipRefusal(config, peer, path) : serverRefusal(config, peer, config.datacenter);
    return why ?? callerRefusal(called.#config, called.credentialOf(this), path);
  }

  /** What another process proves to this one. */
  credentialOf({ leaf }: SimTls): PeerCredential {
    const wallMs = this.#clock.wall();
    if (leaf === null) return { kind: "anonymous", why: "it has no certificate" };
    if (leaf.signer !== this.#root.publicKey) return { kind: "anonymous", why: "another authority signed for it" };
    if (!isValidAt(leaf, wallMs) || !isValidAt(this.#root, wallMs))
      return {
        kind: "anonymous",
        why: `its certificate ${wallMs > leaf.notAfterMs ? "has expired" : "is not valid yet"}`,
      };
    return { kind: "verified", dnsNames: leaf.dnsNames, uris: [], isIssued: false };
  }
}
