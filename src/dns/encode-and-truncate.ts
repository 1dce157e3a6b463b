// Encodes an answer and truncates it to the size that the client accepts. Follows Consul's `dns_config` reference and
// observed behaviour. Deviations from RFC 2181 §9 and 6891 §6.1.1 are noted where they occur.

import { aliasCount, type Sections } from "./answer.ts";
import type { DnsConfig } from "./config.ts";
import { FLAG } from "./message.ts";
import type { ClientSubnet } from "./scan-packet.ts";
import { RCODE, TYPE, type OptRecord, type ResourceRecord } from "./record-types.ts";
import type { DnsTransport } from "./source.ts";
import type { WireWriter } from "./wire-writer.ts";

const OPTION_CLIENT_SUBNET = 8;
/** The UDP size limit for a client without EDNS (RFC 1035 §4.2.1). */
const UDP_BYTES = 512;
/** A larger payload would leave no room for the headers in an IP packet. */
const UDP_BYTES_MAX = 65_467;
/** Consul subtracts the UDP header from the client's size limit. */
const UDP_HEADER_BYTES = 8;
const TCP_BYTES_MAX = 65_523;
/** Maximum number of answers to try over TCP. More would never fit. */
const TCP_ANSWERS_MAX = 4096;
const TCP_SRV_ANSWERS_MAX = 1024;
/** Upper bound for `udp_answer_limit`. */
const UDP_ANSWERS_MAX = 8;

/** The smallest possible record: a 2-byte owner, a 10-byte header and 1 byte of data. */
const ANSWER_BYTES_MIN = 13;

/** The inputs to the encoder other than the records. */
export interface ReplyForm {
  name: string;
  type: number;
  class: number;
  transport: DnsTransport;
  /** The client's EDNS options, or null if it sent none. */
  edns: { udpBytes: number; subnet: ClientSubnet | null } | null;
  rcode: number;
  authoritative: boolean;
  recursionAvailable: boolean;
  /** True if the answer is valid for all clients, false if only for this client's network. */
  global: boolean;
}

/** Returns how many answers are worth selecting. Any more would not change the reply. */
export function answersMax(
  { transport, type, edns }: Pick<ReplyForm, "transport" | "type" | "edns">,
  config: DnsConfig,
): number {
  if (transport === "tcp") return type === TYPE.SRV ? TCP_SRV_ANSWERS_MAX : TCP_ANSWERS_MAX;
  const size = udpBytes(edns);
  return size === UDP_BYTES ? udpAnswersMax(config) + 1 : Math.ceil(size / ANSWER_BYTES_MIN);
}

function udpAnswersMax(config: DnsConfig): number {
  return Math.max(1, Math.min(UDP_ANSWERS_MAX, config.udpAnswerLimit));
}

function udpBytes(edns: ReplyForm["edns"]): number {
  return edns === null ? UDP_BYTES : Math.min(UDP_BYTES_MAX, Math.max(UDP_BYTES, edns.udpBytes));
}

/**
 * Encodes a reply into `writer`, with id 0 and without the flags that are echoed from the question.
 * @returns true if answers were dropped.
 */
export function encodeReply(writer: WireWriter, form: ReplyForm, sections: Sections, config: DnsConfig): boolean {
  const compress = !config.disableCompression;
  const opt = form.edns === null ? null : optRecord(form, form.edns.udpBytes, form.edns.subnet);
  const additionals = opt === null ? sections.additionals : [...sections.additionals, opt];
  const draft = new Draft(writer, form, sections, additionals);
  const total = sections.answers.length;
  let truncated: boolean;
  if (form.transport === "tcp") {
    // As in Consul, dropping answers beyond the TCP maximum does not count as truncation.
    truncated = fit(draft, TCP_BYTES_MAX, TCP_BYTES_MAX, compress);
  } else {
    const size = udpBytes(form.edns);
    const aliases = aliasCount(sections.answers);
    const most = aliases + udpAnswersMax(config);
    const few = size === UDP_BYTES && total > most;
    if (few) {
      draft.cut(most);
      draft.trimAdditionals();
    }
    // A reply that `udp_answer_limit` has cut is measured uncompressed, because a relay may re-encode it without
    // compression. One with CNAMEs is still measured compressed: their long names could push out the address.
    fit(draft, size - UDP_HEADER_BYTES, size, compress && (!few || aliases > 0));
    truncated = draft.count < total || sections.more;
  }
  draft.finish(compress, truncated && config.enableTruncate);
  return truncated;
}

/** Echoes the client's UDP size and subnet, and adds the scope of the answer (RFC 7871 §7.2.1). */
function optRecord({ rcode, global }: ReplyForm, udpBytes: number, subnet: ClientSubnet | null): OptRecord {
  const options: { code: number; data: Uint8Array }[] = [];
  if (subnet !== null) {
    const failed = rcode !== RCODE.NOERROR && rcode !== RCODE.FORMERR;
    const data = new Uint8Array(4 + subnet.address.length);
    data.set([subnet.family >>> 8, subnet.family, subnet.sourceBits, global || failed ? 0 : subnet.sourceBits]);
    data.set(subnet.address, 4);
    options.push({ code: OPTION_CLIENT_SUBNET, data });
  }
  return { type: "OPT", udpBytes, extendedRcode: rcode >>> 4, version: 0, dnssecOk: false, options };
}

/**
 * Drops answers until the reply fits in `budget` bytes, but keeps at least one. If the reply still exceeds `limit`,
 * drops the additional records, so that the answer itself can be delivered.
 */
function fit(draft: Draft, budget: number, limit: number, compress: boolean): boolean {
  let size = draft.measure(compress);
  let trimmed = false;
  while (draft.count > 1 && size > budget) {
    trimmed = true;
    const before = draft.count;
    draft.dropAuthorities();
    draft.trimAdditionals();
    // If the reply is only slightly too large, drop one answer. Otherwise search.
    if (size - limit > 100) draft.cut(largest(draft, before, budget, compress));
    else draft.cut(before - 1);
    size = draft.measure(compress);
  }
  if (size > limit) draft.dropAdditionals();
  return trimmed;
}

/** Finds how many answers (1 to `count`) fit the budget. Interpolates, since size is nearly linear in the count. */
function largest(draft: Draft, count: number, budget: number, compress: boolean): number {
  let fits = 1;
  let over = count + 1;
  let guess = count;
  for (let tries = 0; over - fits > 1; tries += 1) {
    guess = tries > 3 ? fits + ((over - fits) >> 1) : Math.min(over - 1, Math.max(fits + 1, guess));
    draft.cut(guess);
    const size = draft.measure(compress);
    if (size <= budget) {
      fits = guess;
      guess += Math.max(1, Math.floor(((budget - size) * guess) / size));
    } else {
      over = guess;
      guess -= Math.max(1, Math.ceil(((size - budget) * guess) / size));
    }
  }
  return fits;
}

/** A reply that is being trimmed to size. */
class Draft {
  readonly #writer: WireWriter;
  readonly #form: ReplyForm;
  readonly #answers: readonly ResourceRecord[];
  readonly #all: readonly ResourceRecord[];
  /** The first additional record for each owner name. Null until `trimAdditionals` is called. */
  #byOwner: Map<string, ResourceRecord> | null = null;
  /** Whether the writer's content is compressed; null if that content is out of date. */
  #written: boolean | null = null;
  #count: number;
  #authorities: readonly ResourceRecord[];
  #additionals: readonly ResourceRecord[];

  constructor(writer: WireWriter, form: ReplyForm, sections: Sections, additionals: readonly ResourceRecord[]) {
    this.#writer = writer;
    this.#form = form;
    this.#answers = sections.answers;
    this.#all = additionals;
    this.#count = sections.answers.length;
    this.#authorities = sections.authorities;
    this.#additionals = additionals;
  }

  /** Number of answers that remain. */
  get count(): number {
    return this.#count;
  }

  /** Keeps the first `count` answers. After `trimAdditionals`, also drops the other answers' additional records. */
  cut(count: number): void {
    this.#count = count;
    this.#written = null;
    if (this.#byOwner !== null) this.#additionals = this.#additionalsFor(this.#byOwner);
  }

  dropAuthorities(): void {
    this.#authorities = [];
    this.#written = null;
  }

  /** Drops all additional records except OPT. */
  dropAdditionals(): void {
    this.#additionals = this.#additionals.filter((record) => record.type === "OPT");
    this.#written = null;
  }

  /**
   * From now on, keeps only one additional record per answer target. This also drops the OPT record, which violates RFC
   * 6891 §6.1.1 but matches Consul's recorded replies.
   */
  trimAdditionals(): void {
    if (this.#byOwner !== null || this.#all.length === 0) return;
    const byOwner = new Map<string, ResourceRecord>();
    for (const record of this.#all) {
      if (record.type === "OPT") continue;
      const owner = record.name.toLowerCase();
      if (!byOwner.has(owner)) byOwner.set(owner, record);
    }
    this.#byOwner = byOwner;
    this.#additionals = this.#additionalsFor(byOwner);
    this.#written = null;
  }

  #additionalsFor(byOwner: ReadonlyMap<string, ResourceRecord>): ResourceRecord[] {
    const kept = new Set<ResourceRecord>();
    for (let at = 0; at < this.#count; at += 1) {
      const answer = this.#answers[at]!;
      if (answer.type !== "SRV") continue;
      let record = byOwner.get(answer.target.toLowerCase());
      while (record !== undefined && !kept.has(record)) {
        kept.add(record);
        record = record.type === "CNAME" ? byOwner.get(record.target.toLowerCase()) : undefined;
      }
    }
    return [...kept];
  }

  /** Returns the current size of the reply in bytes. */
  measure(compress: boolean): number {
    this.#write(compress);
    return this.#writer.at;
  }

  /** Leaves the final reply in the writer. Reuses the output of the last `measure` if it is still valid. */
  finish(compress: boolean, truncated: boolean): void {
    if (this.#written !== compress) this.#write(compress);
    if (truncated) this.#writer.bytes[2]! |= FLAG.TC >>> 8;
  }

  #write(compress: boolean): void {
    this.#written = compress;
    const writer = this.#writer;
    const { name, type, class: klass, rcode, authoritative, recursionAvailable } = this.#form;
    writer.begin(compress);
    writer.u16(0);
    writer.u16(FLAG.QR | (authoritative ? FLAG.AA : 0) | (recursionAvailable ? FLAG.RA : 0) | (rcode & 15));
    writer.u16(1);
    writer.u16(this.#count);
    writer.u16(this.#authorities.length);
    writer.u16(this.#additionals.length);
    writer.name(name);
    writer.u16(type);
    writer.u16(klass);
    for (let at = 0; at < this.#count; at += 1) writer.record(this.#answers[at]!);
    for (const record of this.#authorities) writer.record(record);
    for (const record of this.#additionals) writer.record(record);
  }
}
