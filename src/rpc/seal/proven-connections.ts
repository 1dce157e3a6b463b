// Saves encrypting a call twice. TLS carries calls in place of the seal, once both ends of a connection have proved
// that they have a gossip key.
//
// The proof is a probe: a sealed call that is addressed to nobody (sealed-peers.ts). Its body is the connection's TLS
// channel binding, and a sealed reply repeats it. No other connection has that binding, so a proof cannot be replayed,
// nor relayed by somebody who has only a certificate. An agent that cannot read the binding answers it as any other
// probe, and calls stay sealed.
import type { OutgoingConnection, TlsConnection } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { equal } from "../../util/bytes.ts";
import { NOBODY, type OpenedRequest, type RingKey, type Seal } from "./seal.ts";
import { OTHER_TARGET } from "./sealed-form.ts";

/** No call waits for a proof, so it may take as long as any link needs. */
const PROOF_MS = 60_000;

/** The caller's side. */
export class OutgoingProofs {
  readonly #seal: Seal;
  /** A proof counts only for one version of the keyring. */
  readonly #proofs = new WeakMap<OutgoingConnection, { readonly version: number; holds: boolean }>();

  constructor(seal: Seal) {
    this.#seal = seal;
  }

  isProven(connection: OutgoingConnection): boolean {
    const proof = this.#proofs.get(connection);
    return proof !== undefined && proof.holds && proof.version === this.#seal.version;
  }

  /** Does nothing if the connection has been tried with these keys. @param key one that the peer has too */
  async prove(connection: OutgoingConnection, path: string, key: RingKey): Promise<void> {
    const seal = this.#seal;
    if (this.#proofs.get(connection)?.version === seal.version) return;
    const proof = { version: seal.version, holds: false };
    this.#proofs.set(connection, proof);
    const { binding } = connection;
    const request = await seal.request(path, NOBODY, binding, key);
    try {
      const answer = await seal.openAnswer(path, request, await connection.call(path, request.bytes, PROOF_MS));
      if (answer === null) this.forget(connection);
      else proof.holds = answer.kind === OTHER_TARGET && equal(answer.body, binding);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      this.forget(connection);
    }
  }

  forget(connection: OutgoingConnection): void {
    this.#proofs.delete(connection);
  }
}

/** The listener's side. */
export class IncomingProofs {
  readonly #seal: Seal;
  readonly #keys = new WeakMap<TlsConnection, RingKey>();

  constructor(seal: Seal) {
    this.#seal = seal;
  }

  /** Returns true, and remembers it, if this call proves a key for the connection that it came on. */
  take(connection: TlsConnection, { message, key, body }: OpenedRequest): boolean {
    const isProof = equal(message.to, NOBODY) && equal(body, connection.binding);
    if (isProof) this.#keys.set(connection, key);
    return isProof;
  }

  /** A proof is "revoked" once its key has left the keyring. */
  stateOf(connection: TlsConnection): "unproven" | "proven" | "revoked" {
    const key = this.#keys.get(connection);
    if (key === undefined) return "unproven";
    return this.#seal.ring.includes(key) ? "proven" : "revoked";
  }
}
