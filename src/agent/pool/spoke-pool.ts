// The pool of a client agent that joins by URL (`retry_join = ["https://…"]`). It keeps a WebSocket open to that
// hub, which proves that the spoke is alive and delivers member updates and events. A spoke receives no calls.
import type { RetryJoin } from "../../config/config-types.ts";
import type { MemberEventKind, MemberView, Tags } from "../../gossip/types.ts";
import type { Timer } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import { PING_PATH } from "../../rpc/servers/ping.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import { backoffMs } from "../../util/backoff.ts";
import { Random, seedOf } from "../../util/random.ts";
import { byName, LAN_PATH, type LanPool, poolStatistics } from "./lan-pool.ts";
import {
  type HubMessage,
  CLOSED,
  decodeHubMessage,
  encodeMessage,
  SPOKE_PATH,
  type SpokeMessage,
} from "./spoke-messages.ts";
import { PingedSocket } from "./pinged-socket.ts";
import { hasOlderTags, olderMessage } from "./older-agents.ts";
import { isServer } from "./member-tags.ts";
import type { Logger } from "../telemetry/logger.ts";
import { RetryJoiner, type JoinResult } from "./retry-join.ts";
import { EVENT_WORDS } from "./event-words.ts";
import type { PoolListener, PoolOptions } from "./gossip-pool.ts";

/** Dependencies of `SpokePool`. */
export interface SpokePoolOptions extends Pick<PoolOptions, "gossip" | "datacenter" | "timers" | "logs" | "module"> {
  /** `https://host[:port]`. */
  readonly hubUrl: string;
  readonly token: string;
  readonly retryJoin: RetryJoin;
  readonly client: PeerClient;
  readonly platform: Pick<Platform, "random">;
  readonly webSocket: NonNullable<Platform["webSocket"]>;
  readonly listener: Omit<PoolListener, "failed">;
  /** Called each time the hub admits this agent. */
  attached(): void;
}

const TIMEOUT_MS = 10_000;
const LEAVE_MS = 5000;
/** Bounds of the exponential reconnect backoff. Jitter adds up to 100%. */
const BACKOFF_MIN_MS = 200;
const BACKOFF_MAX_MS = 15_000;
const NOTHING = new Uint8Array(0);

interface Waiter {
  readonly resolve: (found: boolean) => void;
  readonly reject: (error: OperationalError) => void;
  readonly timer: Timer;
}

/** The pool of a spoke. */
export class SpokePool implements LanPool {
  readonly #options: SpokePoolOptions;
  readonly #log: Logger;
  readonly #random: Random;
  readonly #joiner: RetryJoiner;
  readonly #members = new Map<string, MemberView>();
  readonly #waiters = new Map<number, Waiter>();
  #self: MemberView;
  #link: PingedSocket<HubMessage> | null = null;
  /** Receives the result of the pending join: "" if admitted, otherwise the error. */
  #entering: ((why: string) => void) | null = null;
  /** Called when the hub acknowledges the leave. */
  #leaving: (() => void) | null = null;
  #isAttached = false;
  #wasAttached = false;
  #isStopped = false;
  #timer: Timer | null = null;
  #lastRef = 0;
  #eventTime = 0;

  constructor(options: SpokePoolOptions) {
    this.#options = options;
    const { gossip, timers, logs, module, platform } = options;
    const { name, tags, versions } = gossip;
    this.#log = logs.logger(`${module}.lan`);
    this.#random = new Random(seedOf(platform.random(4)));
    this.#self = { name, address: "", hub: null, tags, versions, status: "alive", incarnation: 0 };
    this.#joiner = new RetryJoiner({
      kind: "lan",
      timers,
      random: this.#random,
      agentLog: logs.logger("agent"),
      log: this.#log,
      join: () => this.#enter(),
      isInCompany: () => this.#isAttached,
    });
  }

  readonly path: string = LAN_PATH;
  readonly coordinate = null;

  get self(): MemberView {
    return this.#self;
  }

  get members(): MemberView[] {
    return [this.#self, ...this.#members.values()].sort(byName);
  }

  /** Empty until this agent is first admitted. After that, requests go to the hub even while the socket is down. */
  get servers(): Peer[] {
    return this.#wasAttached ? [{ id: "", address: this.#options.hubUrl }] : [];
  }

  start(): Promise<void> {
    const { retryJoin, listener } = this.#options;
    listener.member("join", this.#self);
    void this.#joiner.retryJoin(retryJoin, () => listener.joinExhausted());
    return Promise.resolve();
  }

  join(): Promise<never> {
    const why = `this agent is a client of ${this.#options.hubUrl} (retry_join) and cannot join other agents`;
    return Promise.reject(new OperationalError("refused", why));
  }

  forceLeave(name: string, prune: boolean): Promise<boolean> {
    return this.#ask((ref) => ({ type: "force-leave", ref, name, prune }));
  }

  async fire(name: string, payload: Uint8Array, coalesce: boolean): Promise<void> {
    await this.#ask((ref) => ({ type: "event", ref, name, payload, coalesce }));
  }

  setTags(tags: Tags): Promise<void> {
    this.#self = { ...this.#self, tags };
    if (this.#isAttached) this.#link?.send(this.#hello());
    return Promise.resolve();
  }

  loopDelay(): void {}

  /** Notifies the hub. Without a connection, this agent will be marked failed instead. */
  async leave(): Promise<void> {
    this.#joiner.stop();
    this.#isStopped = true;
    const link = this.#link;
    if (link === null || !this.#isAttached) this.#log.warn("leaving without notifying the Worker: it is unreachable");
    else {
      await new Promise<void>((resolve) => {
        const timer = this.#options.timers.after(LEAVE_MS, resolve);
        this.#leaving = () => {
          this.#options.timers.cancel(timer);
          resolve();
        };
        link.send(encodeMessage({ type: "leave" }));
      });
    }
    this.#self = { ...this.#self, status: "left" };
    await this.stop();
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#joiner.stop();
    this.#options.timers.cancel(this.#timer);
    this.#entering?.("the agent is shutting down");
    this.#link?.close();
    this.#lost();
    return Promise.resolve();
  }

  statistics(): UserMap {
    return poolStatistics(this.members, this.#eventTime);
  }

  // --------------------------------------------------------------------------------------------------------- entering

  async #enter(): Promise<JoinResult> {
    const { hubUrl } = this.#options;
    const why = await this.#attempt();
    if (why === "") return { contacted: 1, names: new Map(), failures: [] };
    const text = why.startsWith(`${hubUrl}: `) ? why.slice(hubUrl.length + 2) : why;
    return { contacted: 0, names: new Map(), failures: [{ address: hubUrl, reason: "unreachable", text }] };
  }

  /** Tries to join once. Resolves to "" if admitted, otherwise to the error message. */
  async #attempt(): Promise<string> {
    const { hubUrl, datacenter, client, timers, token, webSocket: open } = this.#options;
    // Make a plain call first, since some runtimes do not report why a WebSocket was refused.
    try {
      await client.call({ id: "", address: hubUrl }, PING_PATH, NOTHING, TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return error.code === "no-path-to-datacenter"
        ? `datacenter '${datacenter}' not found (${error.message}): set datacenter or -datacenter to the Worker's datacenter`
        : error.message;
    }
    if (this.#isStopped) return "the agent is shutting down";
    return new Promise<string>((resolve) => {
      this.#entering = (why) => {
        this.#entering = null;
        resolve(why);
      };
      const url = `${hubUrl.replace(/^http/, "ws")}${SPOKE_PATH}?dc=${encodeURIComponent(datacenter)}`;
      this.#link = new PingedSocket({
        open,
        url,
        headers: token === "" ? {} : { Authorization: `Bearer ${token}` },
        timers,
        opened: () => this.#link?.send(this.#hello()),
        decode: decodeHubMessage,
        message: (message) => this.#heard(message),
        closed: (code, why) => this.#closed(code, why),
      });
    });
  }

  #hello(): string {
    const { name, tags, versions } = this.#self;
    return encodeMessage({ type: "hello", name, tags, versions });
  }

  #closed(code: number, why: string): void {
    const { listener, hubUrl } = this.#options;
    const wasAttached = this.#isAttached;
    this.#link = null;
    this.#lost();
    this.#entering?.(why);
    this.#leaving?.();
    if (!wasAttached || this.#isStopped) return;
    if (code === CLOSED.replaced) {
      this.#log.error("another agent has joined with the same name and node id: this agent must stop");
      return listener.nameLost(hubUrl);
    }
    this.#log.warn("lost the connection to the Worker", { hubUrl, error: why });
    this.#again(0);
  }

  #again(retries: number): void {
    const delayMs = backoffMs(retries, BACKOFF_MIN_MS, BACKOFF_MAX_MS);
    this.#timer = this.#options.timers.after(delayMs * (1 + this.#random.float()), () => {
      void this.#attempt().then((why) => {
        if (why === "" || this.#isStopped) return;
        this.#log.warn("failed to reconnect to the Worker, will retry", { error: why });
        this.#again(retries + 1);
      });
    });
  }

  #lost(): void {
    this.#isAttached = false;
    const { timers, hubUrl } = this.#options;
    for (const { timer, reject } of this.#waiters.values()) {
      timers.cancel(timer);
      reject(new OperationalError("outcome-unknown", `${hubUrl}: the connection was lost before an answer came`));
    }
    this.#waiters.clear();
  }

  // --------------------------------------------------------------------------------------------------------- messages

  #heard(message: HubMessage): void {
    const { listener, timers } = this.#options;
    switch (message.type) {
      case "welcome":
        return this.#welcome(message.members);
      case "refused":
        this.#entering?.(message.why);
        return;
      case "member":
        return this.#changed(message.event, message.member);
      case "event":
        this.#eventTime = Math.max(this.#eventTime, message.time);
        return listener.userEvent(message);
      case "done": {
        const waiter = this.#waiters.get(message.ref);
        if (waiter === undefined) return;
        this.#waiters.delete(message.ref);
        timers.cancel(waiter.timer);
        if (message.why === "") waiter.resolve(message.found);
        else waiter.reject(new OperationalError("refused", message.why));
        return;
      }
      case "left":
        this.#leaving?.();
    }
  }

  #welcome(members: readonly MemberView[]): void {
    if (members.some(({ tags }) => isServer(tags) && hasOlderTags(tags))) {
      this.#entering?.(olderMessage("The Worker"));
      return this.#link?.close();
    }
    this.#isAttached = true;
    this.#wasAttached = true;
    const names = new Set(members.map(({ name }) => name));
    for (const known of this.#members.values()) if (!names.has(known.name)) this.#changed("reap", known);
    for (const member of members) {
      const known = this.#members.get(member.name);
      if (known?.status !== member.status) this.#changed(eventOf(member), member);
      else if (JSON.stringify(known.tags) !== JSON.stringify(member.tags)) this.#changed("update", member);
    }
    this.#entering?.("");
    this.#options.attached();
  }

  #changed(event: MemberEventKind, member: MemberView): void {
    // This agent is authoritative for its own record.
    if (member.name === this.#self.name) return;
    if (event === "reap") this.#members.delete(member.name);
    else this.#members.set(member.name, member);
    this.#log.info(`serf: ${EVENT_WORDS[event]}: ${member.name} ${member.tags["addr"] ?? ""}`);
    this.#options.listener.member(event, member);
  }

  #ask(message: (ref: number) => SpokeMessage): Promise<boolean> {
    const { timers, hubUrl } = this.#options;
    const link = this.#link;
    if (link === null || !this.#isAttached)
      return Promise.reject(new OperationalError("unreachable", `${hubUrl}: not connected`));
    this.#lastRef += 1;
    const ref = this.#lastRef;
    return new Promise((resolve, reject) => {
      const timer = timers.after(TIMEOUT_MS, () => {
        this.#waiters.delete(ref);
        reject(new OperationalError("timeout", `${hubUrl}: no answer in time`));
      });
      this.#waiters.set(ref, { resolve, reject, timer });
      link.send(encodeMessage(message(ref)));
    });
  }
}

function eventOf({ status }: MemberView): MemberEventKind {
  if (status === "failed") return "failed";
  return status === "alive" ? "join" : "leave";
}
