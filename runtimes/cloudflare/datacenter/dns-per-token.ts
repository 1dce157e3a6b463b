// DNS over HTTPS with the request's token. A DNS service caches whole replies, so each token gets its own service.
import { aclNotFound } from "../../../src/acl/permission-denied.ts";
import type { Agent } from "../../../src/agent/agent.ts";
import { AgentDns } from "../../../src/agent/dns/agent-dns.ts";
import { AgentTokens } from "../../../src/agent/agent-tokens.ts";
import { codeHeader } from "../../../src/types/error.ts";
import { TwoGenerationCache } from "../../../src/util/two-generation-cache.ts";
import { answerDns, DNS_SERVICES_MAX } from "../dns-over-https.ts";
import { rightsOf } from "./token-rights.ts";

/** The DNS services of one agent, by token. */
export class TokenDns {
  readonly #agent: Agent;
  readonly #services = new TwoGenerationCache<string, AgentDns>(DNS_SERVICES_MAX);

  constructor(agent: Agent) {
    this.#agent = agent;
  }

  /** Answers one request, with 403 if the token is invalid. */
  async answer(request: Request, token: string, from: string): Promise<Response> {
    if ((await rightsOf(this.#agent, token)) === null)
      return new Response(aclNotFound().message, {
        status: 403,
        headers: codeHeader("permission-denied/token-unknown"),
      });
    const service = this.#services.get(token) ?? this.#create(token);
    return answerDns((...asked) => service.handle(...asked), request, from);
  }

  #create(dns: string): AgentDns {
    const { config, platform, timers, random, metrics, route, log } = this.#agent;
    const acl = { ...config.acl, enableTokenPersistence: false, tokens: { ...config.acl.tokens, dns } };
    const tokens = new AgentTokens(acl, platform.blobs, log);
    const service = new AgentDns({ config, platform, timers, random, metrics, route, tokens }, 2 * DNS_SERVICES_MAX);
    this.#services.set(dns, service);
    return service;
  }
}
