// Records DNS query latency under Consul's two metric names. Queries forwarded to a recursor are not counted.
import type { DnsService } from "../../dns/service.ts";
import type { Meter, Sample } from "../../util/instrument.ts";

const HEADER_BYTES = 12;
const TYPE_PTR = 12;

/** Measures the latency of a DNS service. */
export class DnsTiming {
  readonly #domain: Sample;
  readonly #pointer: Sample;
  readonly #now: () => number;

  constructor(meter: Meter, now: () => number) {
    this.#domain = meter.sample("dns.domain_query", "Time it takes to handle a domain query");
    this.#pointer = meter.sample("dns.ptr_query", "Time it takes to handle a reverse DNS query");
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
    if (dns.counters.forwarded !== forwarded) return reply;
    const sample = isPointerQuestion(packet) ? this.#pointer : this.#domain;
    if (reply instanceof Promise)
      return reply.then((late) => {
        sample.add(this.#now() - startedMs);
        return late;
      });
    sample.add(this.#now() - startedMs);
    return reply;
  }
}

/** Reports whether the first question is a reverse (PTR) lookup. */
function isPointerQuestion(packet: Uint8Array): boolean {
  let at = HEADER_BYTES;
  for (let length = packet[at]; length !== undefined && length > 0; length = packet[at]) at += length + 1;
  return packet[at + 1] === 0 && packet[at + 2] === TYPE_PTR;
}
