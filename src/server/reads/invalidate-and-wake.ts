// Keeps a server's cached answers and waiting queries in line with its store and its leadership.
import type { Change } from "../../state/change.ts";
import type { ServerPart } from "../server-part.ts";
import { Blocking, type BlockingHost } from "./blocking-queries.ts";

/** The part that wakes queries and drops answers. */
export class QueryInvalidation implements ServerPart {
  readonly blocking: Blocking;
  readonly #host: BlockingHost;

  constructor(host: BlockingHost) {
    this.#host = host;
    this.blocking = new Blocking(host);
  }

  changed(_changes: readonly Change[], topics: readonly string[], index: number): void {
    this.#host.watches.notify(topics, index);
  }

  applied(index: number): void {
    this.#host.cache.applied(index);
  }

  /** Cached answers can be out of date as soon as another server leads. */
  lost(): void {
    this.#host.cache.clear();
    this.blocking.abandon();
  }

  /** The cached answers may rely on this server being alone. */
  groupChanged(): void {
    this.#host.cache.clear();
  }

  /**
   * A migration has changed which system is the source of truth, so answers come from elsewhere or have other indexes.
   */
  fenceMoved(): void {
    this.#host.cache.clear();
    this.blocking.replaced();
  }

  replaced(): void {
    const { cache, gate, watches } = this.#host;
    cache.clear();
    gate.storeReplaced();
    this.blocking.replaced();
    watches.notifyAll();
  }

  stop(): void {
    this.blocking.release();
  }
}
