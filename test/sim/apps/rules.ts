// What must hold for the copies of an application at every moment, by the committed log.
import type { Leadership } from "../../../src/client/index.ts";
import { text } from "../../../src/util/bytes.ts";
import type { Reference } from "../check/reference.ts";
import type { Checker } from "../types.ts";
import type { World } from "../world.ts";
import type { AppProcess } from "./process.ts";

export const SERVICE = "app";
export const LEADER = "app/leader";
/** Leaders write their fences here, under their guards. */
export const STATE = "app/state";
/** A count, and the id of the change that wrote it. */
export const COUNTER = "app/counter";
const TTL_MS = 15_000;

interface Leader {
  readonly name: string;
  readonly process: AppProcess;
}

export class Rules implements Checker {
  readonly name = "a lock ends with its TTL";
  readonly everyMs = 1000;
  /** Updates that were acknowledged. */
  updates = 0;
  readonly #world: World;
  readonly #reference: Reference;
  readonly #leading = new Map<Leader, Leadership>();
  /** The value that each change has written. */
  readonly #applied = new Map<string, string>();
  /**
   * Sessions that ended with their node. Only the lock delay covers them, which a new leader forgets below format 6.
   */
  readonly #evicted = new Map<string, number>();
  #changes = 0;
  #fence = 0;
  #term = 0;

  constructor(world: World, reference: Reference) {
    this.#world = world;
    this.#reference = reference;
    reference.onCommitted(({ changes, entry }) => {
      this.#term = entry.term;
      const isNodeGone = changes.some(({ table, after }) => table === "nodes" && after === null);
      for (const change of changes) {
        if (change.table === "sessions" && change.before !== null && isNodeGone && reference.state.formatVersion < 6)
          this.#evicted.set(change.before.ID, entry.term);
        if (change.table !== "kv" || change.after === null) continue;
        const value = text(change.after.Value);
        if (change.key === STATE) this.#fenced(Number(value));
        if (change.key === COUNTER) this.#counted(value);
      }
    });
  }

  /** The copies that run and believe that they lead. */
  get leaders(): Leader[] {
    return [...this.#leading].flatMap(([leader, { signal }]) =>
      signal.aborted || leader.process.isDead || this.#isBehind(leader) ? [] : [leader],
    );
  }

  /** Notes that a copy begins to lead. Returns a function to call when its work ends. */
  leads(leader: Leader, leadership: Leadership, isClosing: () => boolean): () => void {
    const world = this.#world;
    const { session, signal, fence } = leadership;
    world.trace(`${leader.name} leads with fence ${fence}`);
    world.fire("app-leads");
    for (const other of this.#isBehind(leader) ? [] : this.leaders)
      if ((this.#evicted.get(this.#leading.get(other)!.session) ?? this.#term) === this.#term)
        world.found("one copy leads at a time", `${leader.name} begins while ${other.name} leads`);
    this.#leading.set(leader, leadership);
    signal.addEventListener("abort", () => {
      if (this.#leading.get(leader) !== leadership || isClosing()) return;
      world.trace(`${leader.name} loses the lead`);
      world.fire("app-loses-lead");
      // Rounding of the virtual clock may take off a fraction.
      const ageMs = Math.ceil(world.now - leader.process.renewedMs.get(session)!);
      if (ageMs < TTL_MS && this.#reference.state.session(session).value !== null)
        world.found("a lock holds until its TTL is over", `${leader.name} gave up ${ageMs} ms after a renewal`);
    });
    return () => void this.#leading.delete(leader);
  }

  step(): void {
    for (const leader of this.leaders) {
      const ageMs = Math.floor(this.#world.now - leader.process.renewedMs.get(this.#leading.get(leader)!.session)!);
      if (ageMs > TTL_MS) this.#world.fail(this.name, `${leader.name} leads ${ageMs} ms after its last renewal`);
    }
  }

  newChange(copy: string): string {
    return `${copy}-${++this.#changes}`;
  }

  /** Notes that `update` has returned this value. */
  updated(id: string, value: string | null): void {
    this.updates += 1;
    if (this.#applied.get(id) !== value)
      this.#world.found("the counter is exact", `${id} returned ${value}, but wrote ${this.#applied.get(id)}`);
  }

  /** A paused process cannot know, until its overdue timers have run. */
  #isBehind({ process }: Leader): boolean {
    return process.isPaused || process.resumedMs === this.#world.now;
  }

  #fenced(fence: number): void {
    if (fence < this.#fence) this.#world.found("a former leader writes nothing", `fence ${fence} after ${this.#fence}`);
    this.#fence = fence;
  }

  #counted(value: string): void {
    const [count, id] = value.split(" ") as [string, string];
    if (this.#applied.has(id) || Number(count) !== this.#applied.size + 1)
      this.#world.found("the counter is exact", `"${value}" is written after ${this.#applied.size} changes`);
    this.#applied.set(id, value);
  }
}
