// Hands what the gossip pools hear to the parts of the agent that need it.
import type { WorkQueue } from "../host/work-queue.ts";
import { poolNodes } from "../server/leader/member-to-catalog.ts";
import type { TokenResolver } from "./acl/resolver.ts";
import { decodeEvent, type Events, USER_EVENT } from "./recent-user-events.ts";
import { KEYRING_EVENT } from "./keys/keyring-pool.ts";
import type { Keyring } from "./keys/keyring.ts";
import type { PeerNetwork } from "./peer-network.ts";
import { LanPools, type PooledAgent } from "./pool/choose-lan-pool.ts";
import { serverTags } from "./pool/member-tags.ts";
import type { PoolConstructors } from "./pool/pool-constructors.ts";
import type { AgentRole } from "./role.ts";
import type { Logger } from "./telemetry/logger.ts";
import type { LocalAgent } from "./local/local-agent.ts";

interface ListeningAgent extends PooledAgent {
  readonly log: Logger;
  readonly resolver: TokenResolver | null;
  readonly network: PeerNetwork;
  readonly lan: LanPools;
  readonly role: AgentRole;
  readonly keyring: Keyring;
  readonly events: Events;
  readonly local: Pick<LocalAgent, "onDemand" | "load">;
  readonly gossipCalls: WorkQueue;
  serversChanged(): void;
  stopped(exitCode: number): void;
  failed(error: unknown): void;
}

/** Builds the agent's LAN pool. */
export function joinedPools(agent: ListeningAgent, ways: PoolConstructors | null): LanPools {
  return new LanPools({
    agent,
    ways,
    client: agent.network.client,
    listener: {
      member(event, member) {
        agent.role.memberChanged(event, member);
        if (serverTags(member) === null) return;
        agent.role.wan?.lanChanged();
        agent.serversChanged();
        if (member.status === "alive" && member.tags.acls === "0") agent.resolver?.warnings.inactive("");
      },
      userEvent({ name, time, payload }) {
        if (name === KEYRING_EVENT) agent.keyring.heard(payload);
        if (name === USER_EVENT) receiveEvent(agent, payload, time);
      },
      nameLost: () => agent.stopped(1),
      joinExhausted: () => agent.stopped(1),
      failed: (error) => agent.failed(error),
    },
    attached: () => agent.role.attached?.(),
    nodes(known) {
      const { server } = agent.role;
      return server?.leading === true ? poolNodes(agent.config.datacenter, server.state, known) : null;
    },
  });
}

/** An agent that sleeps must load its services before it can tell whether an event is for one of them. */
function receiveEvent({ events, local, log }: ListeningAgent, payload: Uint8Array, time: number): void {
  const receive = (): void => {
    if (!events.receive(payload, time)) log.warn("an event cannot be read: an agent of another version sent it");
  };
  const loading = local.onDemand !== null && decodeEvent(payload, time)?.ServiceFilter ? local.load() : null;
  if (loading === null) receive();
  else loading.then(receive, (error: unknown) => log.warn("an event for a service was dropped", { error }));
}

/** Answers a call on the path of a gossip pool or the keyring. Returns null for any other path. */
export function answerGossip(
  { keyring, lan: { gossip }, role: { wan, server }, gossipCalls }: ListeningAgent,
  path: string,
  bytes: Uint8Array,
  from: string,
  isSealed: boolean,
): Promise<Uint8Array> | null {
  const answer = keyring.answer(path, bytes, isSealed);
  if (answer !== null) return answer;
  if (path === gossip?.path)
    return server === null ? gossip.handle(from, bytes) : gossipCalls.call(() => gossip.handle(from, bytes));
  return path === wan?.path ? wan.handle(from, bytes) : null;
}
