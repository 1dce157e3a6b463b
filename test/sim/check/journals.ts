// Once the faults have ended, every server's journal reaches back to the first write. The manual allows two exceptions:
// a server gives up history when its disk is full, and nobody can fetch rows whose last copy a fault took.
import type { Journal } from "../../../src/features/history/journal/journal.ts";
import { bytesOf } from "../../../src/features/history/journal/segment-files.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { Checker } from "../types.ts";
import type { World } from "../world.ts";
import type { Reference } from "./reference.ts";

/** The indexes above `from` and up to `to`. */
interface Span {
  readonly from: number;
  readonly to: number;
}

/** A server's journal when it last ran. */
interface Held extends Span {
  readonly life: number;
  /** While it searches, the start of the files behind its gap. Otherwise the same as `from`. */
  readonly lowest: number;
  readonly mostBytes: number;
}

/** Rows that a fault took from one server, and what the others had then. */
interface Loss extends Span {
  readonly others: readonly Span[];
}

const journalOf = ({ server }: SimAgent): Journal | undefined => server?.store.recorder as Journal | undefined;
const covers = ({ from, to }: Span, index: number): boolean => from < index && index <= to;

export class Journals implements Checker {
  readonly name = "journals";
  readonly everyMs = 100;
  readonly #world: World;
  readonly #reference: Reference;
  readonly #held = new Map<SimAgent, Held>();
  readonly #losses: Loss[] = [];
  #largestFile = 0;

  constructor(world: World, reference: Reference) {
    this.#world = world;
    this.#reference = reference;
  }

  step(): void {
    const { nodes } = this.#world;
    const before = [...this.#held];
    for (const agent of nodes) if (!agent.disk.isWiped) this.#look(agent);
    for (const [agent, { from, lowest, life }] of before) {
      const now = this.#held.get(agent)!;
      if (!nodes.includes(agent)) {
        this.#held.delete(agent);
        this.#lose(agent, lowest, this.#reference.state.lastIndex);
      } else if (now.life !== life)
        // A restart loses the files behind a gap, and the rows that a full disk refused.
        this.#lose(agent, lowest, agent.disk.hasBeenFull ? Math.max(from, now.from) : from);
      else if (this.#isFull(agent)) this.#lose(agent, from, now.from);
    }
  }

  /** True if the disk has refused a write, and the journal has reached the limit that follows from that. */
  #isFull(agent: SimAgent): boolean {
    const bytesMax = journalOf(agent)?.files.room.bytesMax ?? Infinity;
    return agent.disk.hasBeenFull && this.#held.get(agent)!.mostBytes + this.#largestFile > bytesMax;
  }

  #look(agent: SimAgent): void {
    const { server, life } = agent;
    if (server === null) return;
    const { files, mark, isSearching } = server.store.recorder as Journal;
    const chain = files.chain(mark.from);
    const sizes = chain.map(bytesOf);
    this.#largestFile = Math.max(this.#largestFile, ...sizes);
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    const from = (chain.at(-1) ?? mark).from.index;
    const last = this.#held.get(agent);
    this.#held.set(agent, {
      from,
      to: server.state.lastIndex,
      life,
      lowest: last?.life === life && isSearching ? Math.min(from, last.lowest) : from,
      mostBytes: Math.max(bytes, last?.mostBytes ?? 0),
    });
  }

  #lose(agent: SimAgent, from: number, to: number): void {
    if (from >= to) return;
    const others = [...this.#held].flatMap(([other, span]) => (other === agent ? [] : [span]));
    this.#losses.push({ from, to, others });
  }

  healed(): void {
    for (const [agent, { from }] of this.#held) {
      if (from === 0 || journalOf(agent)?.isSearching !== false || this.#isFull(agent)) continue;
      const holder = [...this.#held].find(([other, span]) => other.up && covers(span, from))?.[0];
      const isLost = this.#losses.some((loss) => covers(loss, from) && !loss.others.some((span) => covers(span, from)));
      if (holder === undefined && isLost) continue;
      const why = holder === undefined ? "no fault took the last copy" : `${holder.name} has more`;
      this.#world.fail("the journal has no gap", `${agent.name}: it begins at ${from}, but ${why}`);
    }
  }
}
