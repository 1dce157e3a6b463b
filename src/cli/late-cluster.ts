// A `-dev` server that finds nobody at the addresses of `retry_join` bootstraps its own group, and two groups never
// merge. So if an agent appears there later, and nobody has given this one any data, the command starts it afresh.
import type { Agent } from "../agent/agent.ts";
import { looksForGroup } from "../agent/serving/dev-bootstrap.ts";
import type { AgentConfig } from "../config/agent-config.ts";
import { canonicalTarget } from "../http/canonical-path.ts";
import type { HttpRequest } from "../http/request.ts";
import { PING_PATH } from "../rpc/servers/ping.ts";
import { OperationalError } from "../types/error.ts";

const PAUSE_MS = 1000;
const PING_MS = 2000;
const READS = new Set(["GET", "HEAD", "OPTIONS"]);
/** The agent's own services, checks and maintenance modes outlast a fresh start. */
const REGISTRATION = /^\/v1\/agent\/(?:service\/|check\/|maintenance\b)/;

/**
 * Whether a request only registers something with this agent. The path is normalised as the router does it, because a
 * path with ".." could start like a registration and lead to any other route.
 */
function isRegistration(target: string): boolean {
  try {
    return REGISTRATION.test(canonicalTarget(target, true));
  } catch {
    // The router reports the invalid path.
    return false;
  }
}

/**
 * Whether an agent is such a server: it looks for a group, has no data directory, and has no gateway port. A fresh
 * start can then only lose what arrived over HTTP or from other members, and `LateCluster` watches both.
 */
export const mayStartAfresh = (config: AgentConfig): boolean =>
  looksForGroup(config) && config.server && config.dataDir === "" && config.ports.gateway <= 0;

/** Watches for an agent to appear at the addresses of `retry_join`, and notes whether this agent has taken a write. */
export class LateCluster {
  #hasData = false;

  /** Call it before each HTTP request is handled. */
  readonly noteRequest = ({ method, target }: HttpRequest): void => {
    this.#hasData ||= !READS.has(method) && !isRegistration(target);
  };

  /** Resolves with true once the agent should start afresh. Its server then takes no more writes. */
  async appears(agent: Agent): Promise<boolean> {
    const { server, log, timers } = agent;
    // Agents that answer from the start are ignored: this one has already tried to join them. Otherwise one that
    // refuses it would make it start afresh again and again.
    const known = await answering(agent);
    for (;;) {
      await timers.sleep(PAUSE_MS);
      const address = (await answering(agent)).find((each) => !known.includes(each));
      if (agent.lan.size > 1 || agent.members(true).length > 1) return false;
      if (address === undefined || !server.hasRaftState) continue;
      if (this.#hasData) {
        const advice = 'To join a cluster there, save its data, for example with "kv export", and restart it';
        log.warn(`an agent now answers at retry_join, but this -dev server has taken writes. ${advice}`, { address });
        return false;
      }
      log.info("an agent now answers at retry_join, so this -dev server starts afresh to join it", { address });
      server.stop();
      return true;
    }
  }
}

/**
 * The addresses of `retry_join` at which an agent answers. It only pings them, because after a join this server would
 * add any empty servers there to its own group.
 */
async function answering({ config, lan, network }: Agent): Promise<string[]> {
  const { found = [] } = (await lan.gossip?.addresses.resolveKnown(config.retryJoin.addresses)) ?? {};
  const answers = (address: string): Promise<boolean> =>
    network.memberClient.call({ id: "", address }, PING_PATH, new Uint8Array(0), PING_MS).then(
      () => true,
      (error: unknown) => error instanceof OperationalError && error.isAnswer,
    );
  const results = await Promise.all(found.map(answers));
  return found.filter((_, at) => results[at]);
}
