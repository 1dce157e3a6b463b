// Forwards questions outside our domains to each configured recursor in turn, over the client's transport. Every
// attempt uses a new random id, and a reply must match both the id and the question (RFC 5452 §9.1).

import { OperationalError } from "../types/error.ts";
import type { Random } from "../util/random.ts";
import { shuffled } from "./answer.ts";
import type { DnsConfig } from "./config.ts";
import { copyOf } from "./copy-bytes.ts";
import { decodeMessage, encodeMessage, FLAG, type DnsMessage } from "./message.ts";
import { CLASS_IN, RCODE, type ResourceRecord } from "./record-types.ts";
import type { DnsSource, DnsTransport } from "./source.ts";
import { HEADER_BYTES } from "./wire-reader.ts";

export interface RecursorContext {
  source: DnsSource;
  config: DnsConfig;
  random: Random;
}

/**
 * Forwards a client's packet.
 * @param questionEnd end offset of the question section.
 * @returns the first NOERROR or NXDOMAIN reply, with the client's id restored, or null if there was none.
 */
export async function forward(
  context: RecursorContext,
  packet: Uint8Array,
  questionEnd: number,
  transport: DnsTransport,
): Promise<Uint8Array | null> {
  const { source, config } = context;
  if (source.recurse === undefined) return null;
  for (const recursor of order(context)) {
    const query = withId(packet, context.random.below(0x1_0000));
    const reply = await replyOf(source.recurse(query, transport, recursorAddress(recursor), config.recursorTimeoutMs));
    if (reply === null || !answersTo(reply, query, questionEnd)) continue;
    const rcode = reply[3]! & 15;
    if (rcode !== RCODE.NOERROR && rcode !== RCODE.NXDOMAIN) continue;
    return withId(reply, (packet[0]! << 8) | packet[1]!);
  }
  return null;
}

/** Resolves an external host name that one of our answers points to. Returns no records if all recursors fail. */
export async function askRecursors(
  context: RecursorContext,
  name: string,
  type: number,
): Promise<readonly ResourceRecord[]> {
  const { source, config } = context;
  if (source.recurse === undefined) return [];
  for (const recursor of order(context)) {
    const query = encodeMessage(question(context.random.below(0x1_0000), name, type));
    const address = recursorAddress(recursor);
    let reply = await replyOf(source.recurse(query, "udp", address, config.recursorTimeoutMs));
    if (reply === null || !answersTo(reply, query, query.length)) continue;
    if ((reply[2]! & (FLAG.TC >>> 8)) !== 0) {
      const whole = await replyOf(source.recurse(query, "tcp", address, config.recursorTimeoutMs));
      if (whole !== null && answersTo(whole, query, query.length)) reply = whole;
    }
    const message = decodeMessage(reply);
    if (message !== null) return message.answers;
  }
  return [];
}

/** Returns the recursors in the order in which to try them. */
function order({ config, random }: RecursorContext): readonly string[] {
  return config.recursorStrategy === "random" ? shuffled(config.recursors, random) : config.recursors;
}

/** Returns the reply, or null on an OperationalError. Any other error is a bug and is rethrown. */
async function replyOf(pending: Promise<Uint8Array>): Promise<Uint8Array | null> {
  try {
    return await pending;
  } catch (error) {
    if (error instanceof OperationalError) return null;
    throw error;
  }
}

function withId(packet: Uint8Array, id: number): Uint8Array {
  const copy = copyOf(packet);
  copy[0] = id >>> 8;
  copy[1] = id;
  return copy;
}

/** True if the reply matches the query's id and question. Ignores case, which some recursors do not preserve. */
function answersTo(reply: Uint8Array, query: Uint8Array, questionEnd: number): boolean {
  if (reply.length < questionEnd || (reply[2]! & 0x80) === 0) return false;
  if (reply[0] !== query[0] || reply[1] !== query[1] || reply[4] !== 0 || reply[5] !== 1) return false;
  for (let at = HEADER_BYTES; at < questionEnd; at += 1) {
    if (lower(reply[at]!) !== lower(query[at]!)) return false;
  }
  return true;
}

function lower(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte;
}

/** A message that asks one question, with recursion. */
export function question(id: number, name: string, type: number): DnsMessage {
  return {
    id,
    response: false,
    opcode: 0,
    authoritative: false,
    truncated: false,
    recursionDesired: true,
    recursionAvailable: false,
    authenticData: false,
    checkingDisabled: false,
    rcode: RCODE.NOERROR,
    questions: [{ name, type, class: CLASS_IN }],
    answers: [],
    authorities: [],
    additionals: [],
  };
}

/** Normalises a recursor to `address:port`, adding port 53 and IPv6 brackets if they are missing. */
export function recursorAddress(recursor: string): string {
  if (recursor.startsWith("[")) return recursor.includes("]:") ? recursor : `${recursor}:53`;
  const colons = recursor.split(":").length - 1;
  if (colons === 0) return `${recursor}:53`;
  return colons === 1 ? recursor : `[${recursor}]:53`;
}
