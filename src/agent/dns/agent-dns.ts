// Connects the DNS service to an agent: its settings, its token, its route and its metrics.
import type { AgentConfig } from "../../config/config-types.ts";
import { DnsService } from "../../dns/service.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { QueryOptions } from "../../rpc/answer.ts";
import type { Route } from "../../rpc/route.ts";
import type { Meter } from "../../util/instrument.ts";
import type { Random } from "../../util/random.ts";
import type { AgentTokens } from "../tokens.ts";
import { dnsConfig, dnsQueryOptions } from "./dns-settings.ts";
import { dnsSource } from "./dns-source.ts";
import { DnsTiming } from "./dns-timing.ts";

/** The parts of the agent that DNS uses. */
export interface DnsAgent {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
  readonly random: Random;
  readonly metrics: Meter;
  readonly route: Route;
  readonly tokens: AgentTokens;
}

/** The DNS interface of one agent. */
export class AgentDns {
  readonly #service: DnsService;
  readonly #timing: DnsTiming;
  #read: QueryOptions;

  constructor(agent: DnsAgent) {
    const { config, platform, random, metrics } = agent;
    const { limits } = agent.route;
    const { domain, altDomain, datacenter } = config;
    this.#read = dnsQueryOptions(config);
    this.#service = new DnsService({
      config: dnsConfig(config),
      domain,
      altDomain,
      datacenter,
      source: dnsSource(agent, () => this.#read),
      random,
      wall: () => platform.wall(),
      // `rpc_rate` protects the servers, so it does not apply to a client agent that answers from its cache.
      admit: () => (!config.server && this.#read.cache !== undefined) || limits.refusal("read", "dns") === null,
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
