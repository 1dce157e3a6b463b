// The header of every gossip message. It starts with a version byte. A request adds a byte for the pool kind and, for
// the LAN pool, the datacenter name, so that pools never mix.
import { concat, text, utf8 } from "../../util/bytes.ts";

const VERSION = 1;
const KINDS: readonly PoolKind[] = ["lan", "wan"];
const NAMES: Record<PoolKind, string> = { lan: "LAN", wan: "WAN" };
const ANSWER_HEAD = Uint8Array.of(VERSION);
const HEAD_BYTES = 3;
const DATACENTER_BYTES_MAX = 255;
const ASCII_MAX = 0x7f;

/** Advice for when agents from two datacenters try to share a LAN pool. */
export const DATACENTER_ADVICE: string =
  "Correct the `datacenter` of one of them, or join the datacenters by their servers' WAN pools (-retry-join-wan, join -wan)";

/** Identifies a pool. There is one WAN pool, and one LAN pool per datacenter. */
export interface PoolScope {
  readonly kind: PoolKind;
  readonly datacenter: string;
}

/** Returns the header of a request to this pool. */
export function requestHead({ kind, datacenter }: PoolScope): Uint8Array {
  const name = kind === "lan" ? utf8(datacenter).subarray(0, DATACENTER_BYTES_MAX) : new Uint8Array(0);
  return concat([Uint8Array.of(VERSION, KINDS.indexOf(kind), name.length), name]);
}

/** A flag in the pool kind byte: the payload is a query for the agent, not for the gossip machine. */
const QUERY = 0x80;

/** Returns the header of a query to a member of this pool. */
export function queryHead(scope: PoolScope): Uint8Array {
  const head = requestHead(scope);
  head[1] = (head[1] as number) | QUERY;
  return head;
}

/** Returns a query's payload, an error message if it is not for this pool, or null if it is not a query. */
export function openQuery(bytes: Uint8Array, own: PoolScope): Uint8Array | string | null {
  if (bytes[0] !== VERSION || ((bytes[1] ?? 0) & QUERY) === 0) return null;
  // Copy the bytes, because several handlers read the same query. `slice` would not copy a Node Buffer.
  const request = new Uint8Array(bytes);
  request[1] = (request[1] as number) & ~QUERY;
  return openRequest(request, own) ?? "malformed query";
}

/** Returns a request's payload, an error message if it is not for this pool, or null if it is malformed. */
export function openRequest(bytes: Uint8Array, own: PoolScope): Uint8Array | string | null {
  if (bytes.length < HEAD_BYTES) return null;
  const [version, kindByte, length] = bytes as unknown as [number, number, number];
  if (version !== VERSION)
    return `this agent speaks version ${VERSION} of gossip, not ${version}: upgrade the older agent`;
  const kind = KINDS[kindByte];
  if (kind === undefined || bytes.length < HEAD_BYTES + length) return null;
  if (kind !== own.kind)
    return `this is the ${NAMES[own.kind]} pool of datacenter '${own.datacenter}', and the call is for a ${NAMES[kind]} pool: check the ports`;
  const datacenter = bytes.subarray(HEAD_BYTES, HEAD_BYTES + length);
  if (kind === "lan" && !isText(datacenter, own.datacenter))
    return `this is datacenter '${own.datacenter}', and the call is for agents of datacenter '${text(datacenter)}'. ${DATACENTER_ADVICE}`;
  return bytes.subarray(HEAD_BYTES + length);
}

/** Compares bytes with a string. Avoids decoding if both are ASCII, as datacenter names are. */
function isText(bytes: Uint8Array, wanted: string): boolean {
  if (bytes.length !== wanted.length) return text(bytes) === wanted;
  for (let at = 0; at < wanted.length; at += 1) {
    const code = wanted.charCodeAt(at);
    if (code > ASCII_MAX) return text(bytes) === wanted;
    if (bytes[at] !== code) return false;
  }
  return true;
}

/** Adds the header to an encoded reply. */
export function sealAnswer(answer: Uint8Array): Uint8Array {
  return concat([ANSWER_HEAD, answer]);
}

/** Strips the header from a reply. Returns null if the version does not match. */
export function openAnswer(bytes: Uint8Array): Uint8Array | null {
  return bytes[0] === VERSION ? bytes.subarray(1) : null;
}

/** The LAN pool holds one datacenter's agents. The WAN pool holds the servers of all datacenters. */
export type PoolKind = "lan" | "wan";
