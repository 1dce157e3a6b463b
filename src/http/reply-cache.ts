// Whole replies to GET requests, reused until their data changes. With ACLs on, each token has its own cache entries.
// The entries of different tokens share one reply if nothing in it is hidden from them.
import type { Agent } from "../agent/agent.ts";
import type { Consistency, SharedRead } from "../rpc/answer.ts";
import { cacheSize } from "../util/memory-budget.ts";
import { TwoGenerationCache } from "../util/two-generation-cache.ts";
import type { Context } from "./handler-context.ts";
import type { Reply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import type { RouteMetrics } from "./route-metrics.ts";
import { tokenOf } from "./request-token.ts";

/** A cached reply to a GET. It can be reused until its data changes. */
export interface KeptReply {
  readonly reply: Reply;
  readonly shared: SharedRead<unknown>;
  /** The read's consistency mode, which must be satisfied again before each reuse. */
  readonly consistency: Consistency;
  readonly metrics: RouteMetrics;
  /** Large enough to compress for clients that accept gzip. */
  readonly large: boolean;
}

const KEPT_REPLIES_MAX = 8192;
/** A reply takes one cache slot, plus one per this many bytes. */
const KEPT_REPLY_BYTES = 16 * 1024;
const weigh = ({ reply: { body } }: KeptReply): number =>
  1 + (typeof body === "string" || body instanceof Uint8Array ? body.length : 0) / KEPT_REPLY_BYTES;
/** Replies to longer targets are not cached. */
const KEPT_TARGET_LENGTH_MAX = 512;

/** The cached replies of one agent. */
export class HttpReplyCache {
  readonly #agent: Pick<Agent, "gate" | "tokens">;
  readonly #replies: TwoGenerationCache<string, KeptReply>;

  constructor(agent: Pick<Agent, "gate" | "tokens" | "platform">) {
    // An entry also keeps the answer behind its reply in memory.
    const size = cacheSize(agent.platform.memory, "replies", 2 * KEPT_REPLY_BYTES) ?? KEPT_REPLIES_MAX;
    this.#replies = new TwoGenerationCache(size, undefined, weigh);
    this.#agent = agent;
  }

  /** The reply for this target and token, if it is still fresh. */
  find(request: HttpRequest): KeptReply | null {
    const { gate, tokens } = this.#agent;
    const rights = gate.isOn ? gate.peek(tokenOf(request, null) || tokens.default) : undefined;
    if (rights === null) return null;
    const kept = this.#replies.get(rights === undefined ? request.target : `${rights.accessorId} ${request.target}`);
    return kept?.shared.fresh === true && kept.shared.rights === rights ? kept : null;
  }

  add({ request: { method, target }, query }: Context, kept: KeptReply): void {
    if (method !== "GET" || target.length > KEPT_TARGET_LENGTH_MAX || /[?&]index=/.test(target)) return;
    const { rights } = kept.shared;
    if (!this.#agent.gate.isOn) this.#replies.set(target, kept);
    // Do not cache a request with `?token=`. `find` does not parse the query string, so it would miss the token.
    else if (rights !== undefined && !query.has("token")) this.#replies.set(`${rights.accessorId} ${target}`, kept);
  }
}
