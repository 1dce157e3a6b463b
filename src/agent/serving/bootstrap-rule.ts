// The rule by which empty servers agree on who forms their cluster, and the words for why one still waits.
//
// Counting alone is not safe. Take five servers that each expect three. If a, b and c see each other, and c, d and e
// do, two clusters could form, which both count c. So a server that sees enough empty servers first promises to start
// no cluster without them. It may add servers to its promise, but takes none out. A cluster starts only when all its
// servers have made the same promise. Here c has promised all five, so neither three can start without the other two.
// src/agent/DESIGN.md has the proof.

/** A server in a bootstrap promise. */
export interface BootstrapPeer {
  readonly id: string;
  readonly name: string;
}

/** An empty server that could bootstrap a group. */
export interface BootstrapCandidate extends BootstrapPeer {
  readonly address: string;
  /** Its `bootstrap_expect`; 0 if it has none. */
  readonly expect: number;
  /** The sorted ids in its promise. */
  readonly promisedIds: readonly string[];
  /** The ids of the servers that answer its calls. */
  readonly reached?: readonly string[] | undefined;
  /** The cluster ID that it proposes, once it has promised. */
  readonly proposal: string;
  /** It runs with `-dev`. It promises like the others, but gets no place in the first configuration. */
  readonly isDev?: boolean | undefined;
}

/** What an empty server knows after a round of polling. */
export interface Prospect {
  readonly ownId: string;
  readonly promisedPeers: readonly BootstrapPeer[];
  /** With this server, unless it is a read replica. */
  readonly candidates: readonly BootstrapCandidate[];
  /** The names of the servers that have a log. */
  readonly started: readonly string[];
  /** The addresses of live servers that did not answer. They may have a log. */
  readonly silent: readonly string[];
  /** This server runs with `-dev`, and bootstraps a group of its own if it finds none. */
  readonly isDev?: boolean;
}

const has = (servers: readonly BootstrapPeer[], id: string): boolean => servers.some((each) => each.id === id);
const list = (names: readonly string[]): string => names.toSorted().join(", ");
const namesOf = (servers: readonly BootstrapPeer[]): string => list(servers.map(({ name }) => name));

/**
 * The largest set that is as large as each of its servers expects. Empty if none of them expects anything. Of servers
 * that expect 3, 3, 3 and 5, that is the first three. Of 3, 3 and 5, it is none.
 */
function enough(candidates: readonly BootstrapCandidate[]): readonly BootstrapCandidate[] {
  const content = candidates.filter(({ expect }) => expect <= candidates.length);
  if (content.length < candidates.length) return enough(content);
  return content.some(({ expect }) => expect > 1) ? content : [];
}

/**
 * The candidates that count. A `-dev` server may vanish at any moment, and a promise that named it would wait for its
 * return. So it counts only if the others are too few without it, or if a promise names it already.
 */
export function counted(
  candidates: readonly BootstrapCandidate[],
  promisedPeers: readonly BootstrapPeer[],
): readonly BootstrapCandidate[] {
  const durable = candidates.filter(({ isDev }) => isDev !== true);
  const areNeeded = enough(durable).length === 0;
  const isPromised = ({ id, name }: BootstrapCandidate): boolean =>
    promisedPeers.some((each) => each.name === name) || candidates.some(({ promisedIds }) => promisedIds.includes(id));
  return candidates.filter((each) => each.isDev !== true || areNeeded || isPromised(each));
}

/** The ID of the new cluster. Each server proposes a random one with its promise, and all take the smallest. */
export const agreedId = (peers: readonly BootstrapCandidate[]): string =>
  peers.map(({ proposal }) => proposal).sort()[0] ?? "";

/**
 * The candidates that this server can call, and the given one cannot. That one makes no promise until it can, so a
 * promise that named it would be stuck.
 */
function unreachedBy(
  { id, promisedIds, reached }: BootstrapCandidate,
  { ownId, candidates }: Prospect,
): BootstrapCandidate[] {
  if (reached === undefined || promisedIds.length > 0) return [];
  const callable = [ownId, ...(candidates.find((each) => each.id === ownId)?.reached ?? [])];
  return candidates.filter((other) => other.id !== id && callable.includes(other.id) && !reached.includes(other.id));
}

/** Returns the promise to make now, or null if the present one stands. */
export function nextPromise(prospect: Prospect): BootstrapPeer[] | null {
  const { ownId, promisedPeers, candidates, started, silent } = prospect;
  if (started.length > 0 || silent.length > 0) return null;
  const chosen = enough(candidates.filter((each) => unreachedBy(each, prospect).length === 0));
  if (!has(chosen, ownId)) return null;
  // A name with a new id has a new data directory, so whatever the old id began is gone.
  const absent = promisedPeers.filter(({ id, name }) => !chosen.some((each) => each.id === id || each.name === name));
  const next = [...absent, ...chosen.map(({ id, name }) => ({ id, name }))];
  return next.length === promisedPeers.length && next.every(({ id }) => has(promisedPeers, id)) ? null : next;
}

function agreeing({ promisedPeers, candidates }: Prospect): BootstrapCandidate[] {
  const same = list(promisedPeers.map(({ id }) => id));
  return candidates.filter(({ id, promisedIds }) => has(promisedPeers, id) && list(promisedIds) === same);
}

/** Returns the servers of the promise, or null until they all agree. */
export function agreedPeers(prospect: Prospect): BootstrapCandidate[] | null {
  const { ownId, promisedPeers, started } = prospect;
  const agreed = agreeing(prospect);
  return started.length === 0 && has(agreed, ownId) && agreed.length === promisedPeers.length ? agreed : null;
}

/** Says what an empty server waits for, or "" if it is about to take the next step. */
export function whyWaiting(prospect: Prospect): string {
  const { ownId, promisedPeers, candidates, started, silent } = prospect;
  if (started.length > 0) return `waiting for the leader of the existing cluster (${list(started)}) to add this server`;
  if (prospect.isDev === true && promisedPeers.length === 0) return "";
  if (!has(candidates, ownId)) return "waiting for other servers to form a cluster, since this one is a read replica";
  if (silent.length > 0)
    return `waiting for an answer from ${list(silent)}, which may belong to a cluster: check that the server port can be reached`;
  if (nextPromise(prospect) !== null || agreedPeers(prospect) !== null) return "";
  const absent = promisedPeers.filter(({ id }) => !has(candidates, id));
  if (absent.length > 0)
    return (
      `waiting for the return of ${namesOf(absent)}, which may have started the cluster. If they are gone for good, ` +
      "stop all waiting servers, delete raft/founding in their data directories, and start them again"
    );
  if (promisedPeers.length > 0) {
    const agreed = agreeing(prospect);
    const others = promisedPeers.filter(({ id }) => !has(agreed, id));
    return `waiting for ${namesOf(others)} to agree on a cluster of ${namesOf(promisedPeers)}: see their logs`;
  }
  for (const each of candidates) {
    const unreached = unreachedBy(each, prospect);
    if (unreached.length > 0)
      return `waiting for ${each.name}, whose calls do not reach ${namesOf(unreached)}: let it reach their server ports, or start another server`;
  }
  const expecting = candidates.filter(({ expect }) => expect > 1);
  if (expecting.length === 0)
    return `waiting for a cluster to join, or for a server with bootstrap_expect: found only ${namesOf(candidates)}`;
  const values = list(expecting.map(({ name, expect }) => `${expect} on ${name}`));
  return `waiting for more servers: found ${candidates.length} (${namesOf(candidates)}), and bootstrap_expect is ${values}`;
}
