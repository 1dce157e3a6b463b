// The pool of a hibernating datacenter, on its only server. There is no gossip: the other members are spokes, each with
// an open WebSocket, and liveness comes from those sockets. A live spoke's record is attached to its socket and failed
// spokes are stored in a blob, so hibernation loses nothing.
//
// - A socket closes: the spoke has `GRACE_MS` to reconnect before it is marked failed.
// - A spoke stops pinging: a sweep every `SWEEP_MS` detects it. Only this sweep wakes the agent for an idle spoke.
// - The runtime drops all sockets (on a deploy): spokes have `RETURN_MS` after startup to reconnect.
import type { MemberEventKind, MemberView, Tags } from "../../gossip/types.ts";
import type { Timer } from "../../host/timers.ts";
import type { Anchor, AnchorLink, Blobs } from "../../platform.ts";
import type { PoolNode } from "../../server/leader/member-to-catalog.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import { isUuid, text, utf8 } from "../../util/bytes.ts";
import { toUserMap } from "../../util/user-map.ts";
import { hasOlderTags, olderMessage } from "./older-agents.ts";
import { byName, LAN_PATH, type LanPool, poolStatistics } from "./lan-pool.ts";
import { CLOSED, decodeSpokeMessage, encodeMessage, type HubMessage, type SpokeRecord } from "./spoke-messages.ts";
import type { Logger } from "../telemetry/logger.ts";
import { MEMBER_VERSIONS } from "./member-tags.ts";
import { EVENT_WORDS } from "./event-words.ts";
import type { PoolListener, PoolOptions } from "./gossip-pool.ts";

/** Dependencies of `HubPool`. */
export interface HubPoolOptions extends Pick<PoolOptions, "gossip" | "datacenter" | "timers"> {
  readonly hub: Anchor;
  readonly blobs: Pick<Blobs, "read" | "write">;
  readonly log: Logger;
  readonly listener: Pick<PoolListener, "member" | "userEvent">;
  /** Failed members are reaped after this long. */
  readonly reconnectTimeoutMs: number;
  /** Milliseconds since the epoch. Wall time stays valid across hibernation. */
  wall(): number;
  /** Null while the catalog cannot be read. */
  nodes(except: readonly string[]): readonly PoolNode[] | null;
}

const GRACE_MS = 5000;
const RETURN_MS = 30_000;
const SWEEP_MS = 60_000;
/** Spokes ping every ten seconds. */
const SILENT_MS = 35_000;
const GONE_BLOB = "serf/gone-leaves.json";
const NAME_CHARS_MAX = 255;
const RECORD_CHARS_MAX = 6000;
const MESSAGE_CHARS_MAX = 65_536;

interface Known {
  readonly view: MemberView;
  readonly link: AnchorLink | null;
  /** Epoch milliseconds: the reconnect deadline of a live member without a link, or the time it failed or left. */
  readonly atMs: number;
}

/** The stored record of a failed member. */
interface Gone extends SpokeRecord {
  readonly atMs: number;
}

/** The pool of a hub. */
export class HubPool implements LanPool {
  readonly #options: HubPoolOptions;
  readonly #known = new Map<string, Known>();
  #self: MemberView;
  #timer: Timer | null = null;
  #sweptAtMs = 0;
  #eventTime = 0;
  #isStarted = false;
  /** Whether the catalog's nodes have been added to `#known`. */
  #isFilled = false;

  constructor(options: HubPoolOptions) {
    this.#options = options;
    const { name, address, tags, versions } = options.gossip;
    this.#self = { name, address, hub: null, tags, versions, status: "alive", incarnation: 0 };
  }

  readonly path: string = LAN_PATH;
  readonly coordinate = null;

  get self(): MemberView {
    return this.#self;
  }

  get members(): MemberView[] {
    this.#fill();
    return [this.#self, ...Array.from(this.#known.values(), ({ view }) => view)].sort(byName);
  }

  async start(tags?: Tags): Promise<void> {
    const { hub, blobs, wall, listener } = this.#options;
    if (tags !== undefined) this.#self = { ...this.#self, tags };
    for (const { atMs, ...record } of readGone(await blobs.read(GONE_BLOB)))
      this.#known.set(record.name, { view: this.#view(record, "failed"), link: null, atMs });
    for (const link of hub.links()) {
      // This spoke has not sent its hello yet.
      if (link.record === "") continue;
      const record = JSON.parse(link.record) as SpokeRecord;
      this.#known.set(record.name, { view: this.#view(record, "alive"), link, atMs: wall() });
    }
    this.#isStarted = true;
    listener.member("join", this.#self);
    this.#sweep();
  }

  /** Handles a message from a spoke, or from an agent that is trying to join. */
  message(link: AnchorLink, sent: string): void {
    const message = sent.length > MESSAGE_CHARS_MAX ? null : decodeSpokeMessage(sent);
    if (message === null) return refuse(link, "the message is malformed or from an incompatible version");
    if (message.type === "hello") return this.#hello(link, message);
    const known = this.#linked(link);
    if (known === undefined) return refuse(link, "the agent has not sent a hello, or is no longer a member");
    switch (message.type) {
      case "leave":
        this.#gone(known, "left");
        say(link, { type: "left" });
        return link.close(CLOSED.left, "it has left");
      case "event": {
        const { ref, name, payload, coalesce } = message;
        const fault = this.#fire(name, payload, coalesce);
        return say(link, { type: "done", ref, found: true, why: fault ?? "" });
      }
      case "force-leave": {
        const { ref, name, prune } = message;
        return say(link, { type: "done", ref, found: this.#forceLeave(name, prune), why: "" });
      }
    }
  }

  /** Called when either side closes a spoke's socket. */
  closed(link: AnchorLink): void {
    const known = this.#linked(link);
    if (known === undefined) return;
    this.#known.set(known.view.name, { view: known.view, link: null, atMs: this.#options.wall() + GRACE_MS });
    this.#arm();
  }

  join(): Promise<never> {
    const why = "this datacenter cannot join other agents: join it from them, using the URL of its Worker";
    return Promise.reject(new OperationalError("refused", why));
  }

  forceLeave(name: string, prune: boolean): Promise<boolean> {
    this.#fill();
    return Promise.resolve(this.#forceLeave(name, prune));
  }

  fire(name: string, payload: Uint8Array, coalesce: boolean): Promise<void> {
    const fault = this.#fire(name, payload, coalesce);
    return fault === null ? Promise.resolve() : Promise.reject(new OperationalError("refused", fault));
  }

  setTags(tags: Tags): Promise<void> {
    this.#self = { ...this.#self, tags };
    if (this.#isStarted) this.#tell("update", this.#self);
    return Promise.resolve();
  }

  loopDelay(): void {}

  /** A hub never leaves, since its spokes have no other server. It stops silently and restarts on demand. */
  leave(): Promise<void> {
    return Promise.resolve();
  }

  stop(): Promise<void> {
    this.#isStarted = false;
    this.#options.timers.cancel(this.#timer);
    return Promise.resolve();
  }

  statistics(): UserMap {
    return poolStatistics(this.members, this.#eventTime);
  }

  // ---------------------------------------------------------------------------------------------------------- changes

  #hello(link: AnchorLink, { name, tags, versions }: SpokeRecord): void {
    this.#fill();
    const record = JSON.stringify({ name, tags, versions });
    const fault = record.length > RECORD_CHARS_MAX ? "its tags are too long" : this.#fault(link, name, tags);
    if (fault !== null) {
      this.#options.log.warn("refused an agent's join", { name, error: fault });
      return refuse(link, fault);
    }
    // The same node id under a new name is a rename, so the old name leaves.
    for (const known of this.#known.values())
      if (known.view.name !== name && known.view.tags["id"] === tags["id"] && known.view.status !== "left")
        this.#gone(known, "left");
    const before = this.#known.get(name);
    if (before?.link !== undefined && before.link !== null && before.link.id !== link.id)
      before.link.close(CLOSED.replaced, "another connection took its place");
    link.keep(record);
    const view = this.#view({ name, tags, versions }, "alive");
    this.#known.set(name, { view, link, atMs: this.#options.wall() });
    if (before?.view.status === "failed") this.#saveFailed();
    const isNew = before?.view.status !== "alive";
    const isSame = !isNew && JSON.stringify(before?.view.tags) === JSON.stringify(view.tags);
    say(link, { type: "welcome", members: this.members });
    // Always reconcile the catalog, but do not broadcast a mere reconnect.
    if (isSame) this.#options.listener.member("update", view);
    else this.#tell(isNew ? "join" : "update", view, link);
    this.#arm();
  }

  /** Returns the reason to refuse a spoke, or null to admit it. */
  #fault(link: AnchorLink, name: string, tags: Tags): string | null {
    const { datacenter } = this.#options;
    if (tags["dc"] !== datacenter) return `this is datacenter '${datacenter}', not '${tags["dc"] ?? ""}'`;
    if (hasOlderTags(tags)) return olderMessage(`Member '${name}'`);
    if (tags["role"] !== "node") return "only clients may join, not servers";
    if (name === "" || name.length > NAME_CHARS_MAX) return "its node name is empty or too long";
    const id = tags["id"] ?? "";
    if (!isUuid(id)) return "its node id is not a UUID";
    if (name === this.#self.name || id === this.#self.tags["id"]) return "its name or node id is the datacenter's own";
    for (const { view, link: other } of this.#known.values()) {
      if (other === null || other.id === link.id) continue;
      if (view.name === name && view.tags["id"] !== id)
        return `another agent is already named '${name}': give it another name`;
      if (view.name !== name && view.tags["id"] === id) return `member '${view.name}' has the same node id`;
    }
    return null;
  }

  #linked(link: AnchorLink): Known | undefined {
    if (link.record === "") return undefined;
    const known = this.#known.get((JSON.parse(link.record) as SpokeRecord).name);
    return known?.link?.id === link.id ? known : undefined;
  }

  #gone({ view: before }: Known, status: "failed" | "left"): void {
    const view: MemberView = { ...before, status };
    this.#known.set(view.name, { view, link: null, atMs: this.#options.wall() });
    if (status === "failed" || before.status === "failed") this.#saveFailed();
    this.#tell(status === "left" ? "leave" : "failed", view);
    this.#arm();
  }

  /** Returns false if no member has that name. Live members are not affected. */
  #forceLeave(name: string, prune: boolean): boolean {
    const known = this.#known.get(name);
    if (known === undefined) return name === this.#self.name;
    if (known.view.status === "failed") this.#gone(known, "left");
    if (prune && known.view.status !== "alive") {
      this.#known.delete(name);
      this.#tell("reap", { ...known.view, status: "left" });
    }
    return true;
  }

  /** Sends an event. Returns null on success, or an error message. */
  #fire(name: string, payload: Uint8Array, coalesce: boolean): string | null {
    const { gossip, wall, listener } = this.#options;
    const { userEventBytes } = gossip.limits;
    if (name.length + payload.length > userEventBytes) return `user event exceeds the limit of ${userEventBytes} bytes`;
    // Use wall time, since a counter would not survive hibernation.
    this.#eventTime = Math.max(this.#eventTime + 1, wall());
    const event = { time: this.#eventTime, name, payload, coalesce };
    this.#broadcast({ type: "event", ...event }, null);
    listener.userEvent(event);
    return null;
  }

  #tell(event: MemberEventKind, member: MemberView, except: AnchorLink | null = null): void {
    const { log, listener } = this.#options;
    log.info(`serf: ${EVENT_WORDS[event]}: ${member.name} ${member.tags["addr"] ?? ""}`);
    listener.member(event, member);
    this.#broadcast({ type: "member", event, member }, except);
  }

  #broadcast(message: HubMessage, except: AnchorLink | null): void {
    const sent = encodeMessage(message);
    for (const { link } of this.#known.values()) if (link !== null && link.id !== except?.id) link.send(sent);
  }

  // --------------------------------------------------------------------------------------------------------- liveness

  /** Fails spokes that are silent or missed their reconnect deadline, and reaps expired members. */
  #sweep(): void {
    const { wall, reconnectTimeoutMs } = this.#options;
    const now = wall();
    this.#sweptAtMs = now;
    for (const known of Array.from(this.#known.values())) {
      const { view, link, atMs } = known;
      if (link !== null) {
        if (now - link.heardAtMs <= SILENT_MS) continue;
        link.close(CLOSED.silent, "it has not pinged for too long");
        this.#gone(known, "failed");
      } else if (view.status === "alive") {
        if (atMs <= now) this.#gone(known, "failed");
      } else if (atMs + reconnectTimeoutMs <= now) {
        this.#known.delete(view.name);
        if (view.status === "failed") this.#saveFailed();
        this.#tell("reap", view);
      }
    }
    this.#arm();
  }

  /** Sets the timer for the next deadline. The timer survives hibernation. */
  #arm(): void {
    const { timers, wall, reconnectTimeoutMs } = this.#options;
    timers.cancel(this.#timer);
    this.#timer = null;
    let dueMs = Infinity;
    for (const { view, link, atMs } of this.#known.values()) {
      const isAlive = view.status === "alive";
      dueMs = Math.min(dueMs, link !== null ? this.#sweptAtMs + SWEEP_MS : isAlive ? atMs : atMs + reconnectTimeoutMs);
    }
    if (this.#isStarted && dueMs < Infinity) this.#timer = timers.after(dueMs - wall(), () => this.#sweep(), true);
  }

  /** Restores members from the catalog, so that spokes whose sockets were dropped have time to reconnect. */
  #fill(): void {
    if (this.#isFilled || !this.#isStarted) return;
    const { nodes, wall, datacenter } = this.#options;
    const found = nodes([this.#self.name, ...this.#known.keys()]);
    if (found === null) return;
    this.#isFilled = true;
    let isKept = true;
    for (const { name, id, address, isPassing } of found) {
      if (name === this.#self.name || this.#known.has(name)) continue;
      const tags = toUserMap(Object.entries({ role: "node", dc: datacenter, id, addr: address }));
      const view = this.#view({ name, tags, versions: MEMBER_VERSIONS }, isPassing ? "alive" : "failed");
      this.#known.set(name, { view, link: null, atMs: wall() + (isPassing ? RETURN_MS : 0) });
      isKept &&= isPassing;
    }
    if (!isKept) this.#saveFailed();
    this.#arm();
  }

  #view({ name, tags, versions }: SpokeRecord, status: "alive" | "failed"): MemberView {
    return { name, address: "", hub: this.#self.name, tags, versions, status, incarnation: 0 };
  }

  #saveFailed(): void {
    const gone = Array.from(this.#known.values()).flatMap(({ view, atMs }): Gone[] =>
      view.status === "failed" ? [{ name: view.name, tags: view.tags, versions: view.versions, atMs }] : [],
    );
    this.#options.blobs
      .write(GONE_BLOB, utf8(JSON.stringify(gone)))
      .catch((error: unknown) => this.#options.log.error("failed to save the list of failed members", { error }));
  }
}

const readGone = (bytes: Uint8Array | null): readonly Gone[] =>
  bytes === null ? [] : (JSON.parse(text(bytes)) as readonly Gone[]);

const say = (link: AnchorLink, message: HubMessage): void => link.send(encodeMessage(message));

function refuse(link: AnchorLink, why: string): void {
  say(link, { type: "refused", why });
  link.close(CLOSED.refused, why);
}
