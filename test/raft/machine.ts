// A single Raft machine, for tests that script all the other servers.
import { RAFT_DEFAULTS } from "../../src/raft/options.ts";
import { Raft } from "../../src/raft/raft.ts";
import type {
  AppendEntries,
  AppendResponse,
  Configuration,
  Entry,
  HardState,
  Message,
  OutgoingMessage,
  RaftEffect,
  RaftInput,
  RaftLimits,
  RaftTimings,
  SnapshotPoint,
} from "../../src/raft/types.ts";
import { configurationOf, diskOf, isWitnessId } from "./group.ts";

export interface Alone {
  id?: string;
  /** Defaults to the voters a, b and c. */
  configuration?: Configuration;
  /**
   * The terms of the log's entries: a configuration entry, then commands. The default is one entry of term 1. An empty
   * list gives an empty log.
   */
  terms?: readonly number[];
  hardState?: HardState | null;
  snapshot?: SnapshotPoint;
  timings?: Partial<RaftTimings>;
  limits?: Partial<RaftLimits>;
  /** If false, writes wait for `write()`, including those at start-up. */
  writes?: boolean;
  seed?: number;
  resumes?: boolean;
}

/** A machine with its clock and its output. Writes complete immediately unless `writes` is false. */
export class Machine {
  readonly raft: Raft;
  now = 1000;
  writes = true;
  /** Pending writes. */
  readonly pending: Extract<RaftEffect, { type: "persist" | "install-snapshot" }>[] = [];

  constructor(options: Alone = {}) {
    const { terms = [1], configuration = configurationOf(["a", "b", "c"]) } = options;
    const disk = diskOf(configuration, terms.length === 0 ? [1] : terms);
    const snapshot = options.snapshot ?? null;
    this.raft = new Raft({
      id: options.id ?? "a",
      witness: isWitnessId(options.id ?? "a"),
      seed: options.seed ?? 1,
      hardState: options.hardState === undefined ? (terms.length === 0 ? null : disk.hardState) : options.hardState,
      base: { index: snapshot?.index ?? 0, term: snapshot?.term ?? 0 },
      entries: terms.length === 0 ? [] : disk.entries.slice(snapshot?.index ?? 0),
      snapshot,
      applied: snapshot?.index ?? 0,
      timings: { heartbeatMs: 10, electionTimeoutMs: 50, leaseMs: 40, commitNotifyMs: 0, ...options.timings },
      limits: { ...RAFT_DEFAULTS.limits, ...options.limits },
    });
    this.writes = options.writes ?? true;
    this.step({ type: "start", resumes: options.resumes === true });
  }

  /** Applies an input and returns all its effects, including those that follow completed writes. */
  step(input: RaftInput): RaftEffect[] {
    const effects = this.raft.step(this.now, input);
    for (const effect of effects.slice()) {
      if (effect.type !== "persist" && effect.type !== "install-snapshot") continue;
      if (this.writes) effects.push(...this.#done(effect));
      else this.pending.push(effect);
    }
    return effects;
  }

  #done(effect: { token: number; then: readonly OutgoingMessage[] }): RaftEffect[] {
    const effects = this.step({ type: "persisted", token: effect.token });
    return [...effects, ...effect.then.map(({ to, message }): RaftEffect => ({ type: "send", to, message }))];
  }

  /** Completes the oldest pending write. */
  write(): RaftEffect[] {
    return this.#done(this.pending.shift()!);
  }

  from(from: string, message: Message): RaftEffect[] {
    return this.step({ type: "message", from, message });
  }

  after(ms: number, input: RaftInput = { type: "timeout" }): RaftEffect[] {
    this.now += ms;
    return this.step(input);
  }

  propose(...texts: string[]): RaftEffect[] {
    const entries = texts.map((text, ref) => ({ ref, data: new TextEncoder().encode(text) }));
    return this.step({ type: "propose", entries });
  }

  /** Elects the machine for the next term with these votes. No follower has replied to its entries yet. */
  lead(...voters: string[]): RaftEffect[] {
    this.now += 50;
    this.step({ type: "campaign" });
    const term = this.raft.term + 1;
    for (const id of voters) this.from(id, { type: "vote-response", term, preVote: true, granted: true });
    return voters.flatMap((id) => this.from(id, { type: "vote-response", term, preVote: false, granted: true }));
  }
}

/** The messages among the effects, to one server or to all. */
export function sent(effects: readonly RaftEffect[], to?: string): Message[] {
  return effects.flatMap((effect) =>
    effect.type === "send" && (to ?? effect.to) === effect.to ? [effect.message] : [],
  );
}

/** The effects of one type. */
export function only<T extends RaftEffect["type"]>(
  effects: readonly RaftEffect[],
  type: T,
): Extract<RaftEffect, { type: T }>[] {
  return effects.filter((effect): effect is Extract<RaftEffect, { type: T }> => effect.type === type);
}

/** The indexes that the effects commit. */
export function committed(effects: readonly RaftEffect[]): number[] {
  return only(effects, "commit").flatMap((effect) => effect.entries.map((entry) => entry.index));
}

export function append(fields: Partial<AppendEntries>): AppendEntries {
  return {
    type: "append-entries",
    term: 2,
    prevIndex: 1,
    prevTerm: 1,
    commit: 0,
    round: 1,
    leaseMs: 40,
    entries: [],
    ...fields,
  };
}

export function ok(index: number, fields: Partial<AppendResponse> = {}): AppendResponse {
  return {
    type: "append-response",
    term: 2,
    round: 1,
    success: true,
    index,
    hintIndex: 0,
    hintTerm: 0,
    lastIndex: index,
    ...fields,
  };
}

/** Builds command entries with these terms, starting at index `from`. */
export function commands(from: number, ...terms: number[]): Entry[] {
  return terms.map((term, i) => ({
    index: from + i,
    term,
    kind: "command",
    data: new TextEncoder().encode(`${from + i}@${term}`),
  }));
}
