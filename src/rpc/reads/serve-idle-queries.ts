// Waits for another agent's idle blocking queries (`idle-queries.ts`). Each runs as if it had been forwarded alone,
// with its own token. The reply has no answers, only the positions of the queries that have ended.
import { encode } from "../../codec/value.ts";
import type { Timers } from "../../host/timers.ts";
import { type Answer, decidingIndex } from "../answer.ts";
import { isRequestId } from "../forward/deduplicate-commands.ts";
import type { WireRequest } from "../forward/forward-request.ts";
import type { OnGone, OpenQueries } from "../forward/hang-up.ts";
import { malformedCall } from "../errors.ts";
import { alreadyGone, type QueryRequest } from "../request.ts";

/** The name of the call. */
export const IDLE_QUERIES = "idle-queries";
/** The most queries in one call. */
export const IDLE_QUERIES_MAX = 512;
const WAIT_MS_MAX = 240_000;

/** An encoded call, and the index of the data in the caller's answer to it. */
export type IdleQuery = readonly [call: Uint8Array, index: number];

/** A query's position in the call, and whether it ends whatever its index is, as after a restore. */
export type EndedQuery = readonly [position: number, isReplaced: boolean];

/** The server that waits. */
export interface IdleQueryHost {
  readonly timers: Timers;
  readonly open: OpenQueries;
  /** @throws OperationalError if the call is not a query that its caller may make. */
  admit(call: Uint8Array, onGone: OnGone): Promise<QueryRequest<unknown, unknown>>;
  query(request: QueryRequest<unknown, unknown>): Answer<unknown> | Promise<Answer<unknown>>;
}

/** Replies when a query ends, the time is up or the next call replaces this one. @throws if it is malformed. */
export function answerIdleQueries(host: IdleQueryHost, from: string, { id, args }: WireRequest): Promise<Uint8Array> {
  const { timers, open } = host;
  const { queries, waitMs, replaces } = (args ?? {}) as Record<string, unknown>;
  const isList = Array.isArray(queries) && queries.length <= IDLE_QUERIES_MAX;
  if (!isRequestId(id) || !isList || typeof waitMs !== "number" || !(waitMs >= 0)) throw malformedCall();
  open.hangUp(from, [replaces]);
  return open.run(from, id, async (onReplaced) => {
    const ended: EndedQuery[] = [];
    const listeners = new Set<() => void>();
    let isOver = false;
    const onGone: OnGone = (gone) => {
      if (isOver) return alreadyGone(gone);
      listeners.add(gone);
      return () => void listeners.delete(gone);
    };
    await new Promise<void>((resolve) => {
      const timer = timers.after(Math.min(waitMs, WAIT_MS_MAX), resolve);
      listeners.add(() => timers.cancel(timer)).add(onReplaced(resolve, true));
      for (const [at, query] of (queries as IdleQuery[]).entries()) {
        // One write may end several queries, so the reply waits for the next turn.
        const end = (isReplaced: boolean): void =>
          void (!isOver && ended.push([at, isReplaced]) === 1 && timers.after(0, resolve));
        untilNews(host, query, onGone).then(end, () => end(false));
      }
    });
    isOver = true;
    for (const gone of listeners) gone();
    return encode(ended);
  });
}

/** Resolves to true if the answer was replaced. */
async function untilNews(host: IdleQueryHost, [call, index]: IdleQuery, onGone: OnGone): Promise<boolean> {
  const request = await host.admit(call, onGone);
  // A restore between two calls may have lowered the index, which would not end the wait.
  const { shared, knownLeader } = await host.query({ ...request, read: { ...request.read, index: 0 } });
  const rise = Math.max(1, decidingIndex(shared.read, "quiet")) - Math.max(1, index);
  if (!knownLeader || rise !== 0) return rise < 0;
  const answer = await host.query({ ...request, read: { ...request.read, waitMs: 2 * WAIT_MS_MAX } });
  return answer.shared.replaced === true;
}
