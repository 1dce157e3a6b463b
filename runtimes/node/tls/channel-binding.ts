// The value that both ends of one TLS connection know, and no other connection has (RFC 9266).
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";

const LABEL = "EXPORTER-Channel-Binding";
const BYTES = 32;

/** Null without TLS, on Deno, which cannot export it, and before TLS 1.3, where two connections can share one. */
export function channelBinding(socket: Socket): Uint8Array | null {
  const tls = socket as Partial<TLSSocket>;
  if (tls.exportKeyingMaterial === undefined || tls.getProtocol?.() !== "TLSv1.3") return null;
  return tls.exportKeyingMaterial(BYTES, LABEL, Buffer.alloc(0));
}
