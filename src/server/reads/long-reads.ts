// On storage, each row that is read is billed, so nothing counts a query's rows first. The read is tried at once, and
// starts over in turns if it proves long. That bills its first rows twice. So the latest long reads are remembered, and
// a repeat of one skips the first try.
import type { QueryRequest } from "../../rpc/request.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";

const READS_MAX = 32;
/** After this many skips, a read is tried at once again, because its keys may have been deleted. */
const SKIPS_MAX = 15;

/** The reads that were too long when they were last tried. */
export class LongReads {
  readonly #known = new TwoGenerationCache<string, { skips: number }>(READS_MAX);

  /** Returns what `read` does, which is null if it is long. A read that has just been long is not tried. */
  attempt<A, R, T>({ endpoint, args, token }: QueryRequest<A, R>, read: () => T | null): T | null {
    const shared = endpoint.key(args);
    if (shared === null) return read();
    // A token that sees few of the keys scans only those.
    const key = `${token} ${shared}`;
    const known = this.#known.get(key);
    if (known !== undefined && known.skips++ < SKIPS_MAX) return null;
    const answer = read();
    if (answer === null) this.#known.set(key, { skips: 0 });
    else this.#known.delete(key);
    return answer;
  }
}
