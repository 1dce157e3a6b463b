// Checks ACL decisions against the committed log. Under all faults:
// - Nothing is allowed that the token never had.
// - Writes and reads that are not stale are refused one second after a revocation commits, at every agent.
// - A server decides stale reads and its own /v1/agent routes from its store, and refuses as soon as it has applied the
//   revocation. There is no time limit while it is cut off. A restart brings back nothing that its log revokes.
// - A client agent is at most its time to live behind the slowest server. `extend-cache` lifts that limit during
//   faults.
// In calm times, grants and revocations hold at every server within a second, and at client agents one time to live
// later.
import type { Server } from "../../../src/server/server.ts";
import type { StateStore } from "../../../src/state/store.ts";
import type { StoredToken } from "../../../src/types/acl.ts";
import type { AclSettings } from "../acl-settings.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { Checker } from "../types.ts";
import type { World } from "../world.ts";
import { type Committed, raftOf, type Reference } from "./reference.ts";

const SPREAD_MS = 1000;
/** It is calm when no fault has been active for this long. */
export const CALM_AFTER_MS = 20_000;
const SLOT_MS = 100;

/** Who decides a request: a server that is current, any server, or the agent that was asked. */
export type Decider = "current" | "server" | "agent";

/** A request that needs exactly one rule. */
export interface Attempt {
  readonly node: SimAgent;
  readonly secret: string;
  /** Any of these policy lines allows it. */
  readonly rules: readonly string[];
  readonly decider: Decider;
  readonly text: string;
}

/** A token's policy lines between two commits. */
interface Period {
  readonly rules: string;
  untilMs: number;
  untilIndex: number;
}

export class Access implements Checker {
  readonly name = "access";
  readonly #world: World;
  readonly #settings: AclSettings;
  /** By secret. */
  readonly #periods = new Map<string, Period[]>();
  /** The lowest index of any running server's store, per time slot. */
  readonly #lowest: number[] = [];
  readonly #reference: Reference;
  /** How much of the committed log each run of a server began with. */
  readonly #held = new WeakMap<Server, number>();
  #lastLowest = 0;
  #lives = 0;
  #disturbedMs = 0;
  #allowed = 0;
  #refused = 0;

  constructor(world: World, reference: Reference, settings: AclSettings) {
    this.#world = world;
    this.#settings = settings;
    this.#reference = reference;
    reference.onCommitted((committed) => this.#committed(committed, reference.state));
  }

  step(): void {
    const { nodes, now } = this.#world;
    let lowest = Infinity;
    let lives = 0;
    for (const { server, life, up, retired } of nodes) {
      lowest = Math.min(lowest, server?.state.lastIndex ?? Infinity);
      lives += life;
      if (server !== null && !this.#held.has(server)) this.#noteStart(server);
      if (!up || retired) this.#disturbedMs = now;
    }
    if (lives !== this.#lives) this.#disturbedMs = now;
    this.#lives = lives;
    const slot = Math.floor(now / SLOT_MS);
    while (this.#lowest.length <= slot) this.#lowest.push(this.#lastLowest);
    this.#lowest[slot] = Math.min(this.#lowest[slot] as number, lowest);
    this.#lastLowest = lowest;
  }

  healed(): void {
    if (this.#allowed === 0 || this.#refused === 0)
      this.#world.fail(this.name, `too little was tested: ${this.#allowed} allowed, ${this.#refused} refused`);
  }

  /** Call it when a request is sent. Returns the function that judges the decision. */
  begin({ node, secret, rules, decider, text }: Attempt): (isAllowed: boolean) => void {
    const world = this.#world;
    const { ttlMs, downPolicy } = this.#settings;
    const { server } = node;
    const ownIndex = server === null ? 0 : Math.max(server.state.lastIndex, this.#held.get(server) ?? 0);
    const isCached = node.kind === "client" && decider === "agent";
    const sentMs = world.now;
    const sinceMs = sentMs - SPREAD_MS - (isCached ? ttlMs : 0);
    const grants = (period: Period): boolean => rules.some((rule) => period.rules.includes(rule));
    return (isAllowed) => {
      const periods = this.#periods.get(secret) ?? [];
      const isCalm = this.#isCalmSince(sinceMs);
      const what = `${node.name} ${isAllowed ? "allowed" : "refused"} ${text}, sent at ${Math.round(sentMs)} ms`;
      if (!isAllowed) {
        this.#refused += 1;
        // A client agent caches a refusal for a second, whatever its time to live.
        const recent = periods.filter(({ untilMs }) => untilMs >= sinceMs - (isCached ? SPREAD_MS : 0));
        if (isCalm && recent.length > 0 && recent.every(grants)) world.fail("granted rights apply", what);
        return;
      }
      this.#allowed += 1;
      const { untilMs, untilIndex } = periods.findLast(grants) ?? world.fail("no rights without a grant", what);
      const mayExtend = isCached && downPolicy === "extend-cache";
      const knownIndex = server !== null && server === node.server ? ownIndex : this.#lowestSince(sinceMs);
      const isLate = (isCalm || decider === "current") && untilMs < sinceMs;
      if (isLate || (!mayExtend && untilIndex <= knownIndex))
        world.fail("revoked rights end", `${what}, but index ${untilIndex} revoked it at ${Math.round(untilMs)} ms`);
    };
  }

  #noteStart(server: Server): void {
    const raft = raftOf(server);
    if (raft === null) return;
    let index = Math.min(raft.lastIndex, this.#reference.logIndex);
    while (index > raft.baseIndex && raft.termAt(index) !== this.#reference.termAt(index)) index -= 1;
    this.#held.set(server, index);
  }

  #lowestSince(ms: number): number {
    return Math.min(this.#lastLowest, ...this.#lowest.slice(Math.max(0, Math.floor(ms / SLOT_MS))));
  }

  #isCalmSince(ms: number): boolean {
    const { now, scenario } = this.#world;
    const fromMs = ms - CALM_AFTER_MS;
    return (
      this.#disturbedMs < fromMs &&
      scenario.faults.every(({ atMs, forMs }) => atMs > now || Math.min(atMs + forMs, scenario.chaosMs) < fromMs)
    );
  }

  #committed({ changes, index, atMs }: Committed, state: StateStore): void {
    if (!changes.some(({ table }) => table.startsWith("acl"))) return;
    const current = new Map(state.aclTokens().value.map((token) => [token.SecretID, rulesOf(state, token)]));
    const endless = { untilMs: Infinity, untilIndex: Infinity };
    for (const secret of current.keys())
      if (!this.#periods.has(secret)) this.#periods.set(secret, [{ rules: "", ...endless }]);
    for (const [secret, periods] of this.#periods) {
      const last = periods.at(-1) as Period;
      const rules = current.get(secret) ?? "";
      if (rules === last.rules) continue;
      last.untilMs = atMs;
      last.untilIndex = index;
      periods.push({ rules, ...endless });
    }
  }
}

/** The workload's rules never deny, so their text is a model that needs none of the product's rule code. */
const rulesOf = (state: StateStore, { Policies = [] }: StoredToken): string =>
  Policies.map(({ ID }) => state.aclPolicy(ID).value?.Rules ?? "").join("\n");
