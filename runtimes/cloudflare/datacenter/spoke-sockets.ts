// The sockets of spokes: client agents on machines that belong to this datacenter. Each holds a WebSocket open to show
// that it is alive (src/agent/pool/hub-pool.ts). Its member record is stored in the socket's attachment, and
// Cloudflare answers its pings.
import { CLOSED, SPOKE_PATH } from "../../../src/agent/pool/spoke-messages.ts";
import type { Anchor, AnchorLink } from "../../../src/platform.ts";
import type { ObjectSocket } from "../object-state.ts";
import { attach, attachmentOf, hangUp, type ObjectSockets, type SocketPurpose } from "./sockets.ts";

const NAME = "leaf";
const OPEN = 1;

interface Attachment {
  readonly id: string;
  readonly record: string;
  /** When the socket was opened, in epoch milliseconds. */
  readonly sinceMs: number;
}

/** Handles the sockets of spokes. */
export const spokes: SocketPurpose = {
  name: NAME,
  serves: (path) => path === SPOKE_PATH,
  admit: () => ({ attachment: { id: crypto.randomUUID(), record: "", sinceMs: Date.now() } satisfies Attachment }),
  message(socket, data, { running, sockets }) {
    if (typeof data === "string") running.agent.lan.hub?.message(linkOf(socket, sockets), data);
    else hangUp(socket, CLOSED.refused, "agents must send text frames");
  },
  closed(socket, _code, _reason, { running, sockets }) {
    running.agent.lan.hub?.closed(linkOf(socket, sockets));
  },
};

/** Shows the hub its spokes: each open socket is one link of the `Anchor`. */
export const hubOf = (sockets: ObjectSockets): Anchor => ({
  links: () => sockets.of(NAME).flatMap((socket) => (socket.readyState === OPEN ? [linkOf(socket, sockets)] : [])),
});

function linkOf(socket: ObjectSocket, sockets: ObjectSockets): AnchorLink {
  const { id, sinceMs } = attachmentOf<Attachment>(socket);
  return {
    id,
    get record() {
      return attachmentOf<Attachment>(socket).record;
    },
    get heardAtMs() {
      return Math.max(sinceMs, sockets.pingedAt(socket) ?? 0);
    },
    keep: (record) => attach(socket, { id, record, sinceMs } satisfies Attachment),
    send(text) {
      // Messages to a closing socket can be dropped.
      if (socket.readyState === OPEN) socket.send(text);
    },
    close: (code, reason) => hangUp(socket, code, reason),
  };
}
