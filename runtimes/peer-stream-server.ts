// The listener's end of a stream: one connection that carries many calls from another agent. Passes each call to the
// agent and sends the replies in the order they finish.
import { MESSAGE_PATH } from "../src/rpc/wire/raft-message-sender.ts";
import { concat, lengthOf } from "../src/util/bytes.ts";
import { borrow, giveBack } from "../src/util/spare-buffers.ts";
import type { BodyBudget } from "./peer-body-budget.ts";
import { callBytesMax, isPeerPath, type PeerHandle } from "./peer-call-limits.ts";
import { realClock, type StreamClock } from "./peer-clock.ts";
import { BEAT, CALL, CANCEL, FAILED, type Frame, kept, PACED_CALL_BYTES_MAX, PART } from "./peer-frames.ts";
import { type LinkSink, PeerLink } from "./peer-link.ts";

/** The path that opens a stream. The request body and the response body each carry one direction. */
export const STREAM_PATH = "/rpc/1/stream";
/** The content type of both bodies. */
export const STREAM_TYPE = "application/x-proconsul-frames";

/** Callers send a heartbeat every three seconds or more often. After this much silence, the caller is presumed gone. */
const SILENCE_MS = 15_000;
/** While a frame arrives slowly, its sender hears of that this often. */
const PROGRESS_MS = 250;
/** Limit on calls in flight on one stream. */
const CALLS_MAX = 65_536;
/** A piece counts as at least this many bytes, because keeping it has a cost too. */
const PIECE_BYTES_MIN = 1024;

const decoder = new TextDecoder();

/** The caller of a stream, and the listener's limits. */
export interface ServedStream {
  /** Its IP address. */
  readonly from: string;
  /** Counts the calls that have not arrived whole, and so are not authenticated yet. */
  readonly budget: BodyBudget;
}

/** The pieces of one call so far. */
interface Arriving {
  readonly pieces: Uint8Array[];
  bytes: number;
  destroy(error: Error): void;
}

/**
 * Joins the pieces of a call. Raft copies what it keeps, so its calls can use a borrowed buffer that is reused
 * afterwards. Other handlers may keep views of the body.
 */
const joinCall = (path: string, pieces: readonly Uint8Array[]): Uint8Array =>
  path === MESSAGE_PATH ? concat(pieces, borrow(lengthOf(pieces))) : concat(pieces);

/** Serves one stream. Report received bytes, drains and closure to the returned link. */
export function serveStream(
  handle: PeerHandle,
  { from, budget }: ServedStream,
  sink: LinkSink,
  clock: StreamClock = realClock,
): PeerLink {
  const arriving = new Map<number, Arriving>();
  /** The calls under way whose callers still wait. */
  const wanted = new Set<number>();
  let underWay = 0;
  let toldMs = clock.now();
  const addPiece = ({ id, payload, rest }: Frame): void => {
    let call = arriving.get(id);
    if (call === undefined)
      arriving.set(id, (call = { pieces: [], bytes: 0, destroy: ({ message }) => link.close(message) }));
    const bytes = Math.max(PIECE_BYTES_MIN, payload.length + lengthOf(rest));
    if ((call.bytes += bytes) > PACED_CALL_BYTES_MAX) throw new Error("the call is too large");
    call.pieces.push(kept(payload), ...rest.map(kept));
    budget.grow(call, bytes);
  };
  const takePieces = (id: number): Uint8Array[] | undefined => {
    const call = arriving.get(id);
    if (call !== undefined) budget.release(call);
    arriving.delete(id);
    return call?.pieces;
  };
  const answer = ({ id, payload, rest }: Frame): void => {
    const pathEnd = 1 + (payload[0] ?? 0);
    if (pathEnd > payload.length || underWay >= CALLS_MAX)
      throw new Error("malformed call, or too many calls in flight");
    const path = decoder.decode(payload.subarray(1, pathEnd));
    const pieces = arriving.size === 0 ? undefined : takePieces(id);
    const last = payload.subarray(pathEnd);
    const body = pieces === undefined && rest.length === 0 ? last : joinCall(path, [...(pieces ?? []), last, ...rest]);
    if (!isPeerPath(path) || body.length > callBytesMax(path)) return link.say(FAILED, id);
    underWay += 1;
    wanted.add(id);
    handle(path, body, from).then(
      (reply) => {
        if (reply.buffer !== body.buffer) giveBack(body);
        underWay -= 1;
        if (wanted.delete(id) && !link.isClosed) link.answer(id, reply);
      },
      () => {
        underWay -= 1;
        if (wanted.delete(id) && !link.isClosed) link.say(FAILED, id);
      },
    );
  };
  const cancel = (id: number): void => {
    takePieces(id);
    wanted.delete(id);
  };
  const take = (frame: Frame): void => {
    const { kind } = frame;
    if (kind === CALL) answer(frame);
    else if (kind === BEAT) link.say(BEAT, frame.id);
    else if (kind === PART) addPiece(frame);
    else if (kind === CANCEL) cancel(frame.id);
    else throw new Error(`a frame of kind ${kind}`);
  };
  const heard = (isPartial: boolean): void => {
    if (!isPartial || clock.now() - toldMs < PROGRESS_MS) return;
    toldMs = clock.now();
    link.beat();
  };
  const ended = (): void => {
    for (const id of arriving.keys()) takePieces(id);
  };
  const link: PeerLink = new PeerLink(sink, { take, heard, ended }, false, clock);
  link.watch(SILENCE_MS / 3, () => SILENCE_MS);
  return link;
}
