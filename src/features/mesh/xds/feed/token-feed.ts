// What the streams of one token share, and that token's rights as this agent knows them. The servers decide each read.
// These rights only decide how much a stream may make the agent keep, and when a refused read is worth repeating.
import { UNRESOLVED_ACCESSOR } from "../../../../acl/permission-denied.ts";
import { ALL_RIGHTS, type Need, type Rights, toRead } from "../../../../acl/rights.ts";
import { INACTIVE_ACCESSOR } from "../../../../agent/acl/remote-rights-and-down-policy.ts";
import { authorize } from "../../../../agent/actions/action.ts";
import type { Agent } from "../../../../agent/agent.ts";
import type { Timer } from "../../../../host/timers.ts";
import { unshared } from "../../../../rpc/answer.ts";
import { askedBy, newRequest } from "../../../../rpc/request.ts";
import { OperationalError } from "../../../../types/error.ts";
import type { LiveReading } from "./live-reading.ts";

const RETRY_MS = 1000;

/** Without this right, a stream can get nothing. */
export const ANY_SERVICE: Need = { ...toRead("service"), scope: "any" };

/** A stream, or what is kept of one. */
export interface TokenUser {
  end(status: "unauthenticated", message: string): void;
  rightsChanged?(): void;
}

/** The part of the feed for one token. */
export class TokenFeed {
  readonly token: string;
  readonly streams: Set<TokenUser> = new Set();
  readonly sources: Map<string, unknown> = new Map();
  readonly readings: Map<string, LiveReading<unknown>> = new Map();
  /** Refused readings, which wait for other rights. */
  readonly waiting: Set<() => void> = new Set();
  /** The last rights that were known, or null while the token could not be checked. */
  rights: Rights | null = null;
  /** Its part of the budget. */
  bytes = 0;
  /** The names that its streams keep although it may not read them. */
  refusedBytes = 0;
  readonly #agent: Agent;
  #isStopped = false;
  #unfollow: (() => void) | undefined;
  #unwatch: (() => void) | undefined;
  #followAgain: Timer | null = null;
  #loadAgain: Timer | null = null;

  constructor(agent: Agent, token: string) {
    this.#agent = agent;
    this.token = token;
    this.#load();
    // No stream has joined yet, and a refusal may come at once.
    void Promise.resolve().then(() => this.#follow());
  }

  /** The DNS domains in which a gRPC target may end. */
  get domains(): string[] {
    const { domain, altDomain } = this.#agent.config;
    return altDomain === "" ? [domain] : [domain, altDomain];
  }

  stop(): void {
    this.#isStopped = true;
    this.#unfollow?.();
    this.#unwatch?.();
    for (const timer of [this.#followAgain, this.#loadAgain]) this.#agent.timers.cancel(timer);
  }

  /** Ends the streams once the token is not valid. */
  #follow(): void {
    const agent = this.#agent;
    if (this.#isStopped) return;
    this.#unfollow = agent.gate.follow(newRequest(authorize, [], askedBy(this.token)), agent, (error) => {
      if (error instanceof OperationalError && error.code === "permission-denied")
        for (const stream of Array.from(this.streams)) stream.end("unauthenticated", error.message);
      if (!this.#isStopped) this.#followAgain = agent.timers.after(RETRY_MS, () => this.#follow());
    });
  }

  #load(): void {
    if (this.#isStopped) return;
    const rights = this.#agent.gate.identify(this.token);
    if (rights instanceof Promise) void rights.then((loaded) => this.#take(loaded));
    else this.#take(rights);
  }

  #take(rights: Rights | null): void {
    const { gate, timers } = this.#agent;
    if (this.#isStopped) return;
    if (rights === null) return void (this.#loadAgain = timers.after(RETRY_MS, () => this.#load()));
    this.#unwatch = gate.watch({ ...unshared({ value: null, index: 0, topics: [] }), rights }, () => this.#load());
    // These say nothing about the token, unless `down_policy` lets it in.
    const isUnknown = rights.accessorId === UNRESOLVED_ACCESSOR && !rights.meets(ANY_SERVICE);
    const before = this.rights;
    const after = rights.accessorId === INACTIVE_ACCESSOR ? ALL_RIGHTS : rights;
    if (isUnknown && before === null) return;
    this.rights = after;
    if (before !== null && before.fingerprint === after.fingerprint) return;
    for (const wake of Array.from(this.waiting)) wake();
    for (const stream of Array.from(this.streams)) stream.rightsChanged?.();
  }
}
