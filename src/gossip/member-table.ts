// The local table of pool members, indexed by name and listed for random selection.
import type { Random } from "../util/random.ts";
import type { Outbox } from "./spoke-outbox.ts";
import type { Suspicion } from "./suspicion.ts";
import type { GossipCoordinate, MemberRecord, MemberState, MemberStatus, MemberView } from "./types.ts";

/** The local state of one member. Updated mainly by membership.ts, join-leave-intents.ts and hub-and-spoke.ts. */
export interface Member {
  /** Set by `MemberTable.setRecord` only. */
  record: MemberRecord;
  incarnation: number;
  /** Set by `MemberTable.setState` only. */
  state: MemberState;
  /** When `state` last changed, not counting changes between alive and suspect. */
  changedMs: number;
  /** Set if and only if the state is `suspect`. */
  suspicion: Suspicion | null;
  /** A leave intent has been received. */
  leaving: boolean;
  /** Lamport time of the newest intent known. */
  intentTime: number;
  /** Remove the member as soon as it has left. */
  prune: boolean;
  /** Its coordinate as of its last probe reply. */
  coordinate: GossipCoordinate | null;
  /** Pending updates, if it is a spoke of this hub. Otherwise null. */
  outbox: Outbox | null;
  /** When a conflict over its name was last reported, if ever. */
  conflictMs: number | null;
  /**
   * Another address that has claimed its name and identity while it seemed to run. It is called if the member fails.
   */
  claimedAt: string | null;
  /** A `rumours` call to it, which carries only queued updates, is in flight. */
  isBeingTold: boolean;
}

/** Random draws per requested member before falling back to a full scan. */
const TRIES = 4;

/** True if the member is alive or suspect. */
export function isReachable(member: Member): boolean {
  return member.state === "alive" || member.state === "suspect";
}

/** True if the member has no address and cannot be called. */
export function isSpoke(record: MemberRecord): boolean {
  return record.address === "";
}

/** Serf's status of a member. */
export function statusOf(member: Member): MemberStatus {
  if (member.state === "left") return "left";
  if (member.state === "dead") return "failed";
  return member.leaving ? "leaving" : "alive";
}

/** Orders members by name. */
export function byName(a: Member, b: Member): number {
  return a.record.name < b.record.name ? -1 : 1;
}

/** The host's view of a member. */
export function viewOf(member: Member): MemberView {
  const { name, address, hub, tags, versions } = member.record;
  return { name, address, hub, tags, versions, status: statusOf(member), incarnation: member.incarnation };
}

/** All known members, whatever their state. Timers and updates use its subsets, so that they never walk the pool. */
export class MemberTable {
  readonly #byName = new Map<string, Member>();
  readonly #list: Member[] = [];
  /** Members by tag name and value. A tag is indexed on its first lookup. A unique value needs no set. */
  readonly #byTag = new Map<string, Map<string, Member | Set<Member>>>();
  readonly #suspects = new Set<Member>();
  readonly #spokes = new Set<Member>();
  /** Null after a change, until it is needed. */
  #gone: readonly Member[] | null = null;
  /** The members by name, followed by those added since the last sort. Null until it is needed. */
  #sorted: Member[] | null = null;
  #isSorted = false;
  readonly #states: Record<MemberState, number> = { alive: 0, suspect: 0, dead: 0, left: 0 };

  /** The number of members in any state, including this one. */
  get size(): number {
    return this.#list.length;
  }

  /** The number of alive or suspect members, including this one. All formulas use it as the pool size. */
  get reachable(): number {
    return this.#states.alive + this.#states.suspect;
  }

  /** How many members are in each state. */
  get states(): Readonly<Record<MemberState, number>> {
    return this.#states;
  }

  get suspects(): ReadonlySet<Member> {
    return this.#suspects;
  }

  /** The members without an address, in any state. */
  get spokes(): ReadonlySet<Member> {
    return this.#spokes;
  }

  /** The members that are dead or have left. Later changes do not affect the list. */
  get gone(): readonly Member[] {
    return (this.#gone ??= this.#list.filter((member) => !isReachable(member)));
  }

  /** All members, sorted by name. */
  get sorted(): readonly Member[] {
    this.#sorted ??= this.#list.slice();
    if (!this.#isSorted) this.#sorted.sort(byName);
    this.#isSorted = true;
    return this.#sorted;
  }

  /** All members, in no particular order. */
  get all(): readonly Member[] {
    return this.#list;
  }

  get(name: string): Member | undefined {
    return this.#byName.get(name);
  }

  /** Adds a new member, initially as dead. */
  add(record: MemberRecord, now: number): Member {
    const member: Member = {
      record,
      incarnation: 0,
      state: "dead",
      changedMs: now,
      suspicion: null,
      leaving: false,
      intentTime: 0,
      prune: false,
      coordinate: null,
      outbox: null,
      conflictMs: null,
      claimedAt: null,
      isBeingTold: false,
    };
    this.#byName.set(record.name, member);
    this.#list.push(member);
    this.#sorted?.push(member);
    this.#isSorted = false;
    this.#states.dead += 1;
    this.#gone = null;
    this.#index(member, true);
    return member;
  }

  /** Replaces a member's record and updates the tag index. */
  setRecord(member: Member, record: MemberRecord): void {
    if (record === member.record) return;
    this.#index(member, false);
    member.record = record;
    this.#index(member, true);
  }

  /** The members whose tag has this value. */
  tagged(tag: string, value: string): Iterable<Member> {
    if (!this.#byTag.has(tag)) {
      this.#byTag.set(tag, new Map());
      for (const member of this.#list) this.#index(member, true);
    }
    const found = this.#byTag.get(tag)?.get(value);
    return found === undefined ? [] : found instanceof Set ? found : [found];
  }

  #index(member: Member, isIn: boolean): void {
    if (isSpoke(member.record) && isIn) this.#spokes.add(member);
    else if (isSpoke(member.record)) this.#spokes.delete(member);
    for (const [tag, byValue] of this.#byTag) {
      const value = member.record.tags[tag] ?? "";
      const found = byValue.get(value);
      if (!isIn) {
        if (found === member || (found instanceof Set && found.delete(member) && found.size === 0))
          byValue.delete(value);
      } else if (found instanceof Set) found.add(member);
      else if (found !== member) byValue.set(value, found === undefined ? member : new Set([found, member]));
    }
  }

  remove(member: Member): void {
    if (!this.#byName.delete(member.record.name)) return;
    this.#states[member.state] -= 1;
    this.#suspects.delete(member);
    this.#gone = null;
    this.#list.splice(this.#list.indexOf(member), 1);
    this.#sorted?.splice(this.#sorted.indexOf(member), 1);
    this.#index(member, false);
  }

  /** Sets the state. A change between alive and suspect does not update `changedMs`. */
  setState(member: Member, state: MemberState, now: number): void {
    const was = isReachable(member);
    if (member.state === "suspect") this.#suspects.delete(member);
    this.#states[member.state] -= 1;
    this.#states[state] += 1;
    member.state = state;
    if (state === "suspect") this.#suspects.add(member);
    else member.suspicion = null;
    const is = isReachable(member);
    if (was !== is) this.#gone = null;
    if (was !== is || !is) member.changedMs = now;
  }

  /** Picks up to `count` distinct random members that satisfy `fits`. */
  pick(count: number, random: Random, fits: (member: Member) => boolean): Member[] {
    const picked: Member[] = [];
    const list = this.#list;
    for (let tries = TRIES * count; tries > 0 && picked.length < count; tries -= 1) {
      const member = list[random.below(list.length)] as Member;
      if (!picked.includes(member) && fits(member)) picked.push(member);
    }
    if (picked.length < count) {
      // Few members match, so random draws would miss some.
      picked.length = 0;
      const fitting = list.filter(fits);
      for (let left = Math.min(count, fitting.length); left > 0; left -= 1) {
        const at = random.below(fitting.length);
        picked.push(fitting[at] as Member);
        fitting[at] = fitting.at(-1) as Member;
        fitting.pop();
      }
    }
    return picked;
  }
}
