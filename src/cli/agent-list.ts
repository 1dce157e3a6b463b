// The agents of a list in `-http-addr` (docs/failover.md). A command without a list does not load this.
import { type CommandClient, createClient } from "../client/command-client.ts";
import { failoverOf } from "../client/failover/failover.ts";
import { formOf } from "../client/failover/verdict.ts";
import { waitsOf } from "../client/locks/lock-waits.ts";
import type { Carried } from "../client/received.ts";
import { ANSWER_MS, HEDGE_MS } from "../client/retries-and-timeouts.ts";
import { takesLong } from "../client/silence.ts";
import { type Carrier, ClientError, type ClientRequest, Transport } from "../client/transport.ts";
import { CLUSTER_HEADER, CLUSTER_PARAM } from "../types/cluster-pin.ts";
import type { AgentConnection } from "./agent-address-and-token.ts";
import { errorText } from "./error-text.ts";
import type { CliIo } from "./io.ts";

/** A search also asks the next address after this much silence. */
const STAGGER_MS = 500;
/** An address that has answered counts as alive for this long. */
const FRESH_MS = 1000;
/** A call fails if all addresses are silent for this long. */
const SILENCE_MS = 60_000;

/** Finds an agent that answers, and makes clients that fail over. */
export class AgentList {
  readonly #io: CliIo;
  readonly #agents: readonly AgentConnection[];
  /** The cluster ID in the first answer. Later probes name it, so that an agent of another cluster refuses them. */
  #cluster = "";
  #search: Promise<string> | undefined;
  #found: { readonly address: string; readonly atMs: number } | undefined;

  /** @param agents differ only in their addresses */
  constructor(io: CliIo, agents: readonly AgentConnection[]) {
    this.#io = io;
    this.#agents = agents.map((agent) => ({ ...agent, address: agent.address.replace(/\/+$/, "") }));
  }

  /**
   * Returns the URL of the first agent that answers, from the last one found on. It prefers one that has a leader.
   * @throws ClientError that says what is wrong with each address
   */
  async find(): Promise<string> {
    if (this.#found && this.#io.now() - this.#found.atMs < FRESH_MS) return this.#found.address;
    return (this.#search ??= this.#ask().finally(() => (this.#search = undefined)));
  }

  /** Creates a client that fails over. Its locks depend on no agent. */
  client(datacenter: string | undefined): CommandClient {
    const first = this.#agents[0]!;
    const addresses = this.#agents.map(({ address }) => address);
    const options = { ...first, ...first.fetch.light, address: undefined, addresses, datacenter };
    const failover = failoverOf(options)!;
    const steer = async (request: ClientRequest): Promise<void> => {
      // The client sends such a request to one address only, however long that is silent. So first find an agent that
      // is alive.
      const isSentOnce = formOf(request) === "plain" || takesLong(request.method, request.path);
      if (this.#found && !isSentOnce) return;
      const address = await this.find();
      while (failover.current() !== address) failover.failed(failover.current());
    };
    const carry: Carrier["carry"] = (request, ready, ...limit) => {
      let call: Carried | undefined;
      // The client keeps an app's calls under "agent/" at its first address. The empty `onlyAt` lifts that, because a
      // command that fails over may ask any agent.
      const anywhere = { ...request, options: Object.assign({ onlyAt: "" }, request.options) };
      return {
        reply: steer(request).then(() => {
          ready.init.signal.throwIfAborted();
          return (call = failover.carry(anywhere, ready, ...limit)).reply;
        }),
        get isInDoubt() {
          return call?.isInDoubt ?? false;
        },
        get address() {
          return call?.address;
        },
      };
    };
    const client = createClient({ ...options, silenceMs: SILENCE_MS }, { ...failover, carry });
    waitsOf(client.session).failsOver = true;
    return client;
  }

  /** Asks in the order of the list, like Happy Eyeballs (RFC 8305), so that the choice does not depend on chance. */
  async #ask(): Promise<string> {
    const io = this.#io;
    const isLast = ({ address }: AgentConnection): number => Number(address === this.#found?.address);
    const over = new AbortController();
    const { signal } = over;
    const order = this.#agents.toSorted((a, b) => isLast(b) - isLast(a));
    const turns = order.map(() => Promise.withResolvers<void>());
    const asked = order.map(async (agent, at) => {
      if (at > 0) await turns[at]!.promise;
      const askNext = (): void => turns[at + 1]?.resolve();
      void io.sleep(STAGGER_MS, signal).then(() => signal.aborted || askNext());
      const { hasLeader, cluster } = await this.#probe(agent, signal).catch((error: unknown) => {
        askNext();
        throw new Error(`${agent.address}: ${errorText(error).replace(/^Get "[^"]*": /, "")}`);
      });
      // Without any leader, commands such as "members" and "doctor" must still work.
      if (!hasLeader) {
        askNext();
        await io.sleep(HEDGE_MS, signal);
      }
      return { address: agent.address, cluster };
    });
    try {
      const { address, cluster } = await Promise.any(asked);
      this.#cluster ||= cluster;
      this.#found = { address, atMs: io.now() };
      return address;
    } catch (cause) {
      const reasons = (cause as AggregateError).errors.map((error: Error) => `\n  ${error.message}`).join("");
      throw new ClientError(0, "", `no agent in -http-addr answers:${reasons}`, { cause });
    } finally {
      over.abort();
    }
  }

  /** Any reply of an agent of the cluster shows that it lives. The route needs no token. */
  async #probe(agent: AgentConnection, signal: AbortSignal): Promise<{ hasLeader: boolean; cluster: string }> {
    const transport = new Transport({ ...agent, ...agent.fetch.light, datacenter: undefined });
    const { response, text } = await transport.ask({
      method: "GET",
      path: "status/leader",
      query: { [CLUSTER_PARAM]: this.#cluster },
      options: { signal, silenceMs: ANSWER_MS },
      outcomes: [403, 429, 500, 503],
    });
    return { hasLeader: response.ok && text.trim() !== '""', cluster: response.headers.get(CLUSTER_HEADER) ?? "" };
  }
}
