// The value that both ends of one TLS connection know, and no other connection has (RFC 9266).
//
// Deno exports keying material (RFC 8446, section 7.5) only under a label of its own. It says so in the head of a
// stream, and the other end then uses that label too. A forged header gains nothing, since either value belongs to this
// connection alone.
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { EXPORTS_KEYS_ONLY_AS_FINISHED } from "../workarounds.ts";

const LABEL = "EXPORTER-Channel-Binding";
const DENO_LABEL = "EXPORTER_DENO_TLS_FINISHED_CLIENT";
const DENO_HEADER = "X-Proconsul-Binding: deno";
const BYTES = 32;

/** What this runtime adds to the head of a stream: a header with its line end, or nothing. */
export const BINDING_LINE: string = EXPORTS_KEYS_ONLY_AS_FINISHED ? `${DENO_HEADER}\r\n` : "";

/**
 * Null without TLS, on a runtime that cannot export it, and before TLS 1.3, where two connections can share one.
 * @param peerHead the head of the stream, as the other end sent it
 */
export function channelBinding(socket: Socket, side: "caller" | "listener", peerHead: string): Uint8Array | null {
  const tls = socket as Partial<TLSSocket>;
  if (tls.getProtocol?.() !== "TLSv1.3") return null;
  if (!EXPORTS_KEYS_ONLY_AS_FINISHED) {
    const label = peerHead.split("\r\n").includes(DENO_HEADER) ? DENO_LABEL : LABEL;
    return tls.exportKeyingMaterial?.(BYTES, label, Buffer.alloc(0)) ?? null;
  }
  const own = tls.getFinished?.();
  const peer = tls.getPeerFinished?.();
  // A runtime might return a fixed placeholder here, which would be the same on every connection.
  if (own?.length !== BYTES || peer?.length !== BYTES || own.equals(peer)) return null;
  return side === "caller" ? own : peer;
}
