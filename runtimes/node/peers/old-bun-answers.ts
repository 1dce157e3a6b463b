// Answers other agents on `Bun.serve`, for Bun before 1.4.
import { Readable } from "node:stream";
import { concat } from "../../../src/util/bytes.ts";
import { apiIsElsewhere, isForeignPage, isPeerPath, type PeerHandle } from "../../peer-call-limits.ts";
import { CALL_BYTES_MAX } from "../../peer-frames.ts";
import { type LinkSink, PeerLink } from "../../peer-link.ts";
import { PACED_HEADER, serveStream, STREAM_PATH, STREAM_TYPE } from "../../peer-stream-server.ts";
import { callBodies, type IncomingCall } from "./call-body.ts";

/** Answers a request from another agent at IP address `from`. */
export async function servePeer(
  handle: PeerHandle,
  request: Request,
  from: string,
  refuses?: IncomingCall["refuses"],
): Promise<Response> {
  const elsewhere = apiIsElsewhere(new URL(request.url).pathname);
  if (elsewhere !== "") return new Response(elsewhere, { status: 400 });
  if (!isPeerPath(new URL(request.url).pathname)) return new Response(null, { status: 404 });
  if (request.method !== "POST") return new Response(null, { status: 405 });
  if (isForeignPage(request.headers.get("origin"), request.headers.get("sec-fetch-site")))
    return new Response(null, { status: 403 });
  const path = new URL(request.url).pathname;
  if (path === STREAM_PATH && request.body !== null) return streamed(handle, request.body, from);
  const call = { path, bytes: Number(request.headers.get("content-length") ?? Number.NaN), refuses };
  const answer = callBodies.refusal(call) ?? (await answerOf(request, call, (body) => handle(path, body, from)));
  if (typeof answer === "number") return new Response(null, { status: answer });
  return new Response(answer as Uint8Array<ArrayBuffer>, { headers: { "Content-Type": "application/octet-stream" } });
}

/** Reads the body, in one step if it is small, which is much faster. Returns its answer, or the status of a refusal. */
async function answerOf(
  request: Request,
  call: IncomingCall,
  handle: (body: Uint8Array) => Promise<Uint8Array>,
): Promise<Uint8Array | number> {
  if (call.bytes <= CALL_BYTES_MAX || request.body === null) return handle(new Uint8Array(await request.arrayBuffer()));
  return callBodies.answer(Readable.fromWeb(request.body as never), call, handle).catch(() => 413);
}

/** How much unread output the listener buffers per stream. */
const STREAM_BUFFER_BYTES = 64 * 1024;

/** Serves a stream. Calls arrive in the request body, and replies go out in the response body. */
function streamed(handle: PeerHandle, incoming: ReadableStream<Uint8Array>, from: string): Response {
  const reader = incoming.getReader();
  let outgoing: ReadableStreamDefaultController<Uint8Array> | null = null;
  const sink: LinkSink = {
    write(parts) {
      outgoing?.enqueue(concat(parts));
      return (outgoing?.desiredSize ?? 0) > 0;
    },
    close() {
      void reader.cancel().catch(() => {});
      try {
        outgoing?.close();
      } catch {
        // The stream's reader is already gone.
      }
    },
  };
  const link: PeerLink = serveStream(handle, { from, budget: callBodies.budget }, sink);
  const body = new ReadableStream<Uint8Array>(
    {
      start(controller) {
        outgoing = controller;
      },
      pull: () => link.drained(),
      cancel: () => link.close("the client has gone"),
    },
    { highWaterMark: STREAM_BUFFER_BYTES, size: (chunk) => chunk.length },
  );
  void (async () => {
    try {
      for (;;) {
        const { done, value } = await reader.read();
        if (done) break;
        link.chunk(value);
      }
      link.close("the client has ended it");
    } catch (error) {
      link.close((error as Error).message);
    }
  })();
  // The caller is waiting for the headers, which are only sent with the first body bytes.
  link.beat();
  return new Response(body as ReadableStream<Uint8Array<ArrayBuffer>>, {
    headers: {
      "Content-Type": STREAM_TYPE,
      "Cache-Control": "no-store, no-transform",
      [PACED_HEADER]: "1",
    },
  });
}
