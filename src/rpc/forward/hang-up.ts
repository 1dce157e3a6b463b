// Ends a forwarded read whose caller has left. Calls share a connection, so the server cannot notice that by itself.
// The query carries an id, and a second call names the ids that are no longer wanted. That call is only a hint: if it
// is lost, the query runs to its end. A blocking query is forwarded in slices of up to 30 s (`query-slices.ts`), so it
// ends with the current one.
import type { Timers } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";
import { InFlight } from "../../util/in-flight.ts";
import type { QueryOptions } from "../answer.ts";
import { isRequestId, type RequestId } from "./deduplicate-commands.ts";
import type { Peer, PeerClient } from "../wire/peer-calls.ts";
import { type AnyRequest, onGoneOf } from "../request.ts";

/** The name of the call whose arguments are the ids of abandoned queries. */
export const HANG_UP = "hang-up";

/** True for the reply to an abandoned query. It says nothing bad about the server. */
export const isHungUp = (error: unknown): boolean => error instanceof OperationalError && error.subcode === "hung-up";

/** The ids that each agent is about to send, by server. */
const unsent = new WeakMap<PeerClient, Map<string, RequestId[]>>();

/** Reports an abandoned query. Those that end together share one call. */
export function hangUp(
  client: PeerClient,
  peer: Peer,
  id: RequestId,
  send: (ids: RequestId[]) => Promise<unknown>,
): void {
  const byServer = unsent.getOrInsertComputed(client, () => new Map());
  if (byServer.get(peer.address)?.push(id) !== undefined) return;
  const ids = [id];
  byServer.set(peer.address, ids);
  Promise.resolve()
    .then(() => {
      byServer.delete(peer.address);
      return send(ids);
    })
    .catch(() => {});
}

/** Tells a query that its caller has left. */
export type OnGone = NonNullable<QueryOptions["onGone"]>;

/**
 * A client that has closed only its sending side looks gone, but still reads. So a hang-up is passed on only after this
 * time, and work that is done by then is still answered.
 */
const SHORT_READ_MS = 250;

/** How a read that may take long learns that its caller has left. Undefined for the other requests. */
export function onGoneIfLong(request: AnyRequest, timers: Timers | undefined): OnGone | undefined {
  const { endpoint, read, isReceived } = request;
  if (endpoint.kind === "query" && read.index > 0) return read.onGone;
  const isSearch = endpoint.kind === "query" && (endpoint.search !== undefined || read.at !== undefined);
  const mayBeLong = isSearch || (endpoint.kind === "action" ? !endpoint.isWrite : endpoint.wide !== undefined);
  const onGone = mayBeLong ? onGoneOf(request) : undefined;
  if (onGone === undefined) return undefined;
  if (isSearch || isReceived === true) return (gone) => onGone(gone, true);
  if (timers === undefined) return undefined;
  return (gone) => {
    let forget: (() => void) | undefined;
    const timer = timers.after(SHORT_READ_MS, () => void (forget = onGone(gone, true)));
    return () => {
      timers.cancel(timer);
      forget?.();
    };
  };
}

/** The long queries that other agents have open at one server. */
export class OpenQueries {
  readonly #open = new InFlight<string, () => void>();

  /**
   * Runs a read. A hang-up ends it only while it waits or does long work: a client may still want a short one.
   * @throws OperationalError as `query`, or one for which `isHungUp` is true.
   */
  run<T>(from: string, id: RequestId, query: (onGone: OnGone) => Promise<T>): Promise<T> {
    const key = keyOf(from, id);
    return new Promise((resolve, reject) => {
      const listeners = new Map<() => void, boolean>();
      let isGone = false;
      const forget = (): void => void (this.#open.get(key) === end && this.#open.delete(key));
      const end = (): void => {
        isGone = true;
        forget();
        for (const [gone, isHint] of listeners) {
          listeners.delete(gone);
          if (!isHint) reject(new OperationalError("refused", "the caller has left", { subcode: "hung-up" }));
          gone();
        }
      };
      this.#open.set(key, end);
      const answer = query((gone, isHint = false) => {
        listeners.set(gone, isHint);
        // The query was held, for example for its token, and starts to wait only now.
        if (isGone) void Promise.resolve().then(end);
        return () => void listeners.delete(gone);
      });
      answer.then(resolve, reject);
      answer.then(forget, forget);
    });
  }

  /** Ends the queries that the arguments of a `HANG_UP` call name. It ignores all else. */
  hangUp(from: string, ids: unknown): void {
    if (Array.isArray(ids)) for (const id of ids) if (isRequestId(id)) this.#open.get(keyOf(from, id))?.();
  }
}

const keyOf = (from: string, [bootId, number]: RequestId): string => `${from} ${bootId} ${number}`;
