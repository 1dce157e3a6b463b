// DNS at a replica. Service and node names are resolved from cached answers, with the agent's DNS service and settings.
// Prepared queries, reverse lookups and names in other datacenters are forwarded to the datacenter object.
import { dnsConfig, dnsQueryOptions } from "../../../src/agent/dns/dns-settings.ts";
import { RCODE } from "../../../src/dns/record-types.ts";
import { DnsService } from "../../../src/dns/dns-service.ts";
import type { DnsInstance, DnsSource } from "../../../src/dns/source.ts";
import type { Node } from "../../../src/types/records.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { text } from "../../../src/util/bytes.ts";
import { Random, seedOf } from "../../../src/util/random.ts";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import type { CachedRegionAnswer } from "./replica.ts";

/** A replica has such a cache for each token, in an isolate of 128 MB. */
const CACHE_BYTES = 512 * 1024;

const RCODE_MASK = 15;
const RCODE_AT = 3;

/** Options for `ReplicaDns`. */
export interface ReplicaDnsOptions {
  readonly config: AgentConfig;
  readonly datacenter: string;
  /** Makes a stale read of a path and query string. Returns null if only the datacenter can answer. */
  read(path: string, maxStaleMs: number): Promise<CachedRegionAnswer | null>;
  /** Whether this is still the cached answer. */
  has(kept: CachedRegionAnswer): boolean;
  /** Forwards a message to the datacenter object. Returns its response if it refuses. */
  sendOn(packet: Uint8Array<ArrayBuffer>): Promise<Uint8Array | Response>;
}

/** The result of a read, with a test for whether it is still current. */
interface Found<T> {
  readonly value: T | null;
  isFresh(): boolean;
}

/** Answers DNS messages. */
export class ReplicaDns {
  readonly #options: ReplicaDnsOptions;
  readonly #service: DnsService;
  /** `dns_config.allow_stale` */
  readonly #isStale: boolean;

  constructor(options: ReplicaDnsOptions) {
    this.#options = options;
    const { config } = options;
    const { consistency, maxStaleMs = Number.POSITIVE_INFINITY } = dnsQueryOptions(config);
    this.#isStale = consistency === "stale";
    this.#service = new DnsService({
      config: dnsConfig(config),
      domain: config.domain,
      cacheBytes: CACHE_BYTES,
      altDomain: config.altDomain,
      datacenter: options.datacenter,
      source: this.#source(maxStaleMs),
      random: new Random(seedOf(crypto.getRandomValues(new Uint8Array(4)))),
      wall: () => Date.now(),
    });
  }

  /** Returns null if the message should be dropped. */
  async handle(packet: Uint8Array, transport: "udp" | "tcp", from: string): Promise<Uint8Array | Response | null> {
    const answer = this.#isStale ? await this.#service.handle(packet, transport, from) : undefined;
    if (answer === null) return null;
    if (answer !== undefined && ((answer[RCODE_AT] as number) & RCODE_MASK) !== RCODE.SERVFAIL) return answer;
    return this.#options.sendOn(packet as Uint8Array<ArrayBuffer>);
  }

  #source(maxStaleMs: number): DnsSource {
    const options = this.#options;
    const read = async <T>(path: string, datacenter: string, peer: string): Promise<Found<T>> => {
      if (peer !== "" || (datacenter !== "" && datacenter !== options.datacenter)) return notHere();
      const kept = (await options.read(path, maxStaleMs)) ?? notHere();
      const value = kept.Status === 200 ? (JSON.parse(text(kept.body)) as T) : null;
      return { value, isFresh: () => options.has(kept) };
    };
    return {
      async serviceInstances({ kind, service, tag, datacenter, peer }) {
        if (kind === "ingress") return notHere();
        const narrowed = tag === "" ? "" : `&tag=${encodeURIComponent(tag)}`;
        const path = `/v1/health/${kind}/${encodeURIComponent(service)}?stale${narrowed}`;
        const { value, isFresh } = await read<DnsInstance[]>(path, datacenter, peer);
        return { instances: value ?? [], isFresh };
      },
      async node(name, { datacenter, peer }) {
        const path = `/v1/catalog/node/${encodeURIComponent(name)}?stale`;
        const { value, isFresh } = await read<{ Node: Node }>(path, datacenter, peer);
        const found = value?.Node;
        // The API also finds a node by its ID, but DNS must not.
        return { node: found?.Node.toLowerCase() === name.toLowerCase() ? found : null, isFresh };
      },
      nodeByAddress: notHere,
      serviceByAddress: notHere,
      virtualAddress: notHere,
      preparedQuery: notHere,
    };
  }
}

/** Causes a SERVFAIL, which makes `handle` forward the query. */
function notHere(): never {
  throw new OperationalError("unreachable", "only the datacenter itself can answer this");
}
