// On storage, a read is tried at once and starts over if it is long. So that one which is repeated is not billed
// twice each time, the latest long reads are remembered.
import type { QueryRequest } from "../../rpc/request.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";

const READS_MAX = 32;
/** A read is then tried at once again, because its keys may have been deleted. */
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
