// The listener's end of a stream. Passes each call to the agent and sends the replies in the order they finish.
import { isPeerPath, type PeerHandle } from "./peer-call-limits.ts";
import { BEAT, CALL, FAILED, type Frame } from "./peer-frames.ts";
import { type LinkSink, PeerLink } from "./peer-link.ts";

/** The path that opens a stream. The request body and the response body each carry one direction. */
export const STREAM_PATH = "/rpc/1/stream";
/** The content type of both bodies. */
export const STREAM_TYPE = "application/x-proconsul-frames";

/** Callers send a heartbeat every three seconds or more often. After this much silence, the caller is presumed gone. */
const SILENCE_MS = 15_000;
/** Limit on calls in flight on one stream. */
const CALLS_MAX = 65_536;

const decoder = new TextDecoder();

/**
 * Serves one stream. Report received bytes, drains and closure to the returned link.
 * @param from the caller's IP address
 */
export function serveStream(handle: PeerHandle, from: string, sink: LinkSink): PeerLink {
  let underWay = 0;
  const take = ({ kind, id, payload }: Frame): void => {
    if (kind === BEAT) {
      link.beat();
      return;
    }
    if (kind !== CALL || payload.length === 0) throw new Error(`a frame of kind ${kind}`);
    const pathEnd = 1 + (payload[0] as number);
    if (pathEnd > payload.length || underWay >= CALLS_MAX)
      throw new Error("malformed call, or too many calls in flight");
    const path = decoder.decode(payload.subarray(1, pathEnd));
    if (!isPeerPath(path)) {
      link.say(FAILED, id);
      return;
    }
    underWay += 1;
    handle(path, payload.subarray(pathEnd), from).then(
      (answer) => {
        underWay -= 1;
        if (!link.isClosed) link.answer(id, answer);
      },
      () => {
        underWay -= 1;
        if (!link.isClosed) link.say(FAILED, id);
      },
    );
  };
  const watch = setInterval(() => {
    if (performance.now() - link.heardMs > SILENCE_MS) link.close("the peer was silent for too long");
  }, SILENCE_MS / 3);
  watch.unref();
  const link = new PeerLink(sink, take, () => clearInterval(watch));
  return link;
}
