// Stores identical answer bodies once, so a replica keeps one copy for all tokens that see the same data.
import { equal } from "../../../src/util/bytes.ts";
import { crc32c } from "../../../src/util/crc32c.ts";

type Body = Uint8Array<ArrayBuffer>;

/** Reference-counted bodies. */
export class SharedBodies {
  /** The total size of the distinct bodies. */
  bytes = 0;
  readonly #byChecksum = new Map<number, Body>();
  readonly #uses = new Map<Body, { readonly checksum: number; count: number }>();

  /** Returns the copy to keep. Pass it to `release` later. */
  add(given: Body): Body {
    const checksum = this.#uses.get(given)?.checksum ?? crc32c(given);
    const known = this.#byChecksum.get(checksum);
    const body = known !== undefined && (known === given || equal(known, given)) ? known : given;
    const uses = this.#uses.get(body) ?? { checksum, count: 0 };
    if (uses.count++ === 0) {
      this.#uses.set(body, uses);
      this.#byChecksum.set(checksum, body);
      this.bytes += body.length;
    }
    return body;
  }

  release(body: Body): void {
    const uses = this.#uses.get(body);
    if (uses === undefined || --uses.count > 0) return;
    this.#uses.delete(body);
    if (this.#byChecksum.get(uses.checksum) === body) this.#byChecksum.delete(uses.checksum);
    this.bytes -= body.length;
  }
}
