// An agent's limits on requests: https://developer.hashicorp.com/consul/docs/manage/rate-limit. A request is counted
// where it enters the agent: over HTTP, over DNS or in a call. So cached replies count, and the agent's own work does
// not.
import type { AgentConfig } from "../config/config-types.ts";
import { OperationalError } from "../types/error.ts";
import { TokenBucket } from "../util/token-bucket.ts";
import type { AnyRequest } from "./request.ts";

/** A server allows a burst of this many seconds' worth of requests. */
const BURST_SECONDS = 10;
/** The minimum time between two log lines. */
const LOG_INTERVAL_MS = 1000;
/**
 * Endpoints that other agents can call without limit. Operators need them to repair an overloaded cluster. And an agent
 * that cannot resolve a token applies `acl.down_policy`, which a flood of requests must not be able to trigger.
 * A restore counts once, when its permission is checked, and not for each part.
 */
const EXEMPT = /^(?:operator\.(?:raft|autopilot)-.*|datacenter\.status|ready\..*|acl\.resolve|snapshot\.upload)$/;

const AT_CLIENT = "RPC rate limit exceeded";
const AT_SERVER = "rate limit exceeded, try again later or against a different server";
const AT_LEADER = "rate limit exceeded for operation that can only be performed by the leader, try again later";

type LimitsConfig = Pick<AgentConfig, "server" | "limits">;
type Warn = (message: string, fields: Record<string, unknown>) => void;
type Exceeded = (kind: "read" | "write", isEnforced: boolean) => void;

interface Rate {
  readonly bucket: TokenBucket;
  /** Built once, because a stack trace for each refusal would add to the overload. */
  readonly error: OperationalError;
}

/** Applies `limits.request_limits` on a server, and `limits.rpc_rate` on a client agent. */
export class RequestLimits {
  readonly #now: () => number;
  readonly #warn: Warn;
  readonly #exceeded: Exceeded | undefined;
  #config: LimitsConfig;
  #read: Rate | null = null;
  #write: Rate | null = null;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(config: LimitsConfig, now: () => number, warn: Warn, exceeded?: Exceeded) {
    this.#exceeded = exceeded;
    this.#now = now;
    this.#warn = warn;
    this.#config = config;
    this.reload(config);
  }

  /** The `limits` block as it was last loaded. */
  get settings(): LimitsConfig["limits"] {
    return this.#config.limits;
  }

  /** False if no rate is limited. */
  get isOn(): boolean {
    return this.#read !== null || this.#write !== null;
  }

  reload({ limits }: LimitsConfig): void {
    const { server } = this.#config;
    const { mode, readRate, writeRate } = limits.requestLimits;
    this.#config = { server, limits };
    if (!server) this.#read = this.#write = this.#rate(limits.rpcRate, limits.rpcMaxBurst, 429, AT_CLIENT);
    else if (mode === "disabled") this.#read = this.#write = null;
    else {
      this.#read = this.#rate(readRate, Math.ceil(readRate * BURST_SECONDS), 429, AT_SERVER);
      this.#write = this.#rate(writeRate, Math.ceil(writeRate * BURST_SECONDS), 503, AT_LEADER);
    }
  }

  /** Counts one request. Returns the error to refuse it with, or null. `path` names the request in the log. */
  refusal(kind: "read" | "write", path: string): OperationalError | null {
    const rate = kind === "read" ? this.#read : this.#write;
    if (rate === null) return null;
    const nowMs = this.#now();
    if (rate.bucket.take(nowMs)) return null;
    const enforced = !this.#config.server || this.settings.requestLimits.mode === "enforcing";
    this.#exceeded?.(kind, enforced);
    if (nowMs - this.#loggedAtMs >= LOG_INTERVAL_MS) {
      this.#loggedAtMs = nowMs;
      this.#warn("rate limit exceeded", { kind, path, enforced });
    }
    return enforced ? rate.error : null;
  }

  /**
   * Counts a request from another agent. Duplicates must be filtered out first, because a refusal says that nothing
   * was done.
   * @throws OperationalError `rate-limited`
   */
  admit({ endpoint }: AnyRequest): void {
    if (!this.isOn || EXEMPT.test(endpoint.name)) return;
    const error = this.refusal(isWrite(endpoint) ? "write" : "read", endpoint.name);
    if (error !== null) throw error;
  }

  /** Takes back the `admit` of a request that was sent back, and that will be counted when it comes again. */
  sentBack({ endpoint }: AnyRequest): void {
    if (!EXEMPT.test(endpoint.name)) (isWrite(endpoint) ? this.#write : this.#read)?.bucket.giveBack();
  }

  #rate(perSecond: number, burst: number, status: number, message: string): Rate | null {
    if (!Number.isFinite(perSecond)) return null;
    const error = new OperationalError("rate-limited", message, { status });
    return { bucket: new TokenBucket(perSecond, burst, this.#now()), error };
  }
}

const isWrite = (endpoint: AnyRequest["endpoint"]): boolean =>
  endpoint.kind === "action" ? endpoint.isWrite : endpoint.kind === "command";
