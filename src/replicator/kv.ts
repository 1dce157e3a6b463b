// Replicates the keys under a prefix from another datacenter. A link is the running replication of one rule. It first
// scans all keys in name order, page by page, then follows changes by index. Its position is committed with each batch,
// so the next leader resumes there. It rescans if the source's history changes, or if the source has reaped deletions
// that the link has not seen.
//
// A one-way link makes the copy equal to the source. A two-way link chooses between versions by their stamps, which say
// when and where each was written. Locks are never replicated. A new one-way link first scans without writing, and
// stops if it would delete or replace a key that is already here.
import { kvChanges, kvRange } from "../endpoint/kv-feed.ts";
import { sameData } from "../state/deep-equal.ts";
import { linkKey } from "../state/commands/federation.ts";
import type { KvFeedPage } from "../state/reads/kv-replication-feed.ts";
import type { KVReplicate, KVVersion } from "../state/commands/kv-replication-apply.ts";
import type { StateStore } from "../state/store.ts";
import { OWN_KEYS_REMEDY } from "../types/broken-link.ts";
import type { KeyFields } from "../types/key-fields.ts";
import type { KVRule, ReplicationLink } from "../types/records.ts";
import { equal } from "../util/bytes.ts";
import type { ReplicatedKind, ReplicationPlan, ReplicationProblem } from "./replicated-kind.ts";
import type { RemoteQuery, QuestionAnswer } from "./remote-queries.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key never equals the other datacenter's" }>;

/** Limits of one answer and one log entry. Larger values catch up faster but delay other writes. */
const LIMITS = { versionsMax: 512, bytesMax: 512 * 1024 };
/** Store the position after this many answers without changes, so that a new leader has little to reread. */
const IDLE_MAX = 6;

type Position = KVReplicate["position"];

/** What a link needs from the leader. */
export interface KVHere {
  readonly datacenter: string;
  /**
   * True if the link polls minutes apart and may sleep in between. It then stores every change of its position.
   * Otherwise the stored position would soon be older than the source's tombstones, which would force a full scan.
   */
  readonly rests?: boolean;
  state(): StateStore;
  /** True if the rule's setting lets it delete or replace keys that were here before it. */
  mayOverwrite(): boolean;
}

const START: Position = { Identity: "", Phase: "compare", Index: 0, After: "", Via: [] };

/** Replicates the keys of one rule. */
export class KVKind implements ReplicatedKind<RemoteQuery, QuestionAnswer, KVReplicate> {
  readonly #here: KVHere;
  readonly #rule: KVRule;
  readonly #link: string;
  /** The current position, if it is ahead of the stored one. */
  #position: Position | null = null;
  /** The index to block on, or 0 while more data is available. */
  #waitIndex = 0;
  #idle = 0;
  /** The current scan covers local writes to the copy up to this index. */
  #comparedFrom = 0;
  /** How far the scan that writes nothing has come. It outlasts a failure. Null once that scan is over. */
  #trial: Position | null = START;

  constructor(here: KVHere, rule: KVRule) {
    this.#here = here;
    this.#rule = rule;
    this.#link = linkKey(rule);
  }

  get stored(): ReplicationLink | null {
    return this.#here.state().link(this.#link).value;
  }

  begin(): void {
    this.#position = null;
    this.#waitIndex = 0;
    this.#idle = 0;
    if (this.stored === null) this.#trial ??= START;
    else this.#comparedFrom = 0;
  }

  get #at(): Position {
    return this.#position ?? this.stored ?? this.#trial ?? START;
  }

  question(): RemoteQuery {
    if (this.#hasDrifted()) this.#restart();
    if (this.#isAtStart) this.#comparedFrom = this.#touched;
    const { Phase, Index, After } = this.#at;
    const { From: datacenter, Prefix: prefix } = this.#rule;
    if (Phase === "compare")
      return { datacenter, endpoint: kvRange, args: { prefix, after: After, ...LIMITS }, index: 0 } as RemoteQuery;
    const args = { prefix, index: Index, after: After, ...LIMITS };
    return { datacenter, endpoint: kvChanges, args, index: this.#waitIndex } as RemoteQuery;
  }

  get #isAtStart(): boolean {
    const { Phase, After } = this.#at;
    return Phase === "compare" && After === "";
  }

  get #touched(): number {
    return this.#here.state().kvTouched(this.#rule.ToPrefix);
  }

  /** True if something else changed the copy, such as an ending session or a write accepted before the rule. */
  #hasDrifted(): boolean {
    if (this.#rule.Mode === "two-way" || this.#isAtStart) return false;
    return this.#touched > Math.max(this.stored?.LocalIndex ?? 0, this.#comparedFrom);
  }

  #restart(): void {
    this.#position = START;
    this.#trial = START;
    this.#waitIndex = 0;
  }

  plan({ value, index }: QuestionAnswer): ReplicationPlan<KVReplicate> | ReplicationProblem {
    const feed = value as KvFeedPage;
    const at = this.#at;
    const problem = this.#problem(feed);
    if (problem !== null) return { problem };
    // Writing this answer would hide the drift. Skip it, and the next query restarts the scan.
    if (this.#hasDrifted()) return { batch: null, next: "ask", index };
    if (!this.#isAtStart && (feed.Identity !== at.Identity || !feed.Known)) {
      // The position belongs to a different history, or the source no longer has the changes since then.
      this.#restart();
      return { batch: null, next: "ask", index };
    }
    if (this.#trial !== null && this.#rule.Mode === "one-way" && this.stored === null)
      return this.#try(feed, at, index);
    return at.Phase === "compare" ? this.#compare(feed, at, index) : this.#follow(feed, at, index);
  }

  #problem({ Identity, Stamped, Via }: KvFeedPage): string | null {
    const { From, Prefix, Mode } = this.#rule;
    const { datacenter } = this.#here;
    if (Identity.startsWith(".")) return `${From} has not assigned an id to its store's history yet`;
    if (Mode === "two-way" && !Stamped)
      return `${From} has no two-way rule for ${JSON.stringify(Prefix)}: its writes are not stamped; add a rule there`;
    if (Mode === "one-way" && Via.includes(datacenter))
      return `${From} takes ${JSON.stringify(Prefix)} from ${Via.join(", ")}: ${datacenter} would copy from itself`;
    return null;
  }

  /** One page of the scan that writes nothing. After the last one, the real scan begins. */
  #try(feed: KvFeedPage, at: Position, index: number): ReplicationPlan<KVReplicate> | ReplicationProblem {
    const { From, ToPrefix } = this.#rule;
    const state = this.#here.state();
    const isAtRisk = !this.#here.mayOverwrite() && state.hasKeys(ToPrefix);
    const changes = isAtRisk ? [...this.#needed(feed), ...this.#gone(feed, at.After)] : [];
    const own = changes.find(({ Key }) => state.kvGet(Key).value !== null);
    if (own !== undefined) {
      const loss = `would delete or replace keys that ${this.#here.datacenter} already has, such as ${JSON.stringify(own.Key)}`;
      return { problem: `a copy of ${From} ${loss}. ${OWN_KEYS_REMEDY}`, code: "conflict/own-keys" };
    }
    this.#position = null;
    this.#trial = isAtRisk && feed.More ? { ...START, Identity: feed.Identity, After: feed.After } : null;
    return this.#trial === null && at.After === ""
      ? this.#compare(feed, at, index)
      : { batch: null, next: "ask", index };
  }

  #compare(feed: KvFeedPage, at: Position, index: number): ReplicationPlan<KVReplicate> {
    const isFirst = at.After === "";
    const { Identity, Via } = feed;
    const start = isFirst ? feed.Index : at.Index;
    const next: Position = feed.More
      ? { Identity, Via, Phase: "compare", Index: start, After: feed.After }
      : { Identity, Via, Phase: "follow", Index: start, After: "" };
    const versions = this.#needed(feed);
    const isTwoWay = this.#rule.Mode === "two-way";
    const gone = isTwoWay ? [] : this.#gone(feed, at.After);
    const all = [...versions, ...gone];
    if (all.length > LIMITS.versionsMax) {
      // Write as much as fits in one entry. The rest of this page follows.
      const stay: Position = { Identity, Via, Phase: "compare", Index: start, After: at.After };
      return this.#batch(all.slice(0, LIMITS.versionsMax), stay, "plan", index);
    }
    if (all.length === 0 && feed.More) {
      this.#position = next;
      return { batch: null, next: "ask", index };
    }
    return this.#batch(all, next, "ask", index);
  }

  #follow(feed: KvFeedPage, at: Position, index: number): ReplicationPlan<KVReplicate> {
    const versions = this.#needed(feed);
    const { Identity, Via, Index, After } = feed;
    const next: Position = { Identity, Via, Phase: "follow", Index, After };
    this.#waitIndex = feed.More ? 0 : index;
    const goOn = feed.More ? "ask" : "wait";
    const isMoved = !sameData(next, at);
    this.#idle += 1;
    if (versions.length > 0 || !sameData(Via, at.Via) || (isMoved && (this.#here.rests || this.#idle >= IDLE_MAX)))
      return this.#batch(versions, next, goOn, index);
    this.#position = next;
    return { batch: null, next: goOn, index };
  }

  #batch(
    versions: KVVersion[],
    position: Position,
    next: ReplicationPlan<KVReplicate>["next"],
    index: number,
  ): ReplicationPlan<KVReplicate> {
    this.#idle = 0;
    const on = this.stored?.ModifyIndex ?? 0;
    this.#position = position;
    return { batch: { type: "kv.replicate", link: this.#link, on, position, versions }, next, index };
  }

  #local(key: string): string {
    return this.#rule.ToPrefix + key.slice(this.#rule.Prefix.length);
  }

  /** The versions in an answer that are missing locally, renamed to their local keys. */
  #needed({ Versions }: KvFeedPage): KVVersion[] {
    const state = this.#here.state();
    const needed: KVVersion[] = [];
    for (const version of Versions) {
      const Key = this.#local(version.Key);
      // An expiring key is listed as absent and without a stamp. Sent back as a deletion, that would end it.
      const isKnown =
        this.#rule.Mode === "two-way"
          ? (version.Value === null && version.Ms === 0) || state.hasVersion(Key, version)
          : isHere(state, Key, version);
      if (!isKnown) needed.push({ ...version, Key });
    }
    return needed;
  }

  /** Deletions for local keys in the answer's range that the source does not have. */
  #gone({ Versions, More, After }: KvFeedPage, after: string): KVVersion[] {
    const { ToPrefix } = this.#rule;
    const there = new Set(Versions.map(({ Key }) => this.#local(Key)));
    const from = after === "" ? ToPrefix : this.#local(after) + "\u0000";
    const last = More ? this.#local(After) : null;
    const gone: KVVersion[] = [];
    this.#here.state().visitKeys(ToPrefix, from, (key) => {
      if (last !== null && key > last) return false;
      if (!there.has(key)) gone.push({ Key: key, Value: null, Flags: 0, Ms: 0, Origin: "", Seen: null });
      return gone.length <= LIMITS.versionsMax;
    });
    return gone;
  }
}

function isHere(state: StateStore, key: string, { Value, Flags }: KVVersion): boolean {
  const entry = state.kvGet(key).value;
  if (entry === null || Value === null) return entry === null && Value === null;
  return entry.ExpiresAtMs === undefined && entry.Flags === Flags && equal(entry.Value, Value);
}
