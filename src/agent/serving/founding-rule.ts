// Decides which empty servers found a group, and says why a server still waits. src/agent/DESIGN.md has the argument.
//
// A server that sees enough empty servers pledges to found no group without them. A pledge only grows, and a group
// bootstraps when all its servers have made the same one. So no server is ever counted for two groups.

/** A server in a pledge. */
export interface Founder {
  readonly id: string;
  readonly name: string;
}

/** An empty server that could found a group. */
export interface Candidate extends Founder {
  readonly address: string;
  /** Its `bootstrap_expect`; 0 if it has none. */
  readonly expect: number;
  /** The sorted ids in its pledge. */
  readonly pledged: readonly string[];
  /** The ids of the servers that answer its calls. */
  readonly reached?: readonly string[] | undefined;
  /** The cluster ID that it proposes, once it has pledged. */
  readonly proposal: string;
  /** It runs with `-dev`. It pledges like the others, but gets no place in the first configuration. */
  readonly isDev?: boolean | undefined;
}

/** What an empty server knows after a round of polling. */
export interface Prospect {
  readonly ownId: string;
  readonly pledge: readonly Founder[];
  /** With this server, unless it is a read replica. */
  readonly candidates: readonly Candidate[];
  /** The names of the servers that have a log. */
  readonly started: readonly string[];
  /** The addresses of live servers that did not answer. They may have a log. */
  readonly silent: readonly string[];
  /** This server runs with `-dev`, and founds a group of its own if it finds none. */
  readonly isDev?: boolean;
}

const has = (servers: readonly Founder[], id: string): boolean => servers.some((each) => each.id === id);
const list = (names: readonly string[]): string => names.toSorted().join(", ");
const namesOf = (servers: readonly Founder[]): string => list(servers.map(({ name }) => name));

/** The largest set that is as large as each of its servers expects. Empty if none of them expects anything. */
function enough(candidates: readonly Candidate[]): readonly Candidate[] {
  const content = candidates.filter(({ expect }) => expect <= candidates.length);
  if (content.length < candidates.length) return enough(content);
  return content.some(({ expect }) => expect > 1) ? content : [];
}

/** Leaves out the `-dev` servers unless they are needed or pledged, since a pledge waits for one that vanishes. */
export function counted(candidates: readonly Candidate[], pledge: readonly Founder[]): readonly Candidate[] {
  const durable = candidates.filter(({ isDev }) => isDev !== true);
  const areNeeded = enough(durable).length === 0;
  const isPledged = ({ id, name }: Candidate): boolean =>
    pledge.some((each) => each.name === name) || candidates.some(({ pledged }) => pledged.includes(id));
  return candidates.filter((each) => each.isDev !== true || areNeeded || isPledged(each));
}

/** The smallest proposal. */
export const agreedId = (founders: readonly Candidate[]): string =>
  founders.map(({ proposal }) => proposal).sort()[0] ?? "";

/**
 * The candidates that this server can call, and the given one cannot. That one makes no pledge until it can, so a
 * pledge that named it would be stuck.
 */
function unreachedBy({ id, pledged, reached }: Candidate, { ownId, candidates }: Prospect): Candidate[] {
  if (reached === undefined || pledged.length > 0) return [];
  const callable = [ownId, ...(candidates.find((each) => each.id === ownId)?.reached ?? [])];
  return candidates.filter((other) => other.id !== id && callable.includes(other.id) && !reached.includes(other.id));
}

/** Returns the pledge to make now, or null if the present one stands. */
export function nextPledge(prospect: Prospect): Founder[] | null {
  const { ownId, pledge, candidates, started, silent } = prospect;
  if (started.length > 0 || silent.length > 0) return null;
  const chosen = enough(candidates.filter((each) => unreachedBy(each, prospect).length === 0));
  if (!has(chosen, ownId)) return null;
  // A name with a new id has a new data directory, so whatever the old id began is gone.
  const absent = pledge.filter(({ id, name }) => !chosen.some((each) => each.id === id || each.name === name));
  const next = [...absent, ...chosen.map(({ id, name }) => ({ id, name }))];
  return next.length === pledge.length && next.every(({ id }) => has(pledge, id)) ? null : next;
}

function agreeing({ pledge, candidates }: Prospect): Candidate[] {
  const same = list(pledge.map(({ id }) => id));
  return candidates.filter(({ id, pledged }) => has(pledge, id) && list(pledged) === same);
}

/** Returns the servers of the pledge, or null until they all agree. */
export function agreedFounders(prospect: Prospect): Candidate[] | null {
  const { ownId, pledge, started } = prospect;
  const agreed = agreeing(prospect);
  return started.length === 0 && has(agreed, ownId) && agreed.length === pledge.length ? agreed : null;
}

/** Says what an empty server waits for, or "" if it is about to take the next step. */
export function whyWaiting(prospect: Prospect): string {
  const { ownId, pledge, candidates, started, silent } = prospect;
  if (started.length > 0) return `waiting for the leader of the existing cluster (${list(started)}) to add this server`;
  if (prospect.isDev === true && pledge.length === 0) return "";
  if (!has(candidates, ownId)) return "waiting for other servers to form a cluster, since this one is a read replica";
  if (silent.length > 0)
    return `waiting for an answer from ${list(silent)}, which may belong to a cluster: check that the server port can be reached`;
  if (nextPledge(prospect) !== null || agreedFounders(prospect) !== null) return "";
  const absent = pledge.filter(({ id }) => !has(candidates, id));
  if (absent.length > 0)
    return (
      `waiting for the return of ${namesOf(absent)}, which may have started the cluster. If they are gone for good, ` +
      "stop all waiting servers, delete raft/founding in their data directories, and start them again"
    );
  if (pledge.length > 0) {
    const agreed = agreeing(prospect);
    const others = pledge.filter(({ id }) => !has(agreed, id));
    return `waiting for ${namesOf(others)} to agree on a cluster of ${namesOf(pledge)}: see their logs`;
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
