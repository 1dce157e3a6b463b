// Runs the queries of a watch, and checks that the store was not restored or rebuilt between their answers.
import { noToken, type QueryEndpoint } from "../../endpoint/endpoint.ts";
import { federationGet, federationIdentify } from "../../endpoint/federation.ts";
import type { Answer, QueryOptions } from "../../rpc/answer.ts";
import { noLeader } from "../../rpc/errors.ts";
import { onAbort } from "../../rpc/request.ts";
import type { FeedPosition } from "./feed.ts";
import type { Context } from "../handler-context.ts";

/** How often an idle stream sends a progress message. Up to 1/16 is added as jitter. */
export const PROGRESS_MS = 25_000;
/** How long a stale watch waits for a leader to give the history an ID. */
const STALE_WAIT_MS = 1000;

/** Runs queries in the request's consistency mode. With an index, blocks at most until a progress message is due. */
export class Querier {
  readonly #context: Context;
  readonly #options: Pick<QueryOptions, "consistency" | "maxStaleMs">;
  /** The last contact of the most recent answer. */
  lastContactMs = 0;
  /** Whether the reader has been told that ACLs leave out rows. */
  #isFiltered = false;
  /** Identifies the rights that the most recent answer was filtered for. */
  #fingerprint: string | undefined;
  /** See `catchUp`. */
  #needsLeader = false;

  /** @throws OperationalError */
  constructor(c: Context) {
    this.#context = c;
    const { consistency, maxStaleMs } = c.queryOptions();
    this.#options = maxStaleMs === undefined ? { consistency } : { consistency, maxStaleMs };
  }

  /** @param needs see `QueryOptions`. */
  async ask<A, R>(
    endpoint: QueryEndpoint<A, R>,
    args: A,
    index: number,
    signal: AbortSignal,
    needs: Pick<QueryOptions, "takesRest" | "onlyNews"> = {},
  ): Promise<Answer<R>> {
    // A state may take many queries, and nobody reads the next one.
    signal.throwIfAborted();
    if (index > 0) this.#needsLeader = false;
    const read = {
      ...(this.#needsLeader ? { consistency: "default" as const } : this.#options),
      index,
      waitMs: PROGRESS_MS,
      fingerprint: this.#fingerprint,
      onGone: onAbort(signal),
      ...needs,
    };
    const answer = await this.#context.ask(endpoint, args, read);
    this.lastContactMs = answer.lastContactMs;
    if (endpoint.needs !== noToken) this.#fingerprint = answer.shared.fingerprint;
    return answer;
  }

  /**
   * Call it before a reader who may know more than this server gets a new state. Until the watch next waits, its reads
   * are not stale, so it goes back only if the leader has.
   * @throws OperationalError without a leader. The reader then still has its position.
   */
  async catchUp(signal: AbortSignal): Promise<void> {
    if (this.#options.consistency !== "stale") return;
    this.#needsLeader = true;
    await this.ask(federationGet, null, 0, signal);
  }

  /**
   * The field that tells the reader what the header of a plain read would, or "" if they know it.
   * @param holds whether the answer is the whole state, the whole list after a change, or only the changes
   */
  filteredField({ shared }: Answer<unknown>, holds: "state" | "list" | "changes"): string {
    const was = holds !== "state" && this.#isFiltered;
    this.#isFiltered = this.#context.filterHeaders(shared).length > 0 || (holds === "changes" && was);
    return this.#isFiltered === was ? "" : `,"Filtered":${this.#isFiltered}`;
  }
}

/** Ensures that the store's history has an ID, which distinguishes its positions from those of other histories. */
export async function ensureHistoryId(c: Context): Promise<boolean> {
  try {
    const written = Promise.resolve(c.command(federationIdentify, null));
    const isStale = c.queryOptions().consistency === "stale";
    await (isStale ? c.agent.timers.within(STALE_WAIT_MS, written, noLeader) : written);
    return true;
  } catch {
    // Without a leader the watch still works, but cannot be resumed.
    return false;
  }
}

/** False if the store was replaced or the token's rights have changed. The watch must then resend the full state. */
export const continues = ({ shared }: Answer<unknown>, place: FeedPosition): boolean =>
  shared.replaced !== true && shared.fingerprint === place.fingerprint;
