// What one client has asked for, been sent and accepted, for one kind of resource. See stream-machine.ts.
import type { Item } from "./offer.ts";
import type { ResourceKind } from "./resources/source.ts";

const HASH_RANGE = 2 ** 52;
const NONE: ReadonlySet<string> = new Set();
const NO_ITEMS: ReadonlyMap<string, Item> = new Map();

/** The state of one kind on one stream. */
export class Subscription {
  /** True if a response must hold every resource, so that the client deletes those that it leaves out. */
  readonly isWhole: boolean;
  names: ReadonlySet<string> = NONE;
  isWildcard = false;
  /** The names of the first request that it still wants. The client may have them from an earlier stream. */
  inherited: ReadonlySet<string> = NONE;
  /** True if the first request had a version. */
  hasReconnected = false;
  sent: Map<string, Item> = new Map();
  accepted: Map<string, Item> = new Map();
  /** Names that must be sent again even if they have not changed. */
  due: Set<string> | null = null;
  /** What the client has not answered yet. */
  unanswered: Map<string, Item> | null = null;
  /** Of the last response, or "". */
  nonce = "";
  version = "";
  /** The end of `version`. */
  note = "";
  sentAtMs = 0;
  /** Since when a change has been held back. */
  heldAtMs: number | null = null;
  /** The client's reason, while it has not accepted a replacement for all that it rejected. */
  rejection: string | null = null;
  /** What the rejected responses changed. */
  #rejected: ReadonlyMap<string, Item> = NO_ITEMS;
  #isOpen = false;
  #hasNamed = false;

  constructor(kind: ResourceKind) {
    this.isWhole = kind === "cluster" || kind === "listener";
  }

  /** True once the client has asked for this kind. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Takes the names of a request. Returns true if they have changed. */
  subscribe(given: readonly string[], version: string): boolean {
    // An empty list is a wildcard only until the client has named something, if only "*".
    this.#hasNamed ||= given.length > 0;
    const isWildcard = this.isWhole && (!this.#hasNamed || given.includes("*"));
    const names = given.length === 0 ? NONE : new Set(given.filter((name) => name !== "*"));
    const added = [...names].filter((name) => !this.names.has(name));
    if (this.#isOpen && isWildcard === this.isWildcard && added.length === 0 && names.size === this.names.size)
      return false;
    if (!this.#isOpen) {
      this.inherited = names;
      this.hasReconnected = version !== "";
    } else if (this.inherited.size > 0) this.inherited = new Set([...this.inherited].filter((name) => names.has(name)));
    this.#isOpen = true;
    this.names = names;
    this.isWildcard = isWildcard;
    // The client may have ignored a resource that a wildcard brought before it asked for the name.
    for (const name of added) this.resend(name);
    if (isWildcard) return true;
    for (const items of [this.sent, this.accepted, this.unanswered, this.due])
      for (const name of items?.keys() ?? []) if (!names.has(name)) items!.delete(name);
    this.#forgetRejected();
    return true;
  }

  resend(name: string): void {
    if (this.sent.has(name)) (this.due ??= new Set()).add(name);
  }

  /** True if the client does not have this version, or needs it again. */
  lacks(item: Item): boolean {
    return this.sent.get(item.name)?.hash !== item.hash || this.due?.has(item.name) === true;
  }

  /**
   * True if this item is empty only because a read has failed, and the client may still have the real resource from an
   * earlier stream.
   */
  mayHaveBetter(item: Item | undefined): boolean {
    if (item === undefined || !(item.isStandIn || item.isIncomplete)) return false;
    return this.hasReconnected && this.inherited.has(item.name) && !this.sent.has(item.name);
  }

  /** Records a response. */
  send(nowMs: number, nonce: string, items: readonly Item[], note: string = ""): void {
    if (this.isWhole) this.unanswered = this.sent = new Map();
    const unanswered = (this.unanswered ??= new Map());
    for (const item of items) {
      this.sent.set(item.name, item);
      unanswered.set(item.name, item);
    }
    // The version is that of the whole state, in any order, and not of this response.
    let sum = 0;
    for (const { hash } of this.sent.values()) sum = (sum + hash) % HASH_RANGE;
    this.version = sum.toString(16).padStart(13, "0") + note;
    this.note = note;
    this.nonce = nonce;
    this.sentAtMs = nowMs;
    this.due = null;
  }

  /** Records the answer to the last response. @param rejection null if the client has accepted it. */
  answer(rejection: string | null): void {
    const items = this.unanswered!;
    this.unanswered = null;
    if (rejection !== null) {
      const changed = [...items.values()].filter((item) => !this.has(item));
      const earlier = [...this.#rejected.values()].filter((item) => !items.has(item.name) && this.#isCurrent(item));
      this.rejection = rejection;
      this.#rejected = new Map([...earlier, ...changed].map((item) => [item.name, item]));
      return;
    }
    if (this.isWhole) this.accepted = items;
    else for (const [name, item] of items) this.accepted.set(name, item);
    this.#forgetRejected();
  }

  /** True if the client has accepted this version. */
  has(item: Item): boolean {
    return this.accepted.get(item.name)?.hash === item.hash;
  }

  /** True if this version was in a response that the client rejected. */
  hasRejected(item: Item): boolean {
    return this.#rejected.get(item.name)?.hash === item.hash;
  }

  #isCurrent(item: Item): boolean {
    return this.sent.get(item.name)?.hash === item.hash && !this.has(item);
  }

  #forgetRejected(): void {
    if (this.rejection === null) return;
    this.#rejected = new Map([...this.#rejected].filter(([, item]) => this.#isCurrent(item)));
    if (this.#rejected.size === 0) this.rejection = null;
  }
}
