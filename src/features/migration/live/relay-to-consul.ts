// In the phase `front`, Consul is still the source of truth, and agents ask a server to relay their requests. This
// sends such a request to Consul with the request's own token. It returns the reply only if Consul was the source of
// truth for the whole time.
import { ANONYMOUS_SECRET_ID } from "../../../acl/builtin.ts";
import { aclNotFound } from "../../../acl/permission-denied.ts";
import type { Agent } from "../../../agent/agent.ts";
import { refuseDuringMigration } from "../../../endpoint/kv-expiring.ts";
import { ChangeSignal } from "../../../rpc/servers/change-signal.ts";
import { malformedCall, noLeader, notLeader } from "../../../rpc/errors.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Migration } from "../../../types/migration.ts";
import { isRelayedPath } from "../actions.ts";
import type { ConsulCall, ConsulReply } from "../agent-migration.ts";
import { isBeyondConsul } from "./beyond-consul.ts";
import { CALL_TIMEOUT_MS, type ConsulLink } from "./consul-api.ts";
import { RelayTarget } from "./request-url.ts";
import { recordOf } from "./leader-task.ts";

/** The longest that one call blocks in Consul. */
const SLICE_MS = 25_000;
/** The longest that one call waits while a step holds requests. The agent then asks again. */
const HELD_MS = 5000;
/** For this long after a restore, Consul's followers and caches may still have the state from before the switch. */
const SETTLE_MS = 60_000;
const METHODS: ReadonlySet<string> = new Set(["GET", "PUT", "POST", "DELETE"]);

/** Passes requests to Consul. */
export class Relay {
  readonly #agent: Agent;
  readonly #link: ConsulLink;
  readonly #changes: ChangeSignal;
  readonly #writes = new Set<Promise<unknown>>();
  /** The blocking queries that are open in Consul, by epoch, token and target. */
  readonly #blocked = new Map<string, { reply: Promise<ConsulReply>; isShared: boolean }>();
  #isPaused = false;

  constructor(agent: Agent, link: ConsulLink) {
    this.#agent = agent;
    this.#link = link;
    this.#changes = new ChangeSignal(agent.timers);
  }

  phaseChanged(): void {
    this.#changes.tell();
  }

  /** Holds new writes until `resume`. Resolves when those in flight have ended. */
  async drain(): Promise<void> {
    this.#isPaused = true;
    await Promise.allSettled(this.#writes);
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#changes.tell();
  }

  /** Returns null if the store should be asked instead. */
  async read(call: ConsulCall, token: string): Promise<ConsulReply | null> {
    const agent = this.#agent;
    const target = targetOf(call);
    if (call.method !== "GET") throw malformedCall();
    const isStale = target.has("stale", "max_stale", "cached") && !target.has("consistent");
    if (!isStale && recordOf(agent).Phase === "switching") await this.#changes.untilChange(HELD_MS);
    const record = recordOf(agent);
    if (record.Phase !== "front" && !(isStale && record.Phase === "switching")) return null;
    const reply = await this.#get(target, this.#tokenOf(token), record);
    if (reply === null) return null;
    // A server that is cut off may have missed the switch, so its own last contact counts too.
    const ageMs = Math.round(agent.server.reads.lastContactMs);
    const mustConfirm = !isStale || ageMs > (target.durationMs("max_stale") || Infinity);
    if (mustConfirm && !(await this.#isCurrent(target.has("consistent")))) throw noLeader();
    if (recordOf(agent).Epoch !== record.Epoch) return null;
    return mustConfirm ? reply : atLeast(reply, "x-consul-lastcontact", ageMs);
  }

  /** Returns null if the request had no effect, and the store should be asked instead. */
  async write(call: ConsulCall, token: string): Promise<ConsulReply | null> {
    const agent = this.#agent;
    const target = targetOf(call);
    // The agent leaves such a write to the store. Consul must never get it, whoever calls.
    if (isBeyondConsul({ ...call, target: target.text })) {
      refuseDuringMigration(agent.server.state);
      return null;
    }
    const { Phase } = recordOf(agent);
    if (Phase === "copy")
      throw new OperationalError(
        "conflict",
        'This is a read-only copy of Consul until "proconsul migrate front" is run',
        { status: 503 },
      );
    if (this.#isPaused || Phase === "switching" || Phase === "returning") await this.#changes.untilChange(HELD_MS);
    if (!agent.server.sure) await agent.server.reads.confirmed(() => {});
    if (!agent.server.leading) throw notLeader();
    const record = recordOf(agent);
    if (this.#isPaused || record.Phase !== "front") return null;
    const write = this.#write({ ...call, target: target.text }, this.#tokenOf(token), record.Epoch);
    this.#writes.add(write);
    try {
      return await write;
    } finally {
      this.#writes.delete(write);
    }
  }

  async #write(call: ConsulCall, token: string, epoch: number): Promise<ConsulReply> {
    const reply = await this.#link.send(call, token);
    // If no switch has started by now, the snapshot of any later one contains this write.
    if ((await this.#isCurrent(true)) && recordOf(this.#agent).Epoch === epoch) return reply;
    throw new OperationalError(
      "outcome-unknown",
      "The write reached Consul, but the source of truth may have changed meanwhile: its outcome is unknown",
    );
  }

  /** True once this server has applied all that was committed before the call. */
  async #isCurrent(needsQuorum: boolean): Promise<boolean> {
    const { server, config } = this.#agent;
    const isCurrent = await server.reads.isCurrent(needsQuorum ? "consistent" : "default");
    return isCurrent || server.reads.untilCurrent(config.performance.rpcHoldTimeoutMs);
  }

  /**
   * The token to send. It is never empty with ACLs on, because the Consul agent would then use its own default token.
   */
  #tokenOf(token: string): string {
    if (!this.#agent.gate.isOn || token === "") return ANONYMOUS_SECRET_ID;
    if (!/^[\x21-\x7e]+$/.test(token)) throw aclNotFound();
    return token;
  }

  /** After `back`, no reply has an index below one that the store has reported. */
  async #get(
    asked: RelayTarget,
    token: string,
    { Epoch, ReturnIndex, SinceMs }: Migration,
  ): Promise<ConsulReply | null> {
    const { datacenter, platform } = this.#agent;
    const isOurs = (asked.get("datacenter") || asked.get("dc") || datacenter) === datacenter;
    const floor = isOurs ? ReturnIndex : 0;
    let target =
      floor > 0 && platform.wall() - SinceMs < SETTLE_MS ? asked.without("stale", "max_stale", "cached") : asked;
    // The index of a single key is its ModifyIndex on both sides.
    const isKey = target.path.startsWith("/v1/kv/") && !target.has("recurse", "keys");
    if (!isKey && target.index > 0 && target.index < floor) target = target.without("index");
    const { index, waitMs } = target;
    const reply = await (index > 0 && waitMs !== null
      ? this.#block(target, token, Epoch, Math.min(waitMs || SLICE_MS, SLICE_MS))
      : this.#link.send({ method: "GET", target: target.text }, token));
    return reply === null || (isKey && reply.status === 200) ? reply : atLeast(reply, "x-consul-index", floor);
  }

  /** Equal queries with the same token share one connection. Returns null if the phase changes. */
  #block(target: RelayTarget, token: string, epoch: number, waitMs: number): Promise<ConsulReply | null> {
    const { timers } = this.#agent;
    const key = `${epoch} ${token} ${target.without("wait").text}`;
    const readNow = (): Promise<ConsulReply> =>
      this.#link.send({ method: "GET", target: target.without("index").text }, token);
    let open = this.#blocked.get(key);
    const isJoining = open !== undefined;
    if (open === undefined) {
      const sent = this.#link.send(
        { method: "GET", target: target.withWait(waitMs).text },
        token,
        waitMs + CALL_TIMEOUT_MS,
      );
      // The reply may be older than a query that joined at the last moment, so a shared one is read again.
      const reply = sent.finally(() => this.#blocked.delete(key)).then((first) => (open?.isShared ? readNow() : first));
      this.#blocked.set(key, (open = { reply, isShared: false }));
    } else open.isShared = true;
    const { reply } = open;
    return new Promise((resolve) => {
      const end = (result: Promise<ConsulReply> | null): void => {
        timers.cancel(timer);
        forget();
        resolve(result);
      };
      const timer = isJoining ? timers.after(waitMs, () => end(readNow())) : null;
      const forget = this.#changes.onChange(() => end(null));
      reply.then(
        () => end(reply),
        () => end(reply),
      );
    });
  }
}

/** Raises a numeric header, if the reply has it. */
const atLeast = (reply: ConsulReply, name: string, least: number): ConsulReply =>
  Number(reply.headers[name]) < least ? { ...reply, headers: { ...reply.headers, [name]: String(least) } } : reply;

/** Checks a call, which any agent may have made. It must not reach the Consul agent's own routes. */
function targetOf(call: ConsulCall): RelayTarget {
  if (typeof call?.target !== "string" || !METHODS.has(call.method)) throw malformedCall();
  if (call.body !== undefined && !(call.body instanceof Uint8Array)) throw malformedCall();
  const target = new RelayTarget(call.target.toWellFormed().replaceAll(/[^\x21-\x7e]|[#\\]/gu, encodeURIComponent));
  if (!isRelayedPath(target.path) || /(?:\/|%2f)(?:\.|%2e){2}(?:\/|%2f|$)/i.test(target.path))
    throw new OperationalError("invalid-request", "This path cannot be passed to Consul");
  // An older Consul also splits parameters at semicolons.
  return new RelayTarget(`${target.path}?${target.query.replaceAll(";", "%3B")}`).without("token");
}
