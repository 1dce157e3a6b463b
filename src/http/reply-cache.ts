// Whole replies to GET requests, reused until their data changes. With ACLs on, each token has its own cache entries.
// The entries of different tokens share one reply if nothing in it is hidden from them.
import type { Agent } from "../agent/agent.ts";
import { traitsOf } from "../host/traits.ts";
import type { Consistency, SharedRead } from "../rpc/answer.ts";
import { cacheShare } from "../util/memory-budget.ts";
import { TwoGenerationCache } from "../util/two-generation-cache.ts";
import type { Context } from "./handler-context.ts";
import { bodyLength, type Reply } from "./reply.ts";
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
/** The memory of an entry without its body. */
const ENTRY_BYTES = 2048;
const isStale = ({ shared }: KeptReply): boolean => !shared.fresh;
/** Replies to longer targets are not cached. */
const KEPT_TARGET_LENGTH_MAX = 512;

/** The cached replies of one agent. */
export class HttpReplyCache {
  readonly #agent: Pick<Agent, "gate" | "tokens">;
  readonly #replies: TwoGenerationCache<string, KeptReply & { readonly bytes: number }>;
  readonly #bytesOf: (reply: Reply) => number;

  constructor(agent: Pick<Agent, "gate" | "tokens" | "platform">) {
    const bytesMax = cacheShare(agent.platform, "replies");
    // Where the store's rows are in storage, an entry may be all that keeps its reply's rows in memory. So it counts
    // for more.
    const [copies, entryBytes] = traitsOf(agent.platform).isShortOfMemory ? [2, 16 * ENTRY_BYTES] : [1, ENTRY_BYTES];
    const bytesMin = Math.ceil(bytesMax / KEPT_REPLIES_MAX);
    this.#bytesOf = (reply) => Math.max(bytesMin, entryBytes + copies * bodyLength(reply));
    this.#replies = new TwoGenerationCache(bytesMax, undefined, ({ bytes }) => bytes);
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
    const { rights, fresh } = kept.shared;
    if (!fresh) return;
    if (!this.#agent.gate.isOn) this.#set(target, kept);
    // Do not cache a request with `?token=`. `find` does not parse the query string, so it would miss the token.
    else if (rights !== undefined && !query.has("token")) this.#set(`${rights.accessorId} ${target}`, kept);
  }

  #set(key: string, { reply, shared, consistency, metrics, large }: KeptReply): void {
    this.#replies.sweep(isStale);
    this.#replies.set(key, { reply, shared, consistency, metrics, large, bytes: this.#bytesOf(reply) });
  }
}
