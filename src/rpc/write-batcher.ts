// A follower collects the writes from one turn of the event loop and forwards them to its leader in one call. Each
// write keeps its own ID, token and result.
import { mayBatch } from "../endpoint/endpoint.ts";
import {
  batchItem,
  type BatchOutcome,
  batchResult,
  callBatch,
  callCommand,
  type CallTarget,
} from "./forward-request.ts";
import { notLeader } from "./errors.ts";
import type { CommandRequest } from "./request.ts";
import { type UpstreamHost, whileUpstream } from "./forward-in-datacenter.ts";

/** A batch is sent before it would exceed this size, so that it fits in one frame of a stream. */
const BATCH_BYTES_MAX = 512 * 1024;

interface Waiting {
  readonly request: CommandRequest<unknown, unknown>;
  readonly bytes: Uint8Array;
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

interface Batch {
  readonly target: CallTarget;
  readonly writes: Waiting[];
  bytes: number;
}

/** The forwarded writes of one server. */
export class WriteBatcher {
  readonly #host: UpstreamHost;
  #open: Batch | null = null;

  constructor(host: UpstreamHost) {
    this.#host = host;
  }

  /** Forwards a write with an ID to the leader. @throws as `callCommand` and `whileUpstream`. */
  send<A, R>(target: CallTarget, request: CommandRequest<A, R>): Promise<R> {
    const { endpoint, args } = request;
    // A renewal must not wait behind the large values of a batch.
    if (endpoint.isRepeatable === true || !mayBatch(endpoint, args)) return this.#sendAlone(target, request);
    const bytes = batchItem(request);
    let batch = this.#open;
    if (batch === null || batch.target.peer.id !== target.peer.id || batch.bytes + bytes.length > BATCH_BYTES_MAX)
      batch = this.#openBatch(target);
    batch.bytes += bytes.length;
    const { writes } = batch;
    return new Promise((resolve, reject) => writes.push({ request, bytes, resolve, reject }));
  }

  #openBatch(target: CallTarget): Batch {
    const batch: Batch = { target, writes: [], bytes: 0 };
    this.#open = batch;
    this.#host.timers.after(0, () => {
      if (this.#open === batch) this.#open = null;
      void this.#sendBatch(batch);
    });
    return batch;
  }

  async #sendBatch({ target, writes }: Batch): Promise<void> {
    let outcomes: readonly BatchOutcome[] | null = null;
    try {
      if (writes.length > 1) {
        const items = writes.map(({ bytes }) => bytes);
        outcomes = await this.#call(target, () => callBatch(target, items));
      }
    } catch (error) {
      for (const { reject } of writes) reject(error);
      return;
    }
    for (const [at, { request, resolve, reject }] of writes.entries()) {
      const outcome = outcomes?.[at] ?? null;
      try {
        resolve(outcome === null ? this.#sendAlone(target, request) : batchResult(outcome));
      } catch (error) {
        reject(error);
      }
    }
  }

  #sendAlone<A, R>(target: CallTarget, request: CommandRequest<A, R>): Promise<R> {
    return this.#call(target, () => callCommand(target, request));
  }

  #call<T>({ peer }: CallTarget, call: () => Promise<T>): Promise<T> {
    // The leader may have changed while the write waited here. It has not run, so the route can retry it.
    if (this.#host.upstream.peer?.id !== peer.id) return Promise.reject(notLeader());
    return whileUpstream(this.#host, peer, true, call());
  }
}
