// The envelope around every call between agents. A request carries the protocol version, target datacenter, sender,
// recipient and path. A reply is marked as an answer or an error. An agent that is called by mistake (another cluster
// at a known address, or a replacement server) refuses the call with a reason.
//   request  'P' version · datacenter, from, address, to, path: each a length byte and UTF-8 · body
//   reply    'P' version · 0 and the body, or 1 and an encoded { code, message, status, subcode, offsetMs }
import { decode, encode } from "../../codec/value.ts";
import { type ErrorCode, type ErrorSubcode, OperationalError } from "../../types/error.ts";
import { concat, isUtf8, text, utf8 } from "../../util/bytes.ts";
import { allocate } from "../../util/byte-pool.ts";

/** Agents with different protocol versions refuse each other's calls. */
const PROTOCOL_VERSION = 1;

/** A decoded call. */
export interface Envelope {
  /** The recipient's datacenter. */
  datacenter: string;
  /** The sender's node id. */
  from: string;
  /** The `host:port` where the sender accepts calls, or "" if it accepts none. */
  address: string;
  /** The recipient's node id, or "" for any agent at the address. */
  to: string;
  path: string;
  body: Uint8Array;
}

const MAGIC = 0x50;
const HEADER_BYTES = 2;
const NAMES = 5;
const NAME_BYTES_MAX = 255;
const ANSWER = 0;
const ERROR = 1;

/** Encodes the part of a request before the body. It is the same for every call to one peer and path. */
export function encodeRequestHead({ datacenter, from, address, to, path }: Omit<Envelope, "body">): Uint8Array {
  const names = [datacenter, from, address, to, path].map((name) => {
    const bytes = utf8(name);
    if (bytes.length > NAME_BYTES_MAX)
      throw new OperationalError("invalid-request", `longer than ${NAME_BYTES_MAX} bytes: ${name}`);
    return bytes;
  });
  return concat([
    Uint8Array.of(MAGIC, PROTOCOL_VERSION),
    ...names.flatMap((name) => [Uint8Array.of(name.length), name]),
  ]);
}

/** Recently decoded heads, keyed by the hash of their bytes. Most calls repeat the same few heads. */
const heads = new Map<number, { bytes: Uint8Array; names: readonly string[] }>();
const HEADS_MAX = 1024;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/**
 * Decodes a request. The body is a view into `bytes`.
 * @throws OperationalError `unreachable` if it is malformed: nothing was executed, and the client is not at fault.
 */
export function decodeRequest(bytes: Uint8Array): Envelope {
  requireVersion(bytes, "unreachable");
  let end = HEADER_BYTES;
  for (let i = 0; i < NAMES; i += 1) end += 1 + (bytes[end] ?? 0);
  if (end > bytes.length) throw malformed();
  let hash = FNV_OFFSET;
  for (let at = HEADER_BYTES; at < end; at += 1) hash = Math.imul(hash ^ bytes[at]!, FNV_PRIME);
  let head = heads.get(hash);
  if (head === undefined || !isHead(head.bytes, bytes, end)) {
    head = { bytes: bytes.slice(0, end), names: namesOf(bytes) };
    if (heads.size >= HEADS_MAX) heads.clear();
    heads.set(hash, head);
  }
  const [datacenter, from, address, to, path] = head.names as [string, string, string, string, string];
  return { datacenter, from, address, to, path, body: bytes.subarray(end) };
}

function isHead(head: Uint8Array, bytes: Uint8Array, length: number): boolean {
  if (head.length !== length) return false;
  for (let at = 0; at < length; at += 1) if (head[at] !== bytes[at]) return false;
  return true;
}

function namesOf(bytes: Uint8Array): string[] {
  const names: string[] = [];
  let at = HEADER_BYTES;
  for (let i = 0; i < NAMES; i += 1) {
    const end = at + 1 + bytes[at]!;
    const name = bytes.subarray(at + 1, end);
    if (!isUtf8(name)) throw malformed();
    names.push(text(name));
    at = end;
  }
  return names;
}

const malformed = (): OperationalError => new OperationalError("unreachable", "a call between agents is malformed");

/** Encodes a successful reply. */
export function encodeAnswer(body: Uint8Array): Uint8Array {
  const answer = allocate(HEADER_BYTES + 1 + body.length);
  answer[0] = MAGIC;
  answer[1] = PROTOCOL_VERSION;
  answer[HEADER_BYTES] = ANSWER;
  answer.set(body, HEADER_BYTES + 1);
  return answer;
}

type SentError = Pick<OperationalError, "code" | "message" | "status" | "offsetMs"> & { subcode: ErrorSubcode };

/** Encodes an error reply. */
export function encodeError({ code, message, status, subcode, offsetMs }: OperationalError): Uint8Array {
  return concat([Uint8Array.of(MAGIC, PROTOCOL_VERSION, ERROR), encode({ code, message, status, subcode, offsetMs })]);
}

/**
 * Returns the body of a reply.
 * @throws OperationalError the peer's error, or `outcome-unknown` for a malformed reply, since the call may have run.
 */
export function decodeReply(bytes: Uint8Array): Uint8Array {
  requireVersion(bytes, "outcome-unknown");
  const kind = bytes[HEADER_BYTES];
  const body = bytes.subarray(HEADER_BYTES + 1);
  if (kind === ANSWER) return body;
  throw (kind === ERROR ? readError(body) : null) ?? unreadable();
}

/** Returns null if the bytes do not describe an error. */
function readError(bytes: Uint8Array): OperationalError | null {
  const { code, message, status, subcode, offsetMs } = readable(() => decode(bytes) as Partial<SentError> | null) ?? {};
  if (typeof code !== "string" || typeof message !== "string") return null;
  return new OperationalError(code, message, {
    isAnswer: true,
    offsetMs: Number.isFinite(offsetMs) ? offsetMs : undefined,
    subcode: typeof subcode === "string" ? subcode : undefined,
    ...(typeof status === "number" ? { status } : {}),
  });
}

/** Parses a reply with `read`. @throws OperationalError `outcome-unknown` if `read` throws. */
export function readable<T>(read: () => T): T {
  try {
    return read();
  } catch {
    // Any parse error means that the reply is malformed.
    throw unreadable();
  }
}

const unreadable = (): OperationalError =>
  new OperationalError("outcome-unknown", "a reply between agents is malformed: the outcome of the call is unknown");

function requireVersion(bytes: Uint8Array, code: ErrorCode): void {
  if (bytes.length <= HEADER_BYTES || bytes[0] !== MAGIC)
    throw new OperationalError(code, "received a message in an unknown protocol: another program is at that address", {
      subcode: "foreign-peer",
    });
  if (bytes[1] !== PROTOCOL_VERSION)
    throw new OperationalError(
      code,
      `the peer speaks version ${bytes[1]} of the protocol, this agent ${PROTOCOL_VERSION}: upgrade the older agent`,
    );
}
