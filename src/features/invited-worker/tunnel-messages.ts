// The messages on a tunnel: a WebSocket that a server opens to a Worker, and over which the Worker calls that server.
import { sha256 } from "@noble/hashes/sha2.js";
import { decodeBase64 } from "../../util/base64.ts";
import { concat, utf8 } from "../../util/bytes.ts";
import { KEY_HEADER } from "./invitation.ts";

/** A piece of a call, or of its reply. */
export interface TunnelPart {
  readonly type: "part";
  readonly id: string;
  /** It is "" in a reply. */
  readonly path: string;
  readonly data: Uint8Array;
  readonly isLast: boolean;
}

/** `welcome` is the Worker's first message. `changed` asks it to replicate. */
export type TunnelMessage =
  | TunnelPart
  | { readonly type: "welcome"; readonly proof: string }
  | { readonly type: "changed" };

/** Only a whole frame shows that a link is alive. This much takes under six seconds at the lowest rate. */
export const PART_BYTES: number = 8 * 1024;
const BODY_BYTES_MAX = 32 * 1024 * 1024;

/** What one side shows to prove that it has the Worker's replication token. */
export const proofOf = (side: "server" | "worker", token: string): string =>
  sha256(utf8(`tunnel ${side} ${token}`)).toHex();

/** The headers of a server's request to the tunnel's path. */
export function keyHeaders(token: string): Record<string, string> {
  const key = proofOf("server", token);
  return { Authorization: `Bearer ${key}`, [KEY_HEADER]: key };
}

/** The text of a frame. */
export const encodeTunnelMessage = (message: TunnelMessage): string =>
  JSON.stringify(message.type === "part" ? { ...message, data: message.data.toBase64() } : message);

/** Null if the frame is malformed. */
export function decodeTunnelMessage(frame: string): TunnelMessage | null {
  try {
    const { type, id, path, data, isLast, proof } = JSON.parse(frame) as Record<string, unknown>;
    if (type === "changed") return { type };
    if (type === "welcome" && typeof proof === "string") return { type, proof };
    if (type !== "part" || typeof id !== "string" || typeof path !== "string" || typeof data !== "string") return null;
    return { type, id, path, data: decodeBase64(data), isLast: isLast === true };
  } catch {
    return null;
  }
}

/** Sends a call in parts. No other part comes between them, because a server joins only one call at a time. */
export function sendParts(socket: { send(text: string): void }, id: string, path: string, body: Uint8Array): void {
  for (let at = 0; at === 0 || at < body.length; at += PART_BYTES) {
    const end = at + PART_BYTES;
    socket.send(
      encodeTunnelMessage({ type: "part", id, path, data: body.subarray(at, end), isLast: end >= body.length }),
    );
  }
}

/** Joins the parts of one body after another. */
export class PartReader {
  #id = "";
  #parts: Uint8Array[] = [];
  #bytes = 0;

  /** Returns null until the last part. */
  read({ id, data, isLast }: TunnelPart): Uint8Array | "too large" | null {
    if (id !== this.#id) {
      this.#id = id;
      this.#parts = [];
      this.#bytes = 0;
    }
    this.#bytes += data.length;
    const fits = this.#bytes <= BODY_BYTES_MAX;
    if (fits) this.#parts.push(data);
    if (!isLast) return null;
    const parts = this.#parts.splice(0);
    return fits ? concat(parts) : "too large";
  }
}
