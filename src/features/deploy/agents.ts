// Talks to the agents that -http-addr lists. An instance is registered at one agent, so an address must always lead to
// the same agent, and not to a load balancer. This file checks that, and finds the agent that has an instance.
import { CliError, type Invocation } from "../../cli/command.ts";
import type { CommandClient } from "../../client/command-client.ts";
import { addressOf } from "../../client/registration/place.ts";
import { HEDGE_MS } from "../../client/retries-and-timeouts.ts";
import { segment } from "../../client/transport.ts";
import type { AgentServiceHealth } from "../../client/types.ts";
import { hasLapsed, isSilentSinceRestart, markIn } from "../../types/heartbeat-check.ts";
import { AGENT_HEADER } from "../../types/instance-headers.ts";
import { limited, mayPass, type Means, ownCheckOf } from "./catalog.ts";

/**
 * To detect a load balancer, `LANES` loops at once each open `TRIES_PER_LANE` connections. Twelve connections miss a
 * balancer that picks among two agents at random once in 2,000 times.
 */
const LANES = 4;
const TRIES_PER_LANE = 3;
/** How often to look again if two agents have an instance. After a move, the next heartbeat removes the old copy. */
const MOVE_TRIES = 3;

/** An instance as one agent has it. */
export interface LocalCopy extends AgentServiceHealth {
  readonly at: CommandClient;
}

/** The clients for `-http-addr`. @throws CliError if a setting is invalid */
export async function meansOf(call: Invocation): Promise<Means> {
  const { io, addresses } = call;
  const client = await call.client();
  const agents = addresses.length === 1 ? [client] : await Promise.all(addresses.map((each) => call.clientAt(each)));
  return { io, client, agents };
}

/**
 * Asks all agents at once. Once one of several has answered or refused, the others have a second left.
 * @throws ClientError if none answers, or the signal's reason
 */
export async function askAll<T>(
  { io, agents }: Means,
  outer: AbortSignal,
  ask: (agent: CommandClient, signal: AbortSignal) => Promise<T>,
): Promise<T[]> {
  const over = new AbortController();
  const answers: T[] = [];
  const errors: unknown[] = [];
  const heard = Promise.withResolvers<void>();
  return limited(io, Infinity, outer, async () => {
    const all = Promise.all(
      agents.map(async (agent) => {
        try {
          answers.push(await ask(agent, over.signal));
        } catch (error) {
          if (mayPass(error)) return void errors.push(error);
          errors.unshift(error);
        }
        heard.resolve();
      }),
    );
    await Promise.race([all, heard.promise.then(() => io.sleep(HEDGE_MS, over.signal))]);
    if (answers.length === 0) throw errors[0];
    return [...answers];
  }).finally(() => over.abort());
}

/**
 * The instance with this ID, at whichever agent has it. One that has just moved is at two for a moment.
 * @throws CliError if the agents mean different instances by it, or as `askAll` does
 */
export async function onlyCopyOf(means: Means, id: string, outer: AbortSignal): Promise<LocalCopy | undefined> {
  for (let tries = 0; ; tries++) {
    const found = await askAll(means, outer, async (at, signal) => {
      const local = await at.agent.serviceHealth(id, { signal });
      return local === null ? [] : [{ ...local, at }];
    });
    // Copies are counted by node, because for a URL that the servers check, every server reports the same one.
    const byNode = new Map(found.flat().map((copy, index) => [copy.Checks?.[0]?.Node ?? index, copy]));
    const alive = [...byNode.values()].filter((copy) => !isAbandoned(copy));
    if (alive.length <= 1) return alive[0] ?? byNode.values().next().value;
    if (tries === MOVE_TRIES || new Set(alive.map(({ Service }) => addressOf(Service))).size > 1)
      throw new CliError(`Several of the agents have an instance with the id ${id}. Give only its agent in -http-addr`);
    await means.io.sleep(HEDGE_MS, outer);
  }
}

/**
 * True for a registration by `run` that gets no heartbeats. An agent that restarts brings back its registration of an
 * instance that has moved to another agent.
 */
function isAbandoned(copy: LocalCopy): boolean {
  const { Notes, Output = "" } = ownCheckOf(copy) ?? {};
  return markIn(Notes) !== undefined && (hasLapsed(Output) || isSilentSinceRestart(Output));
}

/** Reads the headers of an agent's reply about a service's health. @throws ClientError */
export async function healthHeaders(
  { transport }: CommandClient,
  by: "id" | "name",
  subject: string,
  signal: AbortSignal,
  reconnect = false,
): Promise<Headers> {
  const { response } = await transport.ask({
    method: "GET",
    path: `agent/health/service/${by}/${segment(subject)}`,
    query: { reconnect },
    options: { signal },
    outcomes: [404, 429, 503],
  });
  return response.headers;
}

/**
 * Tries each address a few times. Returns false if no agent has answered them all within `limitMs`.
 * @throws CliError if an address has led to different agents
 */
export async function requireFixedAgents(
  means: Means,
  by: "id" | "name",
  subject: string,
  limitMs: number,
): Promise<boolean> {
  const seen = new Map(means.agents.map((agent) => [agent, new Set<string>()]));
  const sample = async (agent: CommandClient, signal: AbortSignal): Promise<boolean> => {
    // A balancer picks an agent for each connection.
    const which = (await healthHeaders(agent, by, subject, signal, true)).get(AGENT_HEADER);
    return which !== null && seen.get(agent)!.add(which).size === 1;
  };
  const lane = async (agent: CommandClient, signal: AbortSignal): Promise<void> => {
    for (let tries = 0; tries < TRIES_PER_LANE && (await sample(agent, signal)); tries++);
  };
  const tryOut = async (agent: CommandClient, signal: AbortSignal): Promise<void> => {
    if (await sample(agent, signal)) await Promise.all(Array.from({ length: LANES }, () => lane(agent, signal)));
  };
  // An agent that fails or is silent is the business of the requests that follow.
  const isTried = await limited(means.io, limitMs, null, (signal) => askAll(means, signal, tryOut)).then(
    () => true,
    () => false,
  );
  const changing = means.agents.find((agent) => seen.get(agent)!.size > 1);
  if (changing === undefined) return isTried;
  throw new CliError(
    `${new URL(changing.transport.identity({}).base).host} leads to different agents, as a load balancer does, ` +
      "but an instance lives at one. List the agents' own addresses in -http-addr, with commas between them",
  );
}
