// Sends a request to the store or to Consul, whichever is the source of truth. An agent does not know the phase of the
// migration. But the store refuses what it may not serve, and so does the server that relays to Consul. So the agent
// tries them in turn, until one serves the request.
import type { Agent } from "../../../agent/agent.ts";
import { notDuringMigration } from "../../../endpoint/kv-expiring.ts";
import { newRequest, type Origin } from "../../../rpc/request.ts";
import { OperationalError } from "../../../types/error.ts";
import { migrationRead, migrationWrite } from "../actions.ts";
import {
  type ConsulCall,
  type ConsulReply,
  type FrontRequest,
  HOLD_MAX_MS,
  isMigrating,
  migrationOf,
} from "../agent-migration.ts";
import { isBeyondConsul } from "./beyond-consul.ts";
import { indexOf } from "./consul-api.ts";
import { forSession } from "./session-body.ts";
import { RelayTarget } from "./request-url.ts";

/** The pause while the servers that were asked disagree about the phase. */
const RETRY_MS = 20;

/** Serves a client's HTTP request. */
export function serveClient<T>(agent: Agent, request: FrontRequest<T>): Promise<T> {
  const { call } = request;
  if (isBeyondConsul(call)) return serveFromStore(request);
  const isSession = new RelayTarget(call.target).path === "/v1/session/create";
  return serveEither(agent, isSession ? { ...request, call: forSession(agent, call) } : request);
}

/** The agent does not know the phase, and the migration may be over. So the store decides. */
async function serveFromStore<T>({ call, here }: FrontRequest<T>): Promise<T> {
  try {
    return await here(new RelayTarget(call.target).query);
  } catch (error) {
    throw isMigrating(error) ? notDuringMigration() : error;
  }
}

/** Serves a request from the source of truth. It is repeated only after an attempt that had no effect. */
export async function serveEither<T>(agent: Agent, request: FrontRequest<T>): Promise<T> {
  const passage = new Passage(agent, request);
  const forget = request.onGone?.(() => (passage.isGone = true));
  try {
    return await passage.run();
  } finally {
    forget?.();
  }
}

/** One request's attempts at Consul and at the store. */
class Passage<T> {
  isGone = false;
  readonly #agent: Agent;
  readonly #request: FrontRequest<T>;
  readonly #asked: RelayTarget;
  /** When a blocking query must end. Null for other requests. */
  readonly #untilMs: number | null;

  constructor(agent: Agent, request: FrontRequest<T>) {
    const { defaultQueryTimeMs, maxQueryTimeMs } = agent.config;
    this.#agent = agent;
    this.#request = request;
    const { index, waitMs } = (this.#asked = new RelayTarget(request.call.target));
    const blocks = request.call.method === "GET" && index > 0 && waitMs !== null;
    this.#untilMs = blocks ? request.startedMs + Math.min(waitMs || defaultQueryTimeMs, maxQueryTimeMs) : null;
  }

  async run(): Promise<T> {
    const { timers } = this.#agent;
    const migration = migrationOf(this.#agent);
    const request = this.#request;
    const isLocal = request.datacenter === "" || request.datacenter === this.#agent.datacenter;
    const limitMs = (this.#untilMs ?? request.startedMs) + HOLD_MAX_MS;
    // Another datacenter may be Proconsul's, so Consul is asked only if that fails.
    // The datacenter whose servers relay the request to Consul: "" for this one, or null to ask the store first.
    let via: string | null = isLocal ? "" : null;
    for (;;) {
      if (via !== null) {
        const reply = await this.#relay({ token: request.token, datacenter: via });
        if (via === "") migration.isInFront = reply !== null;
        if (reply !== null) return request.convert(reply);
      }
      try {
        return await request.here(this.#target.query);
      } catch (error) {
        const isUnknown = error instanceof OperationalError && error.code === "no-path-to-datacenter";
        if (this.isGone || timers.now > limitMs || !(isMigrating(error) || (isUnknown && via === null))) throw error;
        if (via !== null) await timers.sleep(RETRY_MS);
        via = isLocal || isUnknown ? "" : request.datacenter;
      }
    }
  }

  /** The target, with the rest of its wait. */
  get #target(): RelayTarget {
    return this.#untilMs === null ? this.#asked : this.#asked.withWait(this.#untilMs - this.#agent.timers.now);
  }

  /** A server blocks only for a short time, so a blocking query may take several calls. */
  async #relay(origin: Origin): Promise<ConsulReply | null> {
    const { route, timers, config } = this.#agent;
    const { call } = this.#request;
    const action = call.method === "GET" && call.node === undefined ? migrationRead : migrationWrite;
    for (;;) {
      const startedMs = timers.now;
      let target = this.#target.without("token");
      if (target.get("near") === "_agent") target = target.with("near", config.nodeName);
      const sent: ConsulCall = { ...call, target: target.text };
      const reply = await route.act(newRequest(action, sent, origin));
      const isWaiting = this.#untilMs !== null && timers.now < this.#untilMs && !this.isGone;
      if (reply === null || !isWaiting || !isSame(reply, target.index)) return reply;
      // Some of Consul's routes report an index but never block.
      if (timers.now - startedMs < BLOCKED_MIN_MS) return reply;
    }
  }
}

/** An unchanged reply that comes sooner than this counts as one that did not block. */
const BLOCKED_MIN_MS = 1000;

const isSame = (reply: ConsulReply, index: number): boolean =>
  (reply.status === 200 || reply.status === 404) && indexOf(reply) === index;
