// Agents on machines as clients of an object's datacenter: each holds a WebSocket open to it, by which the object knows that they
// live (src/agent/pool/anchor-pool.ts). What an agent has said of itself is its socket's attachment; its pings are answered by the platform.
import { CLOSED, LEAF_PATH } from "../../../src/agent/pool/leaf-messages.ts";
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

/** Sockets of agents. */
export const leaves: SocketPurpose = {
  name: NAME,
  serves: (path) => path === LEAF_PATH,
  admit: () => ({ attachment: { id: crypto.randomUUID(), record: "", sinceMs: Date.now() } satisfies Attachment }),
  message(socket, data, { running, sockets }) {
    if (typeof data === "string") running.agent.lan.anchor?.message(linkOf(socket, sockets), data);
    else hangUp(socket, CLOSED.refused, "agents send text");
  },
  closed(socket, _code, _reason, { running, sockets }) {
    running.agent.lan.anchor?.closed(linkOf(socket, sockets));
  },
};

/** An object as the anchor of agents. */
export const anchorOf = (sockets: ObjectSockets): Anchor => ({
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
      // Of one that is being closed nobody needs to hear.
      if (socket.readyState === OPEN) socket.send(text);
    },
    close: (code, reason) => hangUp(socket, code, reason),
  };
}
