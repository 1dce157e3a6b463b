// Caches the last piece of log of each run, for one survey of the archive (list-contents.ts). Several steps of a
// restore need the header of such a piece, and the replay then needs its entries. Each would otherwise fetch a megabyte
// again.
import type { Archive, Unpacked } from "./archive-and-encryption.ts";
import type { PieceHeader } from "./format.ts";

const BYTES_MAX = 8 * 1024 * 1024;

/** The cache. It cannot go stale, because pieces are never replaced, and each survey has a new one. */
export class LastPieces {
  /** How many pieces each run was last found to have, by its number. The next search starts there. */
  readonly counts: Map<number, number> = new Map();
  readonly #pieces = new Map<string, Unpacked<PieceHeader>>();
  #bytes = 0;

  /** The piece, if it has been kept. */
  find(name: string): Unpacked<PieceHeader> | undefined {
    return this.#pieces.get(name);
  }

  /** @throws ArchiveDamaged */
  async require(archive: Archive, name: string): Promise<Unpacked<PieceHeader>> {
    const piece = this.find(name) ?? (await archive.require<PieceHeader>(name));
    if (!this.#pieces.has(name)) this.#bytes += piece.size;
    this.#pieces.set(name, piece);
    for (const [oldest, { size }] of this.#pieces) {
      if (this.#bytes <= BYTES_MAX) break;
      this.#pieces.delete(oldest);
      this.#bytes -= size;
    }
    return piece;
  }
}
