// Hands what the gossip pools hear to the parts of the agent that need it.
import type { WorkQueue } from "../host/work-queue.ts";
import { poolNodes } from "../server/leader/member-to-catalog.ts";
import type { TokenResolver } from "./acl/resolver.ts";
import { type Events, USER_EVENT } from "./recent-user-events.ts";
import { KEYRING_EVENT } from "./keys/keyring-pool.ts";
import type { Keyring } from "./keys/keyring.ts";
import type { PeerNetwork } from "./peer-network.ts";
import { LanPools, type PooledAgent } from "./pool/choose-lan-pool.ts";
import { serverTags } from "./pool/member-tags.ts";
import type { PoolConstructors } from "./pool/pool-constructors.ts";
import type { Role } from "./role.ts";
import type { Logger } from "./telemetry/logger.ts";

interface ListeningAgent extends PooledAgent {
  readonly log: Logger;
  readonly resolver: TokenResolver | null;
  readonly network: PeerNetwork;
  readonly lan: LanPools;
  readonly role: Role;
  readonly keyring: Keyring;
  readonly events: Events;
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
        if (name === USER_EVENT && !agent.events.receive(payload, time))
          agent.log.warn("an event cannot be read: an agent of another version sent it");
      },
      nameLost: () => agent.stopped(1),
      joinExhausted: () => agent.stopped(1),
      failed: (error) => agent.failed(error),
    },
    attached: () => agent.role.attached?.(),
    nodes() {
      const { server } = agent.role;
      return server?.leading === true ? poolNodes(agent.config.datacenter, server.state) : null;
    },
  });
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
