// This version cannot work with agents from before 0.8.0. So when a server starts on data that another version used
// last, it looks for live ones, and refuses to start if it finds any. This happens before the server joins a pool or
// opens its log, so the earlier version can still start on the same data.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Agent } from "../../src/agent/agent.ts";
import { hasOlderTags, isOlderPeer, olderMessage } from "../../src/agent/pool/older-agents.ts";
import { openAnswer, type PoolKind, requestHead } from "../../src/agent/pool/datacenter-label.ts";
import type { GossipPool } from "../../src/agent/pool/gossip-pool.ts";
import { parseMemory, type PoolMemory, SAVED_MEMBERS } from "../../src/agent/pool/saved-members.ts";
import { decodeAnswer, encodeRequest } from "../../src/codec/gossip-message.ts";
import type { Feature } from "../../src/http/feature.ts";
import { OperationalError } from "../../src/types/error.ts";
import { concat, text } from "../../src/util/bytes.ts";
import { VERSION } from "../../src/version.ts";
import { openLogStore } from "./storage/log-store.ts";

/** How long to wait for answers. An older agent that stays silent is refused later, if need be. */
const WAIT_MS = 2000;
/** How many members of a list of addresses are asked. A few are enough, because each answers with the whole pool. */
const MEMBERS_ASKED = 8;

/** Comes last, so that keys and certificates are loaded. */
export const upgradeCheck: Feature = { routes: [], attach: (agent) => ({ load: () => check(agent) }) };

async function savedPool({ platform }: Agent, kind: PoolKind): Promise<PoolMemory | null> {
  const bytes = await platform.blobs.read(SAVED_MEMBERS[kind]);
  return bytes === null ? null : parseMemory(text(bytes));
}

async function check(agent: Agent): Promise<void> {
  const { config, lan, wan, network, datacenter } = agent;
  // Every version rewrites its saved members, so they also show a downgrade since the last check.
  const saved = config.server ? await savedPool(agent, "lan") : null;
  if (saved === null || saved.version === VERSION) return;
  const older = new Set<string>();
  const note = async (who: string, isOlder: Promise<boolean>): Promise<unknown> => (await isOlder) && older.add(who);
  const ask = (who: string, address: string, name: string): Promise<unknown> =>
    note(`${who} at ${address}`, isOlderPeer(network.client, { address, datacenter: name }));
  // The start itself reports damaged data.
  const workers = agent.serverRole.isFromInit ? await askWorkers(agent).catch(() => []) : [];
  const answers = Promise.allSettled([
    lan.gossip && askPool(agent, lan.gossip, "lan", older),
    wan?.pool && askPool(agent, wan.pool, "wan", older),
    config.witness && ask("The witness", config.witness.address, datacenter),
    ...config.remoteDatacenters.map(({ name, address }) => ask(`Datacenter '${name}'`, address, name)),
    ...workers.map(([who, isOlder]) => note(who, isOlder)),
  ]);
  // The agent's own timers do not run yet.
  const over = new AbortController();
  await Promise.race([answers, sleep(WAIT_MS, null, { signal: over.signal })]);
  over.abort();
  const [first, ...others] = older;
  if (first !== undefined) {
    const more =
      others.length === 0
        ? ""
        : ` Also older: ${others.slice(0, 10).join(", ")}${others.length > 10 ? " and more" : ""}.`;
    throw new OperationalError("unsupported", `${olderMessage(first)}.${more} This server has not changed its data`);
  }
}

/** Only the store lists invited Workers, so it is replayed in memory. */
async function askWorkers(agent: Agent): Promise<[who: string, isOlder: Promise<boolean>][]> {
  const [{ replayStored }, { workerTokens }, { isOlderWorker }] = await Promise.all([
    import("../../src/features/init/adopt/replay-stored.ts"),
    import("../../src/features/invited-worker/known-workers.ts"),
    import("../../src/features/invited-worker/tunnel.ts"),
  ]);
  const logStore = await openLogStore(join(agent.config.dataDir, "raft"), { notice: agent.log.warn });
  const log = await logStore.load().finally(() => logStore.close());
  const { store } = await replayStored({ log, blobs: agent.platform.blobs });
  return workerTokens(store).map(({ Datacenter: datacenter, WorkerAddress: address, token }) => [
    `Datacenter '${datacenter}' at ${address}`,
    isOlderWorker(agent, { datacenter, address, token: token.SecretID }),
  ]);
}

/** Exchanges an empty state with some members, which tells them nothing and shows whom they know. */
async function askPool(agent: Agent, pool: GossipPool, kind: PoolKind, older: Set<string>): Promise<unknown> {
  const { config, encryption, datacenter } = agent;
  const from = pool.self.name;
  const state = { members: [], time: 0, eventTime: 0, events: [] };
  const body = concat([
    requestHead({ kind, datacenter }),
    encodeRequest({ type: "push-pull", from, join: false, state }),
  ]);
  const ask = async (address: string): Promise<void> => {
    const answer = decodeAnswer(openAnswer(await encryption.peers.call(address, pool.path, body, WAIT_MS))!);
    if (answer?.type !== "push-pull-answer") return;
    for (const { member, state } of answer.state.members)
      if (state === "alive" && member.name !== from && hasOlderTags(member.tags)) older.add(`Member '${member.name}'`);
  };
  const askSome = (addresses: readonly string[]): Promise<unknown> =>
    Promise.allSettled(addresses.slice(0, MEMBERS_ASKED).map(ask));
  const members = (await savedPool(agent, kind))?.members ?? [];
  const { addresses } = kind === "lan" ? config.retryJoin : config.retryJoinWan;
  return Promise.allSettled([
    askSome(members.toSorted((a, b) => Number(b.isAlive) - Number(a.isAlive)).map(({ address }) => address)),
    pool.addresses.resolve(addresses).then(({ found }) => askSome(found)),
  ]);
}
