// WebSockets with custom request headers. Node, Bun and Deno all accept them in the constructor's second argument,
// although that is not standard.
import type { Socket, SocketListener } from "../../src/platform.ts";

type WebSocketWithHeaders = new (url: string, options: { headers: Readonly<Record<string, string>> }) => WebSocket;

const LOST = 1006;

/** Opens a WebSocket and reports its events to `listener`. */
export function openWebSocket(
  url: string,
  headers: Readonly<Record<string, string>>,
  listener: SocketListener,
): Socket {
  const socket = new (WebSocket as unknown as WebSocketWithHeaders)(url, { headers });
  let why = "";
  let isClosed = false;
  const closed = (code: number, reason: string): void => {
    if (isClosed) return;
    isClosed = true;
    listener.closed(code, reason);
  };
  socket.addEventListener("open", () => listener.opened());
  socket.addEventListener("message", ({ data }: MessageEvent<unknown>) => {
    if (typeof data === "string") listener.message(data);
  });
  socket.addEventListener("error", (event) => {
    why = (event as Event & { message?: string }).message ?? "";
  });
  socket.addEventListener("close", ({ code, reason }) =>
    closed(code === 0 ? LOST : code, reason === "" ? why : reason),
  );
  return {
    send(text) {
      if (socket.readyState === WebSocket.OPEN) socket.send(text);
    },
    close(code, reason) {
      isClosed = true;
      // A client may only send close code 1000, or 3000 and above.
      socket.close(code >= 3000 ? code : 1000, reason);
    },
  };
}
