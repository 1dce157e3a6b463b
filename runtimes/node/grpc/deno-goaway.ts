// Keeps an HTTP/2 peer's GOAWAY from ending the process on Deno. Its `node:http2` (2.9) destroys the session while
// nghttp2 is still reading that frame, so nghttp2 goes on in freed memory.
// https://github.com/denoland/deno/issues/36788
import type { Http2Session } from "node:http2";
import { setImmediate } from "node:timers";
import { CRASHES_ON_GOAWAY } from "../workarounds.ts";

/** After a GOAWAY on Deno, puts off the session's destruction until nghttp2 has returned. */
export function surviveGoaway(session: Http2Session): void {
  if (!CRASHES_ON_GOAWAY) return;
  session.once("goaway", () => {
    const destroy = session.destroy.bind(session);
    session.destroy = (error, code) => void setImmediate(destroy, error, code);
  });
}
