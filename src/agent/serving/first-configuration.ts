// Decides whether an empty server may write a first configuration to its log, and which.
//
// There are two ways to one. The server may find that all servers of its promise agree (bootstrap-rule.ts). Or another
// server may have found that first, and then this one copies its configuration.
//
// The second way needs care. An empty server that a running group lists as a voter may simply have missed the
// bootstrap. But it may also have voted, and then lost its disk. If it started afresh, it could vote twice in one term.
import { isVoter, makeConfiguration } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import { CLUSTER_ID_FORMAT } from "../../version.ts";
import { agreedId, agreedPeers, counted, type Prospect } from "./bootstrap-rule.ts";
import type { FormingLog, PolledServer, StoredForming } from "./forming-types.ts";
import { type Hello, isReadReplica } from "./server-hello.ts";

/** All that a server knows of itself and the others. */
export interface Knowledge extends StoredForming {
  readonly own: Hello;
  /** The latest hello of each other server. */
  readonly others: readonly Hello[];
  /** The servers that did not answer in the last round. */
  readonly silent: readonly PolledServer[];
}

/** How a group begins. */
export interface Beginning {
  readonly first: Configuration;
  readonly clusterId: string;
  /** Tells the operator where it came from. */
  readonly log: FormingLog;
}

/** Sorts the servers into those that could form a group, and those that stand in its way. */
export function prospectOf({ own, others, silent, promisedPeers }: Knowledge): Prospect {
  const all = [own, ...others];
  // A `-dev` server has the tags of a read replica while it is empty, but it counts.
  const empty = all.filter(
    ({ state, member, isDev }) => state === "empty" && (isDev === true || !isReadReplica(member)),
  );
  const candidates = empty.map(({ member: { id, name }, address, ownExpect, knows, reached, proposal, isDev }) => ({
    id,
    name,
    address,
    expect: ownExpect,
    promisedIds: knows,
    reached,
    proposal,
    isDev,
  }));
  return {
    ownId: own.member.id,
    promisedPeers,
    candidates: counted(candidates, promisedPeers),
    started: all.filter(({ state }) => state !== "empty").map(({ member }) => member.name),
    silent: silent.filter((peer) => peer.isReadReplica !== true).map(({ address }) => address),
    isDev: own.isDev === true,
  };
}

/** The first configuration with which this empty server may begin now, or null if it must wait. */
export const beginningOf = (known: Knowledge): Beginning | null => copied(known) ?? agreed(known);

const isPromised = ({ promisedPeers }: Knowledge, { member }: Hello): boolean =>
  promisedPeers.some(({ id }) => id === member.id);

function copied(known: Knowledge): Beginning | null {
  for (const other of known.others) {
    const { member, configuration, first, cluster, proposal } = other;
    // A promise drops a server whose name returns with a new id. If the old one is heard from after all, it may have
    // begun a group that the others have given up.
    if (known.promisedPeers.length > 0 && !isPromised(known, other)) continue;
    if (first === null || !isVoter(configuration, known.own.member.id) || !hasOnlyMissed(first, known)) continue;
    const message = "taking over the first configuration of the group";
    const log = { type: "log", level: "info", message, fields: { from: member.name } } as const;
    return { first, clusterId: cluster || proposal, log };
  }
  return null;
}

function agreed(known: Knowledge): Beginning | null {
  const ownId = known.own.member.id;
  const voters = agreedPeers(prospectOf(known))?.filter(({ isDev }) => isDev !== true) ?? [];
  if (!voters.some(({ id }) => id === ownId)) return null;
  const clusterId = agreedId(voters);
  // If one of the servers is held at an older format version, the ID stays out of the log, and is kept in a file.
  const promised = [known.own, ...known.others.filter((other) => isPromised(known, other))];
  const isIdInLog = promised.every(({ levels }) => levels.max >= CLUSTER_ID_FORMAT);
  const first = makeConfiguration(
    voters.map(({ id, address }) => ({ id, address, voter: true })),
    isIdInLog ? clusterId : undefined,
  );
  const peers = voters.flatMap(({ id, address }) => (id === ownId ? [] : [address])).join();
  const message = "found expected number of peers, attempting bootstrap";
  return { first, clusterId, log: { type: "log", level: "info", message, fields: { peers } } };
}

/**
 * True if this empty server belongs to `first`, and can show that it merely missed the bootstrap, as in a partition or
 * a restart. The proof is that its present disk met each of the other initial servers before that one's first election.
 * Until then there was no vote or entry that an earlier disk could have held.
 */
function hasOnlyMissed(first: Configuration, { own, others, seenEmpty }: Knowledge): boolean {
  const ownId = own.member.id;
  const wasMetEarly = (id: string): boolean =>
    seenEmpty.has(id) || others.some(({ member, state }) => member.id === id && state === "begun");
  // A sole voter cannot have missed its own bootstrap.
  if (first.servers.length < 2) return false;
  return isVoter(first, ownId) && first.servers.every(({ id, voter }) => voter && (id === ownId || wasMetEarly(id)));
}

/**
 * True if the hello shows that this server has lost its data: it is empty, but a working group lists it as a voter. A
 * leader never gives the vote to a server with an empty log, so the only other cause is a missed bootstrap.
 */
export function showsLostLog({ state, configuration, first }: Hello, known: Knowledge): boolean {
  if (known.own.state !== "empty" || state !== "working" || !isVoter(configuration, known.own.member.id)) return false;
  // A server that joined later does not know the first configuration. If this one still has a promise, it may only be
  // late, and the verdict is left to the hello of an initial server.
  return first === null ? known.promisedPeers.length === 0 : !hasOnlyMissed(first, known);
}
