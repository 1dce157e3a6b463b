// Runs one replicator on the leader: queries the other datacenter, writes through the Raft log and reports status. A
// new link is created each time this server becomes leader.
import type { TokenSecret } from "../../acl/rights.ts";
import type { LinkStatus } from "../../endpoint/federation-view.ts";
import { MachineHost } from "../../host/machine-host.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { ReplicatedKind } from "../../replicator/replicated-kind.ts";
import { type RemoteQuery, QUESTION_WAIT_MS, type QuestionAnswer } from "../../replicator/remote-queries.ts";
import { Replicator, type ReplicatorEffect, type ReplicatorInput } from "../../replicator/replicator.ts";
import type { QueryOptions } from "../../rpc/answer.ts";
import { newRequest, type Origin } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import type { Command } from "../../state/command.ts";
import type { StateStore } from "../../state/store.ts";
import { fullCodeOf, OperationalError } from "../../types/error.ts";
import type { Random } from "../../util/random.ts";
import { messageOf } from "../../util/error-reason.ts";

/** Sends requests to other datacenters. */
export type RemoteSender = Pick<Route, "query" | "command" | "topology">;

/** Dependencies shared by all links of a server. */
export interface LinkHost {
  readonly platform: Pick<Platform, "now" | "wall" | "tables">;
  readonly timers: Timers;
  readonly random: Random;
  remote(): RemoteSender;
  /** @param to by default the primary */
  replicationToken(to?: string): TokenSecret;
  log(level: "info" | "warn" | "error", message: string, fields: Record<string, unknown>): void;
}

/** What the links that write records need too. */
export interface StoringHost extends LinkHost {
  readonly datacenter: string;
  readonly server: { readonly state: StateStore; write(command: Command, reason?: string): Promise<unknown> };
}

/** The options that say when a link polls. */
export type PollingOptions = Pick<LinkOptions<never>, "rests" | "caughtUp">;

/** The settings of one link. */
export interface LinkOptions<B> {
  readonly name: Pick<LinkStatus, "kind" | "source" | "prefix" | "toPrefix" | "mode">;
  readonly kind: ReplicatedKind<RemoteQuery, QuestionAnswer, B>;
  /**
   * True if either datacenter sleeps when idle. Such a link "rests": it polls only on `hurry()`. If `caughtUp` is
   * given, it stores the time at which the link last caught up.
   */
  readonly rests: boolean;
  readonly caughtUp?: { get(): number | null; set(at: number): void };
  /** Establishes preconditions before every query. */
  prepare?(isFailing: boolean): Promise<void>;
  write(batch: B): Promise<void>;
  /** Totals since the rule was created. */
  counts?(): Pick<LinkStatus, "written" | "deleted" | "conflicts">;
}

/** The interface common to all kinds of link. */
export interface FederationLink {
  readonly name: LinkOptions<never>["name"];
  readonly status: LinkStatus;
  readonly behindMs: number;
  readonly index: number;
  readonly isFailing: boolean;
  readonly rests: boolean;
  hurry(hasChanged?: boolean): void;
  stop(): void;
}

const NO_COUNTS = { written: 0, deleted: 0, conflicts: 0 };
const TIMINGS = { retryMinMs: 500, retryMaxMs: 15_000, paceMs: 50 };
/** An unchanged list is fetched this often. A restore between two queries may have given another one the same index. */
const LIST_KEPT_MS = 3_600_000;

/** Replicates one kind of data from one datacenter. */
export class DatacenterLink<B> implements FederationLink {
  readonly #host: LinkHost;
  readonly #options: LinkOptions<B>;
  readonly #replicator: Replicator<RemoteQuery, QuestionAnswer, B>;
  readonly #machine: MachineHost<ReplicatorInput<QuestionAnswer>, ReplicatorEffect<RemoteQuery, B>>;
  /** The baseline for `behindMs` until the link first catches up. */
  readonly #startedAt: number;
  /** The last answer that was a whole list. Each expired wait compares it with the store again. */
  #list: { readonly answer: QuestionAnswer; readonly atMs: number } | null = null;

  constructor(host: LinkHost, options: LinkOptions<B>) {
    this.#host = host;
    this.#options = options;
    this.#startedAt = host.platform.now();
    const { rests } = options;
    this.#replicator = new Replicator(options.kind, rests ? { ...TIMINGS, rests } : TIMINGS, host.random);
    this.#machine = new MachineHost({
      machine: this.#replicator,
      platform: host.platform,
      timers: host.timers,
      timeout: { type: "timeout" },
      perform: (effect) => this.#perform(effect),
      failed: (error) => host.log("error", "replication has stopped: this is a bug", { ...this.#fields, error }),
    });
    this.#machine.dispatch({ type: "start", caughtUpAt: options.caughtUp?.get() ?? null });
  }

  /** Queries now instead of waiting, for example because the source may be back. */
  hurry(hasChanged: boolean = false): void {
    this.#machine.dispatch({ type: "hurry", hasChanged });
  }

  stop(): void {
    this.#machine.dispatch({ type: "stop" });
    this.#machine.stop();
  }

  get #fields(): Record<string, unknown> {
    const { kind, source, prefix, toPrefix } = this.#options.name;
    return kind === "kv" ? { kind, source, prefix, toPrefix } : { kind, source };
  }

  #perform(effect: ReplicatorEffect<RemoteQuery, B>): void {
    if (effect.type === "tell") {
      const { level, message, reason, failures } = effect;
      this.#host.log(level, message, { ...this.#fields, failures, ...(reason === "" ? {} : { reason }) });
      return;
    }
    const { call } = effect;
    const work = effect.type === "ask" ? this.#ask(effect.question) : this.#options.write(effect.batch);
    work.then(
      (answer) => {
        this.#machine.dispatch(answer === undefined ? { type: "written", call } : { type: "answer", call, answer });
        const { isCaughtUp, caughtUpAt } = this.#replicator.status;
        if (isCaughtUp && caughtUpAt !== null) this.#options.caughtUp?.set(caughtUpAt);
      },
      (error: unknown) =>
        this.#machine.dispatch({
          type: "failed",
          call,
          reason: messageOf(error),
          code: error instanceof OperationalError ? fullCodeOf(error) : undefined,
        }),
    );
  }

  async #ask(question: RemoteQuery): Promise<QuestionAnswer> {
    await this.#options.prepare?.(this.isFailing);
    const { platform } = this.#host;
    const isHeld = !this.rests;
    const keepsList = isHeld && question.isWholeList === true;
    const list = keepsList && this.#list?.answer.index === question.index ? this.#list : null;
    const answer = await askSource(this.#host, question, {
      consistency: "default",
      index: isHeld ? question.index : 0,
      waitMs: isHeld ? QUESTION_WAIT_MS : 0,
      onlyNews: list !== null && platform.now() - list.atMs < LIST_KEPT_MS,
    });
    if (answer.isUnchanged) return list!.answer;
    if (keepsList) this.#list = { answer, atMs: platform.now() };
    return answer;
  }

  /** The replication lag in milliseconds, or null if the link has never caught up. */
  get lagMs(): number | null {
    const { isCaughtUp, caughtUpAt } = this.#replicator.status;
    // A resting link does not see changes made since its last poll.
    if (isCaughtUp && !this.rests) return 0;
    return caughtUpAt === null ? null : this.#host.platform.now() - caughtUpAt;
  }

  /** The lag, or the age of the link if it has never caught up. */
  get behindMs(): number {
    return this.lagMs ?? this.#host.platform.now() - this.#startedAt;
  }

  get name(): LinkOptions<B>["name"] {
    return this.#options.name;
  }

  get rests(): boolean {
    return this.#options.rests;
  }

  get isFailing(): boolean {
    return this.#replicator.status.failures > 0 || this.#machine.stopped;
  }

  get index(): number {
    return this.#replicator.status.index;
  }

  get status(): LinkStatus {
    const status = this.#replicator.status;
    const offsetMs = this.#host.platform.wall() - this.#host.platform.now();
    const wall = (at: number | null): number | null => (at === null ? null : Math.round(at + offsetMs));
    return {
      ...this.#options.name,
      ...(this.#options.counts?.() ?? NO_COUNTS),
      state: this.isFailing ? "failing" : status.isCaughtUp ? "following" : "comparing",
      lagMs: this.lagMs === null ? null : Math.round(this.lagMs),
      index: status.index,
      batches: status.batches,
      failures: status.failures,
      lastSuccessMs: wall(status.lastSuccessAt),
      lastErrorMs: wall(status.lastErrorAt),
      lastError: status.lastError,
      ...(status.lastErrorCode && { lastErrorCode: status.lastErrorCode }),
      nextAttemptMs: wall(status.failures > 0 ? status.nextAt : null),
    };
  }
}

/** The origin of the requests with which a server replicates from a datacenter. */
export const replicationOrigin = (host: LinkHost, datacenter: string): Origin => ({
  token: host.replicationToken(datacenter),
  datacenter,
});

/**
 * Reads with the replication token.
 * @throws OperationalError if ACLs hid any rows. Replication would mistake them for deletions.
 */
export async function askSource<A, R>(
  host: LinkHost,
  { datacenter, endpoint, args }: Omit<RemoteQuery<A, R>, "index">,
  options: QueryOptions,
): Promise<QuestionAnswer<R> & { readonly isUnchanged: boolean }> {
  const {
    shared,
    index,
    isUnchanged = false,
  } = await host.remote().query(newRequest(endpoint, args, replicationOrigin(host, datacenter), options));
  if (shared.isFiltered === true)
    throw new OperationalError(
      "permission-denied",
      `ACLs in ${datacenter} hide some of the data: set a replication token that can read all of it`,
      { subcode: "data-hidden" },
    );
  return { value: shared.read.value, index, isUnchanged };
}
