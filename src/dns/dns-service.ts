// The agent's DNS interface: takes a packet and returns the reply, if any. It is synchronous when the source is, so a
// listener can reply in the same event loop turn. Malformed packets get FORMERR or are dropped, and never throw.

import type { Random } from "../util/random.ts";
import { allocate } from "../util/byte-pool.ts";
import { type DnsAnswer, arrange, emptyAnswer, isFresh } from "./answer.ts";
import { type Encoded, ReplyCache } from "./reply-cache.ts";
import type { DnsConfig } from "./config.ts";
import { answersMax, encodeReply, type ReplyForm } from "./encode-and-truncate.ts";
import { copyOf } from "./copy-bytes.ts";
import { FLAG } from "./message.ts";
import { type ClientSubnet, ECHOED_FLAGS, QueryScan } from "./scan-packet.ts";
import { parseQuestion, type Zones, zones } from "./parse-lookup.ts";
import { RCODE, TYPE } from "./record-types.ts";
import { forward } from "./recursor.ts";
import { resolve, type ResolveContext, subnetAddress } from "./resolve.ts";
import type { Awaitable, DnsSource, DnsTransport } from "./source.ts";
import { drive } from "./sync-or-async.ts";
import { HEADER_BYTES } from "./wire-reader.ts";
import { WireWriter } from "./wire-writer.ts";

export interface DnsServiceOptions {
  config: DnsConfig;
  /** The agent's domain, such as "consul". A trailing dot is ignored. */
  domain: string;
  /** An alternative domain, or "". */
  altDomain?: string;
  /** The agent's own datacenter. */
  datacenter: string;
  /** Where nodes, services and prepared queries are looked up. */
  source: DnsSource;
  /** Shuffles answers and recursors, and generates the ids of forwarded questions. */
  random: Random;
  /** The size of the cache of replies. The default suits an agent on an ordinary machine. */
  cacheBytes?: number | undefined;
  /** Milliseconds since the epoch, used for the SOA serial. */
  wall(): number;
  /** Called for each question about the catalog, cached or not. If it returns false, the reply is SERVFAIL. */
  admit?(): boolean;
  /** Load shedding: called for each question over UDP that needs a lookup. If it returns true, there is no reply. */
  sheds?(datacenter: string): boolean;
}

/** Totals since the service started. */
export interface DnsCounters {
  /** Packets received. */
  queries: number;
  /** Replies served from the cache. */
  cached: number;
  /** Packets dropped because they were too short or were responses. */
  dropped: number;
  /** Packets refused with FORMERR, NOTIMP or BADVERS, or by a rate limit. */
  refused: number;
  /** Replies that were truncated. */
  truncated: number;
  /** Questions forwarded to the recursors. */
  forwarded: number;
}

/** A copy of the scanned fields. The scanner may be reused before an asynchronous answer arrives. */
interface Query {
  packet: Uint8Array;
  id: number;
  flags: number;
  questionEnd: number;
  name: string;
  type: number;
  class: number;
  transport: DnsTransport;
  edns: { udpBytes: number; subnet: ClientSubnet | null } | null;
  /** The cache key part from `formOf`; -1 if the reply is not cacheable. */
  form: number;
  /** The context at the time the packet arrived. If the configuration has changed since, the reply is not cached. */
  context: ResolveContext;
}

export class DnsService {
  readonly counters: DnsCounters = { queries: 0, cached: 0, dropped: 0, refused: 0, truncated: 0, forwarded: 0 };
  readonly #options: DnsServiceOptions;
  readonly #zones: Zones;
  readonly #cache: ReplyCache;
  readonly #scan = new QueryScan();
  readonly #writer = new WireWriter();
  #context: ResolveContext;

  constructor(options: DnsServiceOptions) {
    this.#options = options;
    this.#zones = zones(options.domain, options.altDomain);
    this.#cache = new ReplyCache(options.random, options.cacheBytes);
    this.#context = this.#contextOf(options.config);
  }

  /** The type of the last packet's question, or 0 if it was refused before its question was read. */
  get lastType(): number {
    return this.#scan.type;
  }

  /** Applies a new configuration, for example on reload. */
  configure(config: DnsConfig): void {
    this.#context = this.#contextOf(config);
    this.#cache.clear();
  }

  #contextOf(config: DnsConfig): ResolveContext {
    const { source, datacenter, random } = this.#options;
    return { source, config, zones: this.#zones, datacenter, random };
  }

  /**
   * Answers a packet. Throws or rejects only on a bug.
   * @param from the client's IP address, for prepared queries that sort by it.
   * @returns the reply, which the caller owns, or null to send nothing. The result is a promise only if the source
   * returned one or a recursor is needed.
   */
  handle(packet: Uint8Array, transport: DnsTransport, from = ""): Awaitable<Uint8Array | null> {
    this.counters.queries += 1;
    const scan = this.#scan;
    const verdict = scan.read(packet);
    if (verdict !== "answer") return this.#refuse(verdict);
    if (scan.type === TYPE.AXFR || scan.type === TYPE.IXFR)
      return this.#refuseQuestion(packet, transport, RCODE.NOTIMP);
    // RFC 6891 §6.1.3.
    if (scan.edns && scan.ednsVersion !== 0) return this.#refuseQuestion(packet, transport, RCODE.BADVERS);
    const form = scan.hasSubnet ? -1 : formOf(scan, transport);
    if (form !== -1) {
      const found = this.#cache.find(packet, scan.questionEnd, form);
      if (found !== null) {
        if (this.#options.admit?.() === false) return this.#refuseQuestion(packet, transport, RCODE.SERVFAIL);
        if ("answer" in found) return this.#reply(this.#query(packet, transport, form), found.answer, found.slot);
        this.counters.cached += 1;
        return this.#stamped(found.encoded, scan.id, scan.flags);
      }
    }
    return this.#answer(this.#query(packet, transport, form), from);
  }

  #query(packet: Uint8Array, transport: DnsTransport, form: number): Query {
    const scan = this.#scan;
    const { id, flags, type, questionEnd } = scan;
    return {
      packet,
      id,
      flags,
      questionEnd,
      name: scan.name(packet),
      type,
      class: (packet[questionEnd - 2]! << 8) | packet[questionEnd - 1]!,
      transport,
      edns: scan.edns ? { udpBytes: scan.udpBytes, subnet: scan.subnet(packet) } : null,
      form,
      context: this.#context,
    };
  }

  #answer(query: Query, from: string): Awaitable<Uint8Array | null> {
    const { context } = query;
    const recurses = context.config.recursors.length > 0;
    const parsed = parseQuestion(query.name, query.type, this.#zones, context.datacenter, recurses);
    if (parsed.lookup.type === "foreign") return this.#foreign(query);
    const datacenter = "datacenter" in parsed.lookup ? parsed.lookup.datacenter : "";
    // When load is shed, there is no reply at all, because a resolver would repeat a SERVFAIL at once, or cache it.
    if (query.transport === "udp" && this.#options.sheds?.(datacenter) === true) return null;
    if (this.#options.admit?.() === false) return this.#refuseQuestion(query.packet, query.transport, RCODE.SERVFAIL);
    const subnet = query.edns?.subnet ?? null;
    const client = { from: subnet === null ? from : subnetAddress(subnet), edns: query.edns !== null };
    const answer = drive(resolve(context, parsed, query.name, query.type, client));
    const reverse = parsed.lookup.type === "reverse";
    if (!(answer instanceof Promise)) return this.#finish(query, answer, reverse);
    // The listener may reuse the packet's buffer.
    query.packet = copyOf(query.packet);
    return answer.then((later) => this.#finish(query, later, reverse));
  }

  /** Replies with the answer. A reverse lookup that the catalog cannot answer goes to the recursors instead. */
  #finish(query: Query, answer: DnsAnswer, reverse: boolean): Awaitable<Uint8Array> {
    if (reverse && answer.rcode === RCODE.NXDOMAIN && this.#context.config.recursors.length > 0) {
      return this.#foreign(query);
    }
    return this.#reply(query, answer, 0);
  }

  /** Forwards a question that this agent cannot answer to the recursors. Without any, the reply is REFUSED. */
  #foreign(query: Query): Awaitable<Uint8Array> {
    if (this.#context.config.recursors.length === 0) return this.#bare(query, RCODE.REFUSED);
    this.counters.forwarded += 1;
    const packet = copyOf(query.packet);
    return forward(this.#context, packet, query.questionEnd, query.transport).then(
      (reply) => reply ?? this.#bare(query, RCODE.SERVFAIL),
    );
  }

  /** Encodes a reply, caches it if possible, and returns a copy for the client. */
  #reply(query: Query, answer: DnsAnswer, slot: number): Uint8Array {
    const encoded = this.#encode(query, answer, true);
    if (query.form !== -1 && query.context === this.#context && isFresh(answer)) {
      this.#cache.put(query.packet, query.questionEnd, query.form, answer, slot, encoded);
    }
    return this.#stamped(encoded, query.id, query.flags);
  }

  /** Builds a reply with no records. */
  #bare(query: Query, rcode: number): Uint8Array {
    return this.#stamped(this.#encode(query, emptyAnswer(rcode), false), query.id, query.flags);
  }

  #encode(query: Query, answer: DnsAnswer, authoritative: boolean): Encoded {
    const { config } = this.#context;
    const form: ReplyForm = {
      name: query.name,
      type: query.type,
      class: query.class,
      transport: query.transport,
      edns: query.edns,
      rcode: answer.rcode,
      authoritative,
      recursionAvailable: config.recursors.length > 0,
      global: answer.global,
    };
    const sections = arrange(answer, this.#options.random, answersMax(form, config));
    if (encodeReply(this.#writer, form, sections, config)) this.counters.truncated += 1;
    return { bytes: this.#writer.finish(), serialAt: this.#writer.serialAt };
  }

  /** Copies an encoded reply and fills in the client's id, the echoed flags and the SOA serial. */
  #stamped({ bytes, serialAt }: Encoded, id: number, flags: number): Uint8Array {
    const reply = allocate(bytes.length);
    reply.set(bytes);
    reply[0] = id >>> 8;
    reply[1] = id;
    const echoed = flags & ECHOED_FLAGS;
    reply[2]! |= echoed >>> 8;
    reply[3]! |= echoed;
    if (serialAt !== 0) {
      const serial = Math.floor(this.#options.wall() / 1000);
      for (let i = 0; i < 4; i += 1) reply[serialAt + i] = serial >>> (24 - 8 * i);
    }
    return reply;
  }

  #refuseQuestion(packet: Uint8Array, transport: DnsTransport, rcode: number): Uint8Array {
    this.counters.refused += 1;
    return this.#bare(this.#query(packet, transport, -1), rcode);
  }

  /** Builds a header-only reply for a malformed or unsupported packet. */
  #refuse(verdict: "drop" | "format-error" | "not-implemented"): Uint8Array | null {
    if (verdict === "drop") {
      this.counters.dropped += 1;
      return null;
    }
    this.counters.refused += 1;
    const reply = allocate(HEADER_BYTES);
    const { id, flags } = this.#scan;
    reply[0] = id >>> 8;
    reply[1] = id;
    const rcode = verdict === "format-error" ? RCODE.FORMERR : RCODE.NOTIMP;
    const head = FLAG.QR | (flags & (0x7800 | FLAG.RD)) | rcode;
    reply[2] = head >>> 8;
    reply[3] = head;
    return reply;
  }
}

/** Packs the inputs other than the question that affect a reply: transport, EDNS and UDP size. */
function formOf(scan: QueryScan, transport: DnsTransport): number {
  const edns = scan.edns ? 0x2_0000 | scan.udpBytes : 0;
  return transport === "tcp" ? edns | 0x1_0000 : edns;
}
