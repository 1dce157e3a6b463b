// The only voter would take the quorum with it when it leaves. So it first gives the vote to a server that has none: a
// `-dev` server, or a new one that autopilot has not promoted yet. A read replica is never promoted. If this server has
// a disk, neither is one that keeps its data in memory, because its next stop would lose all of it. The exception is
// the server that started the cluster.
import type { MemberView } from "../../gossip/types.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { Server } from "../../server/server.ts";
import { serverWithId } from "../pool/known-servers.ts";
import { DEV_BOOTSTRAPPED_TAG, DEV_TAG, isReadReplica } from "../pool/member-tags.ts";
import { steadiness } from "./dev-vote.ts";

/** How long it waits for a successor to answer and to catch up. */
const WAIT_MS = 3000;
const PAUSE_MS = 250;

/** The dependencies of `passOnLastVote`. */
export interface LastVoterOptions extends Pick<ServerOptions, "log"> {
  readonly server: Server;
  readonly hasDisk: boolean;
  /** The servers of the LAN pool. */
  members(): readonly MemberView[];
}

/** Does nothing unless this server is the only voter. @throws OperationalError if the group cannot be changed. */
export async function passOnLastVote({ server, hasDisk, members, log }: LastVoterOptions): Promise<void> {
  const { group, raft, timers } = server;
  const isOnlyVoter = (): boolean => group.servers.every(({ id, voter }) => voter === (id === raft.id));
  const candidates = (): MemberView[] =>
    (isOnlyVoter() ? group.servers : [])
      .flatMap(({ id, voter }) => (voter ? [] : (serverWithId(members(), id) ?? [])))
      .filter(({ status, tags }) => status === "alive" && (tags[DEV_TAG] !== undefined || !isReadReplica(tags)))
      .filter(({ tags }) => !hasDisk || tags[DEV_TAG] !== "memory" || tags[DEV_BOOTSTRAPPED_TAG] !== undefined)
      .sort((a, b) => steadiness(b.tags[DEV_TAG]) - steadiness(a.tags[DEV_TAG]));
  const { lastIndex } = raft;
  const startedMs = timers.now;
  // A vote for a server that has just died could not be taken back, so it must have answered since the leave began.
  const isReady = ({ tags }: MemberView): boolean =>
    raft.progress.some(
      ({ id, match, lastContactMs }) => id === tags.id && match >= lastIndex && lastContactMs > startedMs,
    );
  while (candidates().length > 0 && timers.now - startedMs <= WAIT_MS) {
    await timers.sleep(PAUSE_MS);
    const successor = candidates().find(isReady);
    if (successor === undefined) continue;
    const { name, tags } = successor;
    const loss = tags[DEV_TAG] === "memory" ? ", which keeps the data only in memory" : "";
    log("warn", `the only voter leaves, so it hands the cluster over to ${name}${loss}`);
    return group.replaceSelf(tags.id!);
  }
  if (isOnlyVoter() && group.servers.length > 1)
    log("warn", "the only voter leaves, and no other server can take over: start this one again");
}
