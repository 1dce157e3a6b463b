// Resolves each lookup form to the records, response code and SOA that Consul returns
// (https://developer.hashicorp.com/consul/docs/discover/dns, and RFC 2308 for negative answers).

import { OperationalError } from "../types/error.ts";
import type { HealthCheck } from "../types/records.ts";
import type { Random } from "../util/random.ts";
import { formatAddress, parseAddress } from "./ip-addresses.ts";
import { aliasCount, type DnsAnswer, arrange, emptyAnswer, type DnsRow, shuffled } from "./answer.ts";
import type { DnsConfig } from "./config.ts";
import { isWireName, withoutFinalDot } from "./name.ts";
import type { ClientSubnet } from "./scan-packet.ts";
import { type DnsLookup, parseQuestion, type ParsedQuestion, type Zones } from "./parse-lookup.ts";
import { RCODE, TYPE, type NameRecord, type ResourceRecord, type SoaRecord } from "./record-types.ts";
import {
  addressRecord,
  addressRow,
  type RecordQuestion,
  dotted,
  metaRecords,
  nodeName,
  placeOf,
  srvHostAndPort,
  srvRow,
} from "./build-records.ts";
import { askRecursors } from "./recursor.ts";
import {
  type DnsInstance,
  type DnsSource,
  type InstancesLookup,
  type PreparedQueryResult,
  type Result,
} from "./source.ts";
import { drive, type Steps, wait } from "./sync-or-async.ts";
import { type Nameservers, nameserverRecords, soaRecord } from "./zone.ts";
import { familyOf, nodeAddress } from "./choose-address.ts";
import { preparedQueryTtlSeconds, serviceTtlSeconds } from "./ttl.ts";

/** The service under which the servers themselves are registered. */
const SERVERS = "consul";
/** Maximum depth to which CNAMEs are followed within the catalog. */
const CHASE_DEPTH = 3;
/** Maximum number of addresses added per host name for a client without EDNS. */
const CHASED_RECORDS_MAX = 5;
/** Maximum number of SRV target names resolved per answer. The rest get no addresses, which RFC 2782 allows. */
const CHASED_NAMES_MAX = 32;

export interface ResolveContext {
  source: DnsSource;
  config: DnsConfig;
  zones: Zones;
  /** The agent's own datacenter. */
  datacenter: string;
  random: Random;
}

/** The properties of a client that affect the answer. */
export interface DnsClientTraits {
  /** The client address used by prepared queries; "" if unknown. */
  from: string;
  edns: boolean;
}

/** Maps a failed lookup to a response code. */
function rcodeOf(error: OperationalError): number {
  return error.code === "no-path-to-datacenter" || error.code === "not-found" ? RCODE.NXDOMAIN : RCODE.SERVFAIL;
}

/** Answers a question in the agent's domains or under arpa. OperationalErrors become rcodes, so only bugs throw. */
export function* resolve(
  context: ResolveContext,
  parsed: ParsedQuestion,
  name: string,
  type: number,
  client: DnsClientTraits,
): Steps<DnsAnswer> {
  const resolution = new Resolution(context, client, parsed.domain);
  return yield* resolution.answer(parsed.lookup, name, type, CHASE_DEPTH);
}

/** The state of resolving one question, including follow-up lookups. */
class Resolution {
  readonly #context: ResolveContext;
  readonly #client: DnsClientTraits;
  readonly #domain: string;
  /** The results of all lookups so far. The answer stays cached until one changes. Null once it must not be cached. */
  #fresh: Result[] | null = [];

  constructor(context: ResolveContext, client: DnsClientTraits, domain: string) {
    this.#context = context;
    this.#client = client;
    this.#domain = domain;
  }

  *answer(lookup: DnsLookup, name: string, type: number, depth: number): Steps<DnsAnswer> {
    let answer: DnsAnswer;
    try {
      answer = yield* this.#dispatch(lookup, this.#asked(name, type), depth);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      answer = emptyAnswer(rcodeOf(error));
      this.#fresh = null;
    }
    if (lookup.type === "query") answer.global = false;
    if (answer.rcode === RCODE.NXDOMAIN) answer.authorities = [this.#soa()];
    answer.fresh = this.#fresh;
    return answer;
  }

  #asked(name: string, type: number): RecordQuestion {
    const { config, datacenter } = this.#context;
    return { name, type, family: familyOf(type), domain: this.#domain, datacenter, config };
  }

  #dispatch(lookup: DnsLookup, asked: RecordQuestion, depth: number): Steps<DnsAnswer> {
    switch (lookup.type) {
      case "service":
        return this.#service({ ...lookup, kind: "service" }, lookup.port, asked, depth);
      case "connect":
      case "ingress":
        return this.#service({ ...lookup, kind: lookup.type, tag: "", peer: "" }, "", asked, depth);
      case "virtual":
        return this.#virtual(lookup.service, lookup.peer, asked);
      case "node":
        return this.#node(lookup, asked, depth);
      case "query":
        return this.#preparedQuery(lookup, asked, depth);
      case "addr":
        return done(this.#literal(lookup.address, asked));
      case "reverse":
        return this.#reverse(lookup.address, asked);
      case "nameservers":
        return this.#nameservers();
      case "authority":
        return this.#authority();
      case "foreign":
      case "invalid":
        // Do not cache these names: there are too many, and the answer is cheap to rebuild.
        this.#fresh = null;
        return done(emptyAnswer(RCODE.NXDOMAIN));
    }
  }

  /** Records that the answer depends on the result. */
  #noted<T extends Result>(result: T): T {
    if (result.isFresh === undefined) this.#fresh = null;
    else this.#fresh?.push(result);
    return result;
  }

  *#instances(lookup: Omit<InstancesLookup, "passingOnly">): Steps<readonly DnsInstance[]> {
    const passingOnly = this.#context.config.onlyPassing;
    const { kind, service, tag, datacenter, peer } = lookup;
    const found = this.#context.source.serviceInstances({ kind, service, tag, datacenter, peer, passingOnly });
    return healthy(this.#noted(yield* wait(found)).instances, passingOnly);
  }

  *#service(
    lookup: Omit<InstancesLookup, "passingOnly">,
    port: string,
    asked: RecordQuestion,
    depth: number,
  ): Steps<DnsAnswer> {
    const instances = yield* this.#instances(lookup);
    const ttl = serviceTtlSeconds(asked.config, lookup.service);
    return yield* this.#instanceAnswer(instances, lookup.datacenter, port, asked, ttl, null, depth);
  }

  *#preparedQuery(lookup: DnsLookup & { type: "query" }, asked: RecordQuestion, depth: number): Steps<DnsAnswer> {
    const { datacenter } = lookup;
    const found = this.#context.source.preparedQuery(lookup.query, { datacenter, from: this.#client.from });
    const result = yield* wait(found);
    if (result === null) {
      this.#fresh = null;
      return emptyAnswer(RCODE.NXDOMAIN);
    }
    this.#noted(result);
    const ttl = preparedQueryTtlSeconds(asked.config, result);
    // The prepared query has already applied its own health filter.
    return yield* this.#instanceAnswer(result.instances, result.datacenter, "", asked, ttl, result.ranks, depth);
  }

  /** Builds the answer: NXDOMAIN if there are no instances, NODATA (RFC 2308 §2.2) if none has the requested type. */
  *#instanceAnswer(
    instances: readonly DnsInstance[],
    datacenter: string,
    port: string,
    asked: RecordQuestion,
    ttl: number,
    ranks: Ranks,
    depth: number,
  ): Steps<DnsAnswer> {
    if (instances.length === 0) return emptyAnswer(RCODE.NXDOMAIN);
    const wan = asked.config.translateWanAddresses && datacenter !== asked.datacenter;
    const srv = asked.type === TYPE.SRV;
    const rows = srv
      ? yield* this.#srvRows(instances, port, wan, asked, ttl, ranks, depth)
      : yield* this.#addressRows(instances, wan, asked, ttl, ranks, depth);
    if (rows === null) return emptyAnswer(RCODE.NXDOMAIN);
    const answer = emptyAnswer();
    if (rows.length === 0) answer.authorities = [this.#soa()];
    const shuffle = ranks === null || rows.some(({ rank }, at) => rank === rows[at + 1]?.rank);
    return { ...answer, rows, shuffle, limit: srv ? 0 : asked.config.aRecordLimit };
  }

  /**
   * Builds address rows. If there are only host names, returns a CNAME to one of those of the best rank, plus its
   * resolved records.
   */
  *#addressRows(
    instances: readonly DnsInstance[],
    wan: boolean,
    asked: RecordQuestion,
    ttl: number,
    ranks: Ranks,
    depth: number,
  ): Steps<DnsRow[]> {
    const rows: DnsRow[] = [];
    const names = new Set<string>();
    let namesRank: number | undefined;
    for (const [at, instance] of instances.entries()) {
      const rank = ranks?.[at];
      const place = placeOf(instance, asked, wan);
      if (place?.type === "address") {
        const row = addressRow(instance, place, asked, ttl, null);
        if (row !== null) rows.push(ranked(row, rank));
      } else if (place !== null && rank === (namesRank ??= rank)) names.add(place.name);
    }
    if (rows.length > 0 || names.size === 0) return rows;
    const all = [...names];
    // A randomly chosen name must not be cached.
    if (all.length > 1) this.#fresh = null;
    const target = all[this.#context.random.below(all.length)]!;
    const alias: NameRecord = { type: "CNAME", name: asked.name, ttl, target };
    const chased = yield* this.#chase(target, asked.type, depth);
    return [{ key: target, answers: [alias, ...this.#limited(chased, ttl)], additionals: [] }];
  }

  /** Builds SRV rows. Returns null if no instance has the named port. */
  *#srvRows(
    instances: readonly DnsInstance[],
    port: string,
    wan: boolean,
    asked: RecordQuestion,
    ttl: number,
    ranks: Ranks,
    depth: number,
  ): Steps<DnsRow[] | null> {
    const rows: DnsRow[] = [];
    const named: { at: number; srv: { port: number; host: string }; name: string }[] = [];
    let ports = 0;
    for (const [at, instance] of instances.entries()) {
      const srv = srvHostAndPort(instance, port, wan);
      if (srv === null) continue;
      ports += 1;
      const place = placeOf(instance, asked, wan);
      if (place?.type === "name") named.push({ at, srv, name: place.name });
      else if (place !== null) {
        const row = addressRow(instance, place, asked, ttl, srv);
        if (row !== null) rows.push(ranked(row, ranks?.[at]));
      }
    }
    if (ports === 0) return null;
    if (named.length > 0) {
      const glue = yield* this.#chaseAll(new Set(named.map(({ name }) => name)), asked.type, depth);
      for (const { at, srv, name } of named) {
        const row = srvRow(instances[at]!, asked, ttl, srv, name, this.#limited(glue.get(name) ?? [], ttl));
        rows.push(ranked(row, ranks?.[at]));
      }
      if (ranks !== null) rows.sort((a, b) => a.rank! - b.rank!);
    }
    return rows;
  }

  /** Limits the records resolved for a host name, and gives them the TTL of the answer that points to them. */
  #limited(chased: readonly ResourceRecord[], ttl: number): ResourceRecord[] {
    const kept = this.#client.edns ? chased : chased.slice(0, aliasCount(chased) + CHASED_RECORDS_MAX);
    return kept.map((record) => ({ ...record, ttl }));
  }

  *#node(lookup: DnsLookup & { type: "node" }, asked: RecordQuestion, depth: number): Steps<DnsAnswer> {
    const { type, config } = asked;
    const answer = emptyAnswer();
    if (type !== TYPE.A && type !== TYPE.AAAA && type !== TYPE.ANY && type !== TYPE.TXT) return answer;
    const { datacenter, peer } = lookup;
    const { node } = this.#noted(yield* wait(this.#context.source.node(lookup.node, { datacenter, peer })));
    if (node === null) return emptyAnswer(RCODE.NXDOMAIN);
    const answers: ResourceRecord[] = [];
    if (type !== TYPE.TXT) {
      const wan = config.translateWanAddresses && node.Datacenter !== asked.datacenter;
      const address = nodeAddress(node, asked.family, wan);
      const ip = parseAddress(address);
      const target = withoutFinalDot(address);
      if (ip !== null) {
        const record = addressRecord(asked.name, type, ip, config.nodeTtlSeconds);
        if (record !== null) answers.push(record);
      } else if (target !== "" && isWireName(target)) {
        answers.push({ type: "CNAME", name: asked.name, ttl: config.nodeTtlSeconds, target });
        answers.push(...(yield* this.#chase(target, type, depth)));
      }
    }
    const inAnswer = type === TYPE.TXT || type === TYPE.ANY;
    const meta = inAnswer || config.nodeMetaTxt ? metaRecords(asked.name, node, config.nodeTtlSeconds) : [];
    if (inAnswer) answers.push(...meta);
    else answer.additionals = meta;
    if (answers.length > 0) answer.rows = [{ key: "", answers, additionals: [] }];
    return answer;
  }

  *#virtual(service: string, peer: string, asked: RecordQuestion): Steps<DnsAnswer> {
    const result = this.#noted(yield* wait(this.#context.source.virtualAddress(service, peer)));
    const address = result.address === "" ? null : parseAddress(result.address);
    return address === null ? emptyAnswer() : this.#literal(address, asked);
  }

  /** Answers with one address. If the question is for another type, the address goes in the additional section. */
  #literal(address: Uint8Array, asked: RecordQuestion): DnsAnswer {
    const answer = emptyAnswer();
    const { name, config } = asked;
    const record = addressRecord(name, TYPE.ANY, address, config.nodeTtlSeconds)!;
    if (addressRecord(name, asked.type, address, 0) !== null && isAddressType(asked.type)) {
      answer.rows = [{ key: "", answers: [record], additionals: [] }];
    } else answer.additionals = [record];
    return answer;
  }

  /** Finds the node, or else the service, that has this address. The target is always under the main domain. */
  *#reverse(address: string | null, asked: RecordQuestion): Steps<DnsAnswer> {
    const answer = emptyAnswer();
    const target = address === null ? "" : yield* this.#reverseTarget(address);
    if (target === "" || !isWireName(target)) answer.rcode = RCODE.NXDOMAIN;
    else {
      const record: NameRecord = { type: "PTR", name: asked.name, ttl: 0, target };
      answer.rows = [{ key: "", answers: [record], additionals: [] }];
      if (asked.type === TYPE.SOA) answer.authorities = [this.#soa()];
    }
    return answer;
  }

  *#reverseTarget(address: string): Steps<string> {
    const { source, zones } = this.#context;
    const { node } = this.#noted(yield* wait(source.nodeByAddress(address)));
    if (node !== null) return nodeName(node, zones.domain);
    const { service } = this.#noted(yield* wait(source.serviceByAddress(address)));
    return service === null ? "" : dotted(`${service.Name}.service.${service.Datacenter}`, zones.domain);
  }

  *#nameservers(): Steps<DnsAnswer> {
    const { records, glue } = yield* this.#servers();
    return { ...emptyAnswer(), rows: [{ key: "", answers: records, additionals: glue }] };
  }

  *#authority(): Steps<DnsAnswer> {
    const { records, glue } = yield* this.#servers();
    const rows = [{ key: "", answers: [this.#soa()], additionals: [] }];
    return { ...emptyAnswer(), rows, authorities: records, additionals: glue };
  }

  /** Picks up to three healthy servers, with their addresses. The choice is random, so it is not cached. */
  *#servers(): Steps<Nameservers> {
    const { datacenter, config, random } = this.#context;
    const lookup = { kind: "service" as const, service: SERVERS, tag: "", datacenter, peer: "" };
    this.#fresh = null;
    let instances: readonly DnsInstance[];
    try {
      instances = yield* this.#instances(lookup);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return { records: [], glue: [] };
    }
    return nameserverRecords(shuffled(instances, random), this.#domain, datacenter, config);
  }

  #soa(): SoaRecord {
    return soaRecord(this.#context.zones, this.#context.config, this.#domain);
  }

  /** Resolves several host names concurrently. */
  *#chaseAll(names: ReadonlySet<string>, type: number, depth: number): Steps<Map<string, readonly ResourceRecord[]>> {
    const found = new Map<string, readonly ResourceRecord[]>();
    const waiting: Promise<void>[] = [];
    for (const name of [...names].slice(0, CHASED_NAMES_MAX)) {
      const records = drive(this.#chase(name, type, depth));
      if (records instanceof Promise) waiting.push(records.then((value) => void found.set(name, value)));
      else found.set(name, records);
    }
    if (waiting.length > 0) yield Promise.all(waiting);
    return found;
  }

  /** Resolves a host name through the catalog if it is ours, or else a recursor. Returns no records if unknown. */
  *#chase(name: string, type: number, depth: number): Steps<readonly ResourceRecord[]> {
    const { zones, datacenter, config, random } = this.#context;
    // Keep the requested address family. SRV targets use ANY, to get addresses of either family.
    const asked = type === TYPE.A || type === TYPE.AAAA ? type : TYPE.ANY;
    const { lookup, domain } = parseQuestion(name, asked, zones, datacenter, false);
    const wanted = (record: ResourceRecord): boolean =>
      record.type === "CNAME" ||
      (record.type === "A" && type !== TYPE.AAAA) ||
      (record.type === "AAAA" && type !== TYPE.A);
    if (lookup.type === "foreign" || lookup.type === "reverse") {
      if (config.recursors.length === 0) return [];
      this.#fresh = null;
      const family = asked === TYPE.AAAA ? TYPE.AAAA : TYPE.A;
      return (yield* wait(askRecursors(this.#context, name, family))).filter(wanted);
    }
    if (depth < 1) return [];
    const inner = new Resolution(this.#context, this.#client, domain);
    const answer = yield* inner.answer(lookup, name, asked, depth - 1);
    if (answer.fresh === null || answer.rows.length > 1) this.#fresh = null;
    else this.#fresh?.push(...answer.fresh);
    return arrange(answer, random, CHASED_RECORDS_MAX * CHASED_RECORDS_MAX).answers.filter(wanted);
  }
}

/** Types for which an address is the answer. */
function isAddressType(type: number): boolean {
  return type === TYPE.A || type === TYPE.AAAA || type === TYPE.ANY;
}

/** Wraps an immediate result as `Steps`. */
// eslint-disable-next-line require-yield
function* done<T>(value: T): Steps<T> {
  return value;
}

/**
 * Formats the address of a client subnet, padded with zeros. Returns "" for a zero-length prefix, by which a client
 * opts out of having its address used (RFC 7871 §7.1.2).
 */
export function subnetAddress({ family, sourceBits, address }: ClientSubnet): string {
  if (sourceBits === 0) return "";
  const whole = new Uint8Array(family === 1 ? 4 : 16);
  whole.set(address);
  return formatAddress(whole);
}

/** Filters out instances with a critical check. With `only_passing`, all checks must be passing. */
function healthy(instances: readonly DnsInstance[], onlyPassing: boolean): readonly DnsInstance[] {
  const out = (check: HealthCheck): boolean => (onlyPassing ? check.Status !== "passing" : check.Status === "critical");
  return instances.some((instance) => instance.Checks.some(out))
    ? instances.filter((instance) => !instance.Checks.some(out))
    : instances;
}

/** A prepared query's order of instances, such as by distance: the lowest rank comes first. Null if there is none. */
type Ranks = PreparedQueryResult["ranks"];

const ranked = (row: DnsRow, rank: number | undefined): DnsRow => (rank === undefined ? row : { ...row, rank });
