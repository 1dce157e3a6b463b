// Keeps the end of a stream in bounded memory, for the output of checks and handlers.
import { concat } from "./bytes.ts";

/** The last bytes of a stream. */
export class Tail {
  readonly #max: number;
  #chunks: Uint8Array[] = [];
  #kept = 0;
  total = 0;

  constructor(max: number) {
    this.#max = max;
  }

  push(chunk: Uint8Array): void {
    this.total += chunk.length;
    this.#chunks.push(chunk);
    this.#kept += chunk.length;
    while (this.#chunks.length > 1 && this.#kept - (this.#chunks[0] as Uint8Array).length >= this.#max)
      this.#kept -= (this.#chunks.shift() as Uint8Array).length;
  }

  bytes(): Uint8Array {
    const all = concat(this.#chunks);
    return all.slice(Math.max(0, all.length - this.#max));
  }
}
