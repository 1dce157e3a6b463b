// Digests of the local state, which let two members find out where they differ. Reachable members are split into parts
// by the hash of their name. The last two parts hold the members that are gone, and the recent events. The hashes are
// part of the protocol: a change would make every part differ between versions.
import type { GossipCore } from "./core.ts";
import { isReachable, type Member } from "./member-table.ts";
import type { GossipEvent, MemberRow, PoolState } from "./types.ts";

/**
 * The average size of a part. A part's hash costs 5 bytes in every exchange, and each of its members about 80 bytes
 * when it differs.
 */
const MEMBERS_PER_PART = 8;
/** The parts for members that are gone and for events. */
const LAST_PARTS = 2;
/** The fewest parts in a digest. */
export const PARTS_MIN: number = LAST_PARTS + 1;
/** The most parts in a digest. */
export const PARTS_MAX = 4096;

/** Mixes the low 32 bits of an integer into a hash. */
function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

function textHash(seed: number, text: string): number {
  let hash = seed;
  for (let at = 0; at < text.length; at += 1) hash = mix(hash, text.charCodeAt(at));
  return mix(hash, text.length) >>> 0;
}

function eventHash(salt: number, { name, time, payload }: GossipEvent): number {
  return payload.reduce(mix, mix(textHash(salt, name), time));
}

/** A member as push-pull sends it. */
export function rowOf({ record, incarnation, state, leaving, intentTime }: Member): MemberRow {
  return { member: record, incarnation, state, leaving, time: intentTime };
}

/** These rows and events, with the local clocks. */
export function stateWith(core: GossipCore, members: readonly MemberRow[], events: readonly GossipEvent[]): PoolState {
  return { members, time: core.clock.time, eventTime: core.eventClock.time, events };
}

/** The hashes of `count` parts. Each is a sum, so the order of the table does not matter. */
export function digestOf(
  core: GossipCore,
  salt: number,
  count: number = Math.min(PARTS_MAX, Math.ceil(core.table.reachable / MEMBERS_PER_PART) + LAST_PARTS),
): number[] {
  const sums = new Uint32Array(count);
  const add = (part: number, hash: number): void => void (sums[part] = (sums[part] as number) + hash);
  for (const member of core.table.all) {
    const hash = textHash(salt, member.record.name);
    // A merge never adds a member that is dead or has left, so tables differ in those for days. All that a merge can
    // teach about one is that a dead member has left. So only the names of the dead are hashed.
    if (member.state === "dead") add(count - LAST_PARTS, hash);
    if (!isReachable(member)) continue;
    const flags = (member.state === "suspect" ? 1 : 0) + (member.leaving ? 2 : 0);
    const row = mix(mix(mix(hash, member.incarnation), member.intentTime), flags);
    add(hash % (count - LAST_PARTS), textHash(row, member.record.address));
  }
  for (const event of core.events.recent) add(count - 1, eventHash(salt, event));
  return Array.from(sums);
}

/** The local state in the given parts of a digest with `count` parts, and the row of the member named `also`. */
export function partsOf(
  core: GossipCore,
  salt: number,
  count: number,
  parts: readonly number[],
  also: string,
): PoolState {
  const wanted = new Set(parts);
  const extra = core.table.get(also);
  const rows = extra === undefined ? [] : [rowOf(extra)];
  if (wanted.size === 0) return stateWith(core, rows, []);
  const wantsGone = wanted.has(count - LAST_PARTS);
  for (const member of core.table.all) {
    if (member === extra) continue;
    const part = textHash(salt, member.record.name) % (count - LAST_PARTS);
    if (wanted.has(part) || (wantsGone && !isReachable(member))) rows.push(rowOf(member));
  }
  return stateWith(core, rows, wanted.has(count - 1) ? core.events.recent : []);
}

/** Removes from `own` what a member with the state `other` has already, or would ignore. */
export function withoutKnown(own: PoolState, other: PoolState): PoolState {
  const theirs = new Map(other.members.map((row) => [row.member.name, row]));
  const members = own.members.filter(({ member, incarnation, state, leaving, time }) => {
    const row = theirs.get(member.name);
    if (row === undefined) return state === "alive" || state === "suspect";
    const isSame = row.incarnation === incarnation && row.state === state && row.leaving === leaving;
    return !isSame || row.time !== time || row.member.address !== member.address;
  });
  const key = ({ time, name, payload }: GossipEvent): string => `${time} ${name} ${payload.join()}`;
  const seen = new Set(other.events.map(key));
  return { ...own, members, events: own.events.filter((event) => !seen.has(key(event))) };
}
