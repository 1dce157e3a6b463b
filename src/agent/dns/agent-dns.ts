// Connects the DNS service to an agent: its settings, its token, its route and its metrics.
import type { AgentConfig } from "../../config/config-types.ts";
import { DnsService } from "../../dns/dns-service.ts";
import type { QueryOptions } from "../../rpc/answer.ts";
import { dnsConfig, dnsQueryOptions } from "./dns-settings.ts";
import { type DnsAgent, dnsSource, type ExtraLookups } from "./dns-lookups.ts";
import { DnsTiming } from "./dns-metrics.ts";
import { cacheShare, cacheSize } from "../../util/memory-budget.ts";

/** The DNS interface of one agent. */
export class AgentDns {
  readonly extra: ExtraLookups = {};
  readonly #service: DnsService;
  readonly #timing: DnsTiming;
  #read: QueryOptions;

  /** @param sharers how many services share the platform's budget for cached replies. */
  constructor(agent: DnsAgent, sharers = 2) {
    const { config, platform, random, metrics } = agent;
    const { limits, admission } = agent.route;
    const { domain, altDomain, datacenter } = config;
    this.#read = dnsQueryOptions(config);
    this.#service = new DnsService({
      config: dnsConfig(config),
      domain,
      altDomain,
      datacenter,
      source: dnsSource(agent, () => this.#read, this.extra),
      random,
      cacheBytes: cacheSize(platform.memory, "dns", sharers) ?? cacheShare(platform, "dns"),
      wall: () => platform.wall(),
      // `rpc_rate` protects the servers, so it does not apply to a client agent that answers from its cache.
      admit: () => (!config.server && this.#read.cache !== undefined) || limits.refusal("read", "dns") === null,
      sheds: (where) => admission.shedsLookup(where),
    });
    this.#timing = new DnsTiming(metrics, config.nodeName, () => platform.now());
  }

  /** Answers one message. Returns null if it gets no reply. */
  handle(packet: Uint8Array, transport: "udp" | "tcp", from: string): Uint8Array | null | Promise<Uint8Array | null> {
    return this.#timing.handle(this.#service, packet, transport, from);
  }

  reload(config: AgentConfig): void {
    this.#service.configure(dnsConfig(config));
    this.#read = dnsQueryOptions(config);
  }
}
