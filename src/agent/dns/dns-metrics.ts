// Records DNS query latency under Consul's metric names. Dropped and forwarded queries are not counted.
import { TYPE } from "../../dns/record-types.ts";
import type { DnsService } from "../../dns/dns-service.ts";
import type { Meter, Sample } from "../../util/metric-instruments.ts";

/** Measures the latency of a DNS service. */
export class DnsTiming {
  readonly #domain: Sample;
  readonly #pointer: Sample;
  readonly #byType: ReadonlyMap<number, Sample>;
  readonly #otherTypes: Sample;
  readonly #now: () => number;

  constructor(meter: Meter, nodeName: string, now: () => number) {
    const node = ["node", nodeName] as const;
    const ofType = (type: string): Sample =>
      meter.sample("dns.query", "Time it takes to handle a query, by type", [node, ["type", type]]);
    this.#byType = new Map(Object.entries(TYPE).map(([name, type]) => [type, ofType(name)]));
    this.#otherTypes = ofType("_other");
    this.#domain = meter.sample("dns.domain_query", "Time it takes to handle a domain query", [node]);
    this.#pointer = meter.sample("dns.ptr_query", "Time it takes to handle a reverse DNS query", [node]);
    this.#now = now;
  }

  /** Passes a packet to `dns` and records how long the answer took. */
  handle(
    dns: DnsService,
    packet: Uint8Array,
    transport: "udp" | "tcp",
    from: string,
  ): ReturnType<DnsService["handle"]> {
    const startedMs = this.#now();
    const { forwarded } = dns.counters;
    const reply = dns.handle(packet, transport, from);
    if (reply === null || dns.counters.forwarded !== forwarded) return reply;
    const type = dns.lastType;
    if (reply instanceof Promise)
      return reply.then((late) => {
        this.#record(type, startedMs);
        return late;
      });
    this.#record(type, startedMs);
    return reply;
  }

  #record(type: number, startedMs: number): void {
    const tookMs = this.#now() - startedMs;
    (type === TYPE.PTR ? this.#pointer : this.#domain).add(tookMs);
    (this.#byType.get(type) ?? this.#otherTypes).add(tookMs);
  }
}
