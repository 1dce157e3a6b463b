// Calls the agents that the backup named, because they may not know the address of a rebuilt server. It also tells
// them which servers it replaces, so that they need not wait two minutes for those.
import type { Agent } from "../../agent/agent.ts";
import { CLUSTER_TAG } from "../../agent/pool/cluster-id.ts";
import { serverAddress } from "../../agent/pool/member-address.ts";
import { encode } from "../../codec/value.ts";
import type { Timer } from "../../host/timers.ts";
import { callAction } from "../../rpc/forward/forward-request.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { Successor } from "../../rpc/servers/which-cluster.ts";
import { poolNodes } from "../../server/leader/member-to-catalog.ts";
import type { ServerPart } from "../../server/server-part.ts";
import type { OperationalError } from "../../types/error.ts";
import { text } from "../../util/bytes.ts";
import { joinHostPort } from "../../util/ip-address.ts";
import { list, number, text as string } from "../../util/shape-check.ts";
import { FILES, parseOwn } from "../init/init-files.ts";
import { rebuildNotice, SUCCESSOR_PATH } from "./notice.ts";

const PAUSE_MS_MAX = 30_000;
const NOTICE_PAUSE_MS_MAX = 10_000;
/** A pause grows evenly, over this many rounds. */
const ROUNDS_TO_MAX = 40;
/**
 * How many addresses one round tries to join. A few suffice, since an agent that answers tells of all members that it
 * knows.
 */
const CALLED_AT_ONCE = 32;
/** How many agents are sent the notice of the rebuild (notice.ts) at the same time. */
const TOLD_AT_ONCE = 128;
/** A machine that is lost too holds up a round of notices for this long. A later reply still counts. */
const NOTICE_WAIT_MS = 2000;

const OUTLIVED =
  "the original cluster still answers its client agents, so they stay with it. If this server is a drill, stop it. " +
  "Otherwise stop the old servers: the agents follow two minutes later";

/** The part for a rebuilt server. It ends once each node of the catalog has followed, or has been removed. */
export async function recalling(agent: Agent, file: string): Promise<ServerPart> {
  const { config, server, lan, network, timers, platform, log, datacenter } = agent;
  const ports = parseOwn(FILES.recall, file, list(number));
  const stored = await platform.blobs.read(FILES.replaces);
  let replaces = stored === null ? [] : parseOwn(FILES.replaces, text(stored), list(string));
  let isConfirmed = false;
  let isStopped = false;
  let next = 0;
  const pauses = new Map<object, Timer>();
  network.dispatcher.serve(SUCCESSOR_PATH, () => {
    const cluster = network.client.cluster();
    return encode({ cluster, gossipAddress: lan.pool.self.address, replaces, isConfirmed } satisfies Successor);
  });

  /** Gossip addresses. An agent that has followed brings the others into the pool, with their old cluster's tag. */
  const missing = (): string[] => {
    const alive = lan.pool.members.filter(({ status }) => status === "alive");
    const behind = alive.filter(({ tags }) => ![undefined, network.client.cluster()].includes(tags[CLUSTER_TAG]));
    const names = alive.map(({ name }) => name);
    const absent = poolNodes(datacenter, server.state, names);
    return [
      ...behind.map(({ address }) => address),
      ...absent.flatMap(({ address }) => ports.map((port) => joinHostPort(address, port))),
    ];
  };
  const join = async (): Promise<boolean> => {
    const all = missing();
    if (next >= all.length) next = 0;
    if (all.length > 0) await lan.seek(all.slice(next, (next += CALLED_AT_ONCE)));
    else for (const name of [FILES.replaces, FILES.recall]) await platform.blobs.delete(name);
    return all.length > 0;
  };
  const tell = async (): Promise<boolean> => {
    const all = network.client.cluster() === "" ? [] : missing();
    const request = newRequest(rebuildNotice, serverAddress(config), askedBy(""));
    const addresses = all.values();
    const work = async (): Promise<void> => {
      for (const address of addresses) {
        if (isStopped) return;
        const target = { client: network.memberClient, peer: { id: "", address }, leaderOnly: false, holdMs: 0 };
        const told = callAction(target, request).catch(({ code }: OperationalError) => {
          if (code === "conflict") replaces = [];
        });
        await Promise.race([told, timers.sleep(NOTICE_WAIT_MS)]);
      }
    };
    await Promise.all(Array.from({ length: TOLD_AT_ONCE }, work));
    isConfirmed = all.length > 0;
    if (replaces.length > 0) return missing().length > 0;
    // The original still answers. This server gives up replacing it for good, or it would take the agents whenever the
    // original restarts.
    log.warn(OUTLIVED);
    await platform.blobs.delete(FILES.replaces);
    return false;
  };

  /** Runs a task until it returns false. Each has its own pace, since a join may wait long for a dead machine. */
  const repeat = (task: () => Promise<boolean>, maxMs: number, round = 0): void => {
    const run = async (): Promise<void> => {
      const goesOn = await task().catch((error: unknown) => {
        if (!isStopped) log.warn("failed to call the agents of the backup, will retry", { error });
        return true;
      });
      if (goesOn && !isStopped) repeat(task, maxMs, round + 1);
    };
    pauses.set(
      task,
      timers.after(maxMs * Math.min(1, round / ROUNDS_TO_MAX), () => void run()),
    );
  };
  return {
    started() {
      repeat(join, PAUSE_MS_MAX);
      if (replaces.length > 0) repeat(tell, NOTICE_PAUSE_MS_MAX);
    },
    stop() {
      isStopped = true;
      for (const timer of pauses.values()) timers.cancel(timer);
    },
  };
}
