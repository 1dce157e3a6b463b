// Reads and verifies the tar of snapshot-tar.ts. A Worker loads this only when it is given a snapshot.
import { OperationalError } from "../types/error.ts";
import { bulkSha256 } from "./bulk-sha256.ts";
import { concat, text } from "./bytes.ts";
import { META, type SnapshotMeta, STATE, SUMS } from "./snapshot-tar.ts";
import { TarReader } from "./tar-reader.ts";

/** The size limit for files other than the state, which are small in a valid tar. */
const SIDE_FILE_MAX = 1024 * 1024;

/** Reads and verifies a tar incrementally, without buffering the state. */
export class SnapshotTarReader {
  readonly #tar = new TarReader();
  readonly #sums = new Map<string, string>();
  readonly #side = new Map<string, Uint8Array>();
  #name = "";
  #hash = bulkSha256();
  #pieces: Uint8Array[] = [];
  #stateSize = 0;

  /** The size of `state.bin` according to its header, or 0 before that header. */
  get stateSize(): number {
    return this.#stateSize;
  }

  /**
   * Consumes a chunk and returns the parts that belong to `state.bin`.
   * @throws OperationalError `invalid-request` if the input is not a snapshot.
   */
  push(chunk: Uint8Array): Uint8Array[] {
    const state: Uint8Array[] = [];
    for (const event of this.#tar.push(chunk)) {
      if (event.type === "entry") this.#begin(event.entry.name, event.entry.size);
      else if (event.type === "entry-end") this.#end();
      else {
        this.#hash.update(event.bytes);
        if (this.#name === STATE) state.push(event.bytes);
        else this.#pieces.push(event.bytes.slice());
      }
    }
    return state;
  }

  /**
   * Verifies the tar. Call it at the end of the input.
   * @throws OperationalError `invalid-request` if a file is missing or a checksum is wrong.
   */
  finish(): SnapshotMeta {
    this.#tar.end();
    const metaBytes = this.#side.get(META);
    const listed = this.#side.get(SUMS);
    if (metaBytes === undefined) throw refused(`it has no ${META}`);
    if (!this.#sums.has(STATE)) throw refused(`it has no ${STATE}`);
    if (listed === undefined) throw refused(`it has no ${SUMS}`);
    const expected = parseSums(text(listed));
    for (const [name, sum] of this.#sums) {
      if (name === SUMS) continue;
      if (expected.get(name) !== sum) throw refused(`the checksum of ${name} is not the one in ${SUMS}`);
    }
    for (const name of expected.keys())
      if (!this.#sums.has(name)) throw refused(`${SUMS} lists ${name}, which is missing`);
    return parseMeta(text(metaBytes));
  }

  #begin(name: string, size: number): void {
    if (name !== META && name !== STATE && name !== SUMS) throw refused(`unexpected file ${JSON.stringify(name)}`);
    if (this.#sums.has(name)) throw refused(`${name} appears twice`);
    if (name !== STATE && size > SIDE_FILE_MAX) throw refused(`${name} is too large`);
    if (name === STATE) this.#stateSize = size;
    this.#name = name;
    this.#hash = bulkSha256();
    this.#pieces = [];
  }

  #end(): void {
    this.#sums.set(this.#name, this.#hash.digest().toHex());
    if (this.#name !== STATE) this.#side.set(this.#name, concat(this.#pieces));
  }
}

function parseSums(list: string): Map<string, string> {
  const sums = new Map<string, string>();
  for (const line of list.split("\n")) {
    if (line === "") continue;
    const [, sum, name] = /^([0-9a-fA-F]{64}) [ *](.+)$/.exec(line) ?? [];
    if (sum === undefined || name === undefined) throw refused(`bad line in ${SUMS}`);
    sums.set(name, sum.toLowerCase());
  }
  return sums;
}

function parseMeta(json: string): SnapshotMeta {
  let meta: unknown;
  try {
    meta = JSON.parse(json);
  } catch {
    throw refused(`${META} is not valid JSON`);
  }
  const { Index, Term, ID } = (meta ?? {}) as Partial<SnapshotMeta>;
  if (typeof Index !== "number" || typeof Term !== "number" || typeof ID !== "string")
    throw refused(`${META} lacks index, term or id`);
  return meta as SnapshotMeta;
}

function refused(why: string): OperationalError {
  return new OperationalError("invalid-request", `not a snapshot archive: ${why}`);
}
