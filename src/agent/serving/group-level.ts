// The level at which the servers of a datacenter work together: the highest that each of them speaks (`LEVELS` in version.ts). It rises by
// an entry in the log, after which a server that does not speak it can take part no more.
import type { Server } from "../../server/server.ts";
import { LEVELS, type Levels } from "../../version.ts";

/** What a server says of its version when it introduces itself. Version 0.1.0 says nothing, and speaks level 1. */
export interface SpokenLevels extends Levels {
  /** Of the process: another one after each start, which may be of another version. */
  life: string;
  /** At which its group works. */
  group: number;
}

const RELEASED: SpokenLevels = { min: 1, max: 1, life: "", group: 1 };

/** What it said, or what its silence means. */
export function spokenLevels(said: unknown): SpokenLevels {
  if (typeof said !== "object" || said === null) return RELEASED;
  const { min, max, life, group } = said as Partial<SpokenLevels>;
  const isWhole = [min, max, group].every((level) => Number.isSafeInteger(level)) && typeof life === "string";
  return isWhole ? (said as SpokenLevels) : RELEASED;
}

/** Raises the level while this server leads. */
export class GroupLevel {
  readonly #server: Server;
  readonly #life: string;
  readonly #log: (message: string, fields: Record<string, unknown>) => void;
  /** By server, the life in which it answered in the last round. */
  #lives: ReadonlyMap<string, string> = new Map();
  /** The highest that was proposed: who joins must speak it, though it may not be applied yet. */
  #proposed = 1;

  constructor(server: Server, life: string, log: (message: string, fields: Record<string, unknown>) => void) {
    this.#server = server;
    this.#life = life;
    this.#log = log;
  }

  /** What this server says of itself. */
  get own(): SpokenLevels {
    return { ...LEVELS, life: this.#life, group: this.#server.state.level };
  }

  /** What a server must speak to join the group. */
  get needed(): number {
    return Math.max(this.#proposed, this.#server.state.level);
  }

  /**
   * Every server was asked: this is what those said that answered. The level rises when all of them have spoken the higher one in two rounds,
   * each in one life: then they all ran at one moment, and none of them was about to go back to an older version.
   */
  async heard(answers: ReadonlyMap<string, SpokenLevels>): Promise<void> {
    const before = this.#lives;
    this.#lives = new Map([...answers].map(([id, { life }]) => [id, life]));
    const { raft, leading, state, group } = this.#server;
    // After a recovery the leader is alone until the survivors are back, whose versions nobody has asked for.
    if (!leading || group.recovery.isReadmitting) return;
    let level = LEVELS.max;
    for (const { id, witness } of raft.configuration.servers) {
      // A witness stores what it does not read.
      if (witness === true || id === raft.id) continue;
      const answer = answers.get(id);
      if (answer === undefined || before.get(id) !== answer.life) return;
      level = Math.min(level, answer.max);
    }
    if (level <= state.level) return;
    this.#proposed = level;
    await this.#server.write({ type: "level.set", level });
    this.#log("all servers run a newer version now: none of them can go back to one that does not speak this level", {
      level,
    });
  }
}
