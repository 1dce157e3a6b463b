// The wire format of sealed calls and replies. Only the body is encrypted. The whole message is authenticated together
// with the path and, for a reply, the request's nonce.
//   magic 4 · version 1 · kind 1 · key 8 · from 16 · to 16 · nonce (time 6, counter 6) · length 1, name · body, tag
// `from` and `to` are boot IDs: 16 random bytes that an agent generates at every start. A notice is neither encrypted
// nor authenticated: magic, version, kind, reason.
import { OperationalError } from "../../types/error.ts";
import { isUtf8, text, utf8 } from "../../util/bytes.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";

const VERSION = 1;
/** The first byte cannot start UTF-8 text or an unencrypted call. */
const MAGIC = [0xf5, 0x50, 0x43, 0x53] as const;

/** Message kind: a call. */
export const REQUEST = 1;
/** Message kind: a reply. */
export const ANSWER = 2;
/** Message kind: the call was decrypted but refused. */
export const REFUSAL = 3;
/** Message kind: the call was addressed to a different run. */
export const OTHER_TARGET = 4;
const NOTICE = 5;

/** Notice: no installed key decrypts the call. */
export const NOT_OURS = 1;
/** Notice: the call has an unknown format. */
export const UNREADABLE = 2;
/** Notice: the agent has no key. */
export const NO_KEY = 3;

/** The length of a key id, which is a prefix of the shared key's hash. */
export const KEY_ID_BYTES = 8;
/** The length of a boot ID. */
export const BOOT_ID_BYTES = 16;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const KEY_AT = 6;
const FROM_AT = KEY_AT + KEY_ID_BYTES;
const TO_AT = FROM_AT + BOOT_ID_BYTES;
const NONCE_AT = TO_AT + BOOT_ID_BYTES;
const NAME_AT = NONCE_AT + NONCE_BYTES;
const NAME_BYTES_MAX = 255;
const NOTICE_BYTES = 7;
const TWO_32 = 0x1_0000_0000;

/** The header before the ciphertext. Byte fields may be views. */
export interface SealedHead {
  kind: number;
  keyId: Uint8Array;
  from: Uint8Array;
  to: Uint8Array;
  /** Milliseconds since the epoch by the sender's clock. */
  timeMs: number;
  /** The sequence number within the sender's run. */
  counter: number;
  /** The sender's display name. */
  name: string;
}

/** A parsed message. */
export interface SealedMessage extends SealedHead {
  /** The bytes of the head. */
  head: Uint8Array;
  nonce: Uint8Array;
  sealed: Uint8Array;
}

/** True if the bytes start with the magic number of sealed messages. */
export function isSealed(bytes: Uint8Array): boolean {
  return bytes[0] === MAGIC[0] && bytes[1] === MAGIC[1] && bytes[2] === MAGIC[2] && bytes[3] === MAGIC[3];
}

/** Builds the associated data (AAD): head, path and request nonce. Only the first `headBytes` are sent. */
export function encodeHead(head: SealedHead, path: string, request: Uint8Array | null): EncodedHead {
  const name = nameBytes(head.name);
  const headBytes = NAME_AT + 1 + name.length;
  const pathBytes = cachedUtf8(path);
  const aad = new Uint8Array(headBytes + pathBytes.length + (request?.length ?? 0));
  aad.set(MAGIC);
  aad[4] = VERSION;
  aad[5] = head.kind;
  aad.set(head.keyId, KEY_AT);
  aad.set(head.from, FROM_AT);
  aad.set(head.to, TO_AT);
  writeUint48(aad, NONCE_AT, head.timeMs);
  writeUint48(aad, NONCE_AT + 6, head.counter);
  aad[NAME_AT] = name.length;
  aad.set(name, NAME_AT + 1);
  aad.set(pathBytes, headBytes);
  if (request !== null) aad.set(request, headBytes + pathBytes.length);
  return { aad, headBytes, nonce: aad.subarray(NONCE_AT, NAME_AT) };
}
/** The associated data, the length of the head within it, and a view of the nonce. */
export interface EncodedHead {
  aad: Uint8Array;
  headBytes: number;
  nonce: Uint8Array;
}

/** Rebuilds the associated data of a received message. */
export function receivedAad({ head }: SealedMessage, path: string, request: Uint8Array | null): Uint8Array {
  const pathBytes = cachedUtf8(path);
  const aad = new Uint8Array(head.length + pathBytes.length + (request?.length ?? 0));
  aad.set(head);
  aad.set(pathBytes, head.length);
  if (request !== null) aad.set(request, head.length + pathBytes.length);
  return aad;
}

/** Parses a message into views of `bytes`. Returns null unless it is a sealed message of this version. */
export function decodeSealed(bytes: Uint8Array): SealedMessage | null {
  if (!isSealed(bytes) || bytes[4] !== VERSION || bytes.length <= NAME_AT) return null;
  const headBytes = NAME_AT + 1 + (bytes[NAME_AT] as number);
  const name = bytes.subarray(NAME_AT + 1, headBytes);
  if (bytes.length < headBytes + TAG_BYTES || !isUtf8(name)) return null;
  return {
    kind: bytes[5] as number,
    keyId: bytes.subarray(KEY_AT, FROM_AT),
    from: bytes.subarray(FROM_AT, TO_AT),
    to: bytes.subarray(TO_AT, NONCE_AT),
    timeMs: readUint48(bytes, NONCE_AT),
    counter: readUint48(bytes, NONCE_AT + 6),
    name: text(name),
    head: bytes.subarray(0, headBytes),
    nonce: bytes.subarray(NONCE_AT, NAME_AT),
    sealed: bytes.subarray(headBytes),
  };
}

/** Encodes an unencrypted notice. */
export function encodeNotice(reason: number): Uint8Array {
  return Uint8Array.of(...MAGIC, VERSION, NOTICE, reason);
}

/** Returns the reason in a notice, or null if the bytes are not a notice. */
export function decodeNotice(bytes: Uint8Array): number | null {
  const isNotice = isSealed(bytes) && bytes.length === NOTICE_BYTES && bytes[4] === VERSION && bytes[5] === NOTICE;
  return isNotice ? (bytes[6] as number) : null;
}

/** Every message has one of a few paths and this agent's name, and encoding them would allocate a buffer each. */
const encodings = new TwoGenerationCache<string, Uint8Array>(64);

function cachedUtf8(value: string): Uint8Array {
  let bytes = encodings.get(value);
  if (bytes === undefined) encodings.set(value, (bytes = utf8(value)));
  return bytes;
}

function nameBytes(name: string): Uint8Array {
  const bytes = cachedUtf8(name);
  if (bytes.length > NAME_BYTES_MAX)
    throw new OperationalError("invalid-request", `longer than ${NAME_BYTES_MAX} bytes: ${name}`);
  return bytes;
}

function writeUint48(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / TWO_32);
  bytes[at] = high >>> 8;
  bytes[at + 1] = high;
  bytes[at + 2] = value >>> 24;
  bytes[at + 3] = value >>> 16;
  bytes[at + 4] = value >>> 8;
  bytes[at + 5] = value;
}

function readUint48(bytes: Uint8Array, at: number): number {
  const byte = (offset: number): number => bytes[at + offset] as number;
  const low = ((byte(2) << 24) | (byte(3) << 16) | (byte(4) << 8) | byte(5)) >>> 0;
  return (byte(0) * 256 + byte(1)) * TWO_32 + low;
}
