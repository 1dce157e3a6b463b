// A pool's outgoing calls: encodes the gossip machine's requests and turns the outcomes into machine inputs. Also keeps
// the error messages of failed joins, since the machine only has reason codes.
import { decodeAnswer, encodeRequest } from "../../codec/gossip-message.ts";
import type { FailureReason, GossipEffect, GossipInput, JoinFailure, PoolState } from "../../gossip/types.ts";
import type { CallTracker, Peers, Platform } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { concat } from "../../util/bytes.ts";
import { decodeReply } from "../../rpc/wire/envelope.ts";
import type { Logger } from "../telemetry/logger.ts";
import type { PoolInstruments } from "./gossip-metrics.ts";
import { openAnswer, type PoolScope, requestHead } from "./datacenter-label.ts";
import type { StateExchanges } from "./state-exchanges.ts";

/** Dependencies of `PoolCalls`. */
export interface PoolCallsOptions {
  readonly scope: PoolScope;
  readonly path: string;
  readonly self: { readonly name: string; readonly address: string };
  readonly platform: Pick<Platform, "now">;
  readonly peers: Peers;
  readonly exchanges: StateExchanges;
  readonly log: Logger;
  readonly instruments: Pick<PoolInstruments, "connect" | "sent" | "calls">;
}

/** Makes the outgoing calls of one pool. */
export class PoolCalls {
  readonly #options: PoolCallsOptions;
  readonly #head: Uint8Array;
  /** Errors and member names of joins in progress, by address. */
  readonly #joinErrors = new Map<string, string>();
  readonly #joinNames = new Map<string, string>();

  constructor(options: PoolCallsOptions) {
    this.#options = options;
    this.#head = requestHead(options.scope);
  }

  /** Makes a call and returns its outcome as a machine input. Never rejects. */
  async call({ id, to, message, timeoutMs }: GossipEffect & { type: "call" }): Promise<GossipInput> {
    const { peers, platform, path, exchanges } = this.#options;
    const isJoin = message.type === "push-pull" && message.join;
    const failed = (reason: FailureReason, text: string): GossipInput => {
      if (isJoin) this.#joinErrors.set(to, text);
      return { type: "failed", id, reason };
    };
    // A call that carries the pool's state is tracked, so that it may take longer on a slow link. A probe's time limit
    // is the test itself, so it stays fixed.
    const hasState = message.type === "push-pull" || message.type === "digest";
    if (hasState && !isJoin && exchanges.isBusy) return failed("unreachable", "");
    let sentMs = platform.now();
    const sending = (): void => {
      sentMs = platform.now();
    };
    let bytes: Uint8Array;
    try {
      const body = concat([this.#head, encodeRequest(message)]);
      this.#options.instruments.connect.add(1);
      this.#options.instruments.sent.add(body.length);
      const call = (tracker?: CallTracker): Promise<Uint8Array> =>
        peers.call(to, path, body, timeoutMs, sending, undefined, tracker);
      bytes = await (hasState ? exchanges.track(body.length, timeoutMs, call) : call());
    } catch (error) {
      if (!(error instanceof OperationalError)) this.#options.log.error("a call failed: this is a bug", { error });
      return failed(failureOf(error), (error as Error).message);
    }
    const rttMs = platform.now() - sentMs;
    this.#options.instruments.calls[message.type]?.add(rttMs);
    const opened = openAnswer(bytes);
    const answer = opened === null ? null : decodeAnswer(opened);
    if (answer === null)
      return failed("unreachable", refusalIn(bytes) ?? "its answer cannot be read: is it an agent of another version?");
    if (isJoin && answer.type === "push-pull-answer" && this.#isOwn(answer.state))
      return failed("unreachable", "this is the agent itself");
    if (isJoin && answer.type === "push-pull-answer") this.#joinNames.set(to, answer.from);
    return { type: "reply", id, message: answer, rttMs };
  }

  /** Fills in the missing error messages of a finished join. */
  explain(failures: readonly JoinFailure[]): JoinFailure[] {
    return failures.map((failure) => {
      const text = failure.text || (this.#joinErrors.get(failure.address) ?? "");
      this.#joinErrors.delete(failure.address);
      return { ...failure, text };
    });
  }

  /** Returns the names of the members that replied to a finished join, by address. */
  names(addresses: readonly string[]): Map<string, string> {
    const names = new Map<string, string>();
    for (const address of addresses) {
      const name = this.#joinNames.get(address);
      if (name !== undefined) names.set(address, name);
      this.#joinNames.delete(address);
    }
    return names;
  }

  /** Detects a reply that lists only this agent. A hostname may resolve to it, which does not count as a join. */
  #isOwn({ members }: PoolState): boolean {
    const { name, address } = this.#options.self;
    return members.length > 0 && members.every(({ member }) => member.name === name && member.address === address);
  }
}

const UNTRUSTED: readonly string[] = ["gossip-key", "own-certificate", "peer-certificate"];

function failureOf(error: unknown): FailureReason {
  if (!(error instanceof OperationalError)) return "unreachable";
  if (error.code === "timeout") return "timeout";
  if (UNTRUSTED.includes(error.subcode ?? "")) return "untrusted";
  return error.isRefused ? "refused" : "unreachable";
}

/** Extracts the error from an agent that refuses all calls, such as one that requires encryption. */
function refusalIn(bytes: Uint8Array): string | null {
  try {
    decodeReply(bytes);
    return null;
  } catch (error) {
    return error instanceof OperationalError && error.code === "refused" ? error.message : null;
  }
}
