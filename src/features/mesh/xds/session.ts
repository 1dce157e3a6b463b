// One xDS stream. `stream-machine.ts` decides what to send. This drives it: it decodes the client's messages, gets the
// resources that the client may have (an "offer") from the feed, and sends the responses.
import type { Timer } from "../../../host/timers.ts";
import { invalid, OperationalError } from "../../../types/error.ts";
import type { XdsClientSummary } from "../../../types/xds.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import type { Counter } from "../../../util/metric-instruments.ts";
import { DrainCount } from "./drain.ts";
import { LimitReached } from "./feed/budget.ts";
import { ClientFeed } from "./feed/client-feed.ts";
import type { XdsFeed } from "./feed/feed.ts";
import type { KeptClients } from "./feed/kept-clients.ts";
import { SlicedJob } from "./feed/sliced-job.ts";
import { ANY_SERVICE, type TokenFeed } from "./feed/token-feed.ts";
import type { GRPC_STATUS, GrpcCall, GrpcHandler } from "./grpc-call.ts";
import { type KeptNames, keptNames } from "./name-filter.ts";
import { byKind, type Item, KINDS, type Offer } from "./offer.ts";
import type { ResourceKind } from "./resources/source.ts";
import {
  namesFault,
  type StreamEffect,
  type StreamInput,
  StreamMachine,
  type StreamRequest,
} from "./stream-machine.ts";
import { TracingFallback } from "./tracing-fallback.ts";
import type { ClientNode, Wire } from "./wire/messages.ts";

const NAME_CHARS_MAX = 1024;
const TOKEN_CHARS_MAX = 8192;
/**
 * The total size of the messages, of all streams, that may wait for a slice (their share of a turn) or for the check of
 * a token.
 */
const WAITING_BYTES_MAX = 32 * 2 ** 20;
/** How many messages of one stream may wait. */
const WAITING_MAX = 1024;
/** A stream with up to this many names and resources reads its messages at once. */
const SMALL_MAX = 256;
/** The most streams that a token may have if it may read no service. */
const USELESS_MAX = 256;
/** The least cost of reading a message. */
const MESSAGE_ROWS = 16;
/** Reading this many bytes of a message takes about as long as handling a row. */
const BYTES_A_ROW = 512;
/** The same for the names in a step of the machine. */
const NAMES_A_ROW = 4;

/** What the streams of one agent have in common. */
export interface SessionHost {
  readonly feed: XdsFeed;
  readonly wire: Wire;
  readonly sessions: Set<XdsSession>;
  readonly kept: KeptClients;
  readonly waiting: { bytes: number };
  readonly pushes: Counter;
  readonly rejections: Counter;
}

/** What a stream knows once its first request has come. */
export interface StreamClient extends Pick<XdsClientSummary, "Name" | "Kind" | "UserAgent"> {
  readonly token: TokenFeed;
  readonly usesDefaultToken: boolean;
  readonly feed: ClientFeed;
  readonly tracing: TracingFallback;
}

/** One stream. */
export class XdsSession implements GrpcHandler {
  readonly id: string;
  readonly call: GrpcCall;
  readonly sinceMs: number;
  readonly machine: StreamMachine = new StreamMachine();
  client: StreamClient | null = null;
  offer: Offer | null = null;
  readonly #host: SessionHost;
  readonly #job: SlicedJob;
  /** Messages that wait for a slice, or for the token to be checked. */
  readonly #inbox: Uint8Array[] = [];
  readonly #names = new Map<ResourceKind, Omit<KeptNames, "names" | "example">>();
  #needsOffer = false;
  #hasLoggedNames = false;
  /** What was sent to a connection that is full. */
  #unsentBytes = 0;
  #timer: Timer | null = null;
  /** Ends open connections after a deny (drain.ts). Only a sidecar that has asked for listeners has it. */
  #drain: DrainCount | null = null;

  constructor(host: SessionHost, id: string, call: GrpcCall) {
    this.#host = host;
    this.id = id;
    this.call = call;
    this.sinceMs = host.feed.agent.platform.wall();
    this.#job = new SlicedJob(host.feed.queue, () => this.#run());
    host.sessions.add(this);
  }

  receive(message: Uint8Array): void {
    const { waiting } = this.#host;
    const hasRoom = waiting.bytes + message.length <= WAITING_BYTES_MAX && this.#inbox.length < WAITING_MAX;
    this.#guarded(() => {
      // After a restart all clients come at once, and looking up a token is slow. So first messages wait for a slice,
      // as long as there is room. Others must not be able to keep a valid token out by filling that.
      if (!hasRoom && this.#inbox.length === 0) this.#identify(message);
      const isQuick = this.#size <= SMALL_MAX && message.length <= SMALL_MAX * BYTES_A_ROW;
      if (this.#isChecked && this.#inbox.length === 0 && (isQuick || !hasRoom)) return this.#take(message);
      if (!hasRoom) return this.end("resourceExhausted", "Too many requests are waiting at this agent: try again");
      // The message is copied, because it is a view that would keep a larger buffer in memory.
      this.#inbox.push(Uint8Array.from(message));
      waiting.bytes += message.length;
      this.#job.request();
    });
  }

  get #isChecked(): boolean {
    return this.client !== null && this.client.token.rights !== null;
  }

  /** About how many names and resources a step of the machine looks at. */
  get #size(): number {
    const { subscriptions } = this.machine;
    return KINDS.reduce(
      (sum, kind) => sum + Math.max(subscriptions[kind].names.size, subscriptions[kind].sent.size),
      0,
    );
  }

  /** How many of the client's names are not kept, because its token may not read them. */
  get droppedNames(): number {
    return [...this.#names.values()].reduce((sum, { dropped }) => sum + dropped, 0);
  }

  #take(message: Uint8Array): void {
    const { kind, names, version, nonce, error: rejection } = this.#host.wire.decodeRequest(message);
    const { Kind, token, tracing } = this.client!;
    if (this.#names.size === 0 && token.streams.size > USELESS_MAX && !token.rights!.meets(ANY_SERVICE))
      return this.end("permissionDenied", token.rights!.refusal(ANY_SERVICE).message);
    // A client may ask for other types on the same stream, and copes without an answer.
    if (kind === null) return;
    const fault = namesFault(names);
    if (fault !== null) return this.end("resourceExhausted", fault);
    const request = { kind, names: this.#keep({ kind, names }), version, nonce, rejection };
    // An earlier offer lacks the number of denies in the filter chain's name, so it would make Envoy drain the
    // listener.
    if (kind === "listener" && Kind === "sidecar" && this.#drain === null) {
      this.#drain = new DrainCount(version);
      if (this.offer !== null) this.#step({ type: "offer", offer: { ...this.offer, whole: "loading" } });
      this.changed();
    }
    const { listener } = this.machine.subscriptions;
    const isOfLast =
      kind === "listener" && Kind === "sidecar" && listener.unanswered !== null && nonce === listener.nonce;
    // Before the step, which may send other listeners.
    if (isOfLast && rejection !== null && tracing.rejected(listener.sent.values(), rejection)) this.changed();
    this.#step({ type: "request", ...request });
    if (this.#drain?.isDue === true) this.changed();
  }

  /** Returns the names that the stream may keep, and counts them. @throws LimitReached */
  #keep(request: Pick<StreamRequest, "kind" | "names">): readonly string[] {
    const { feed } = this.#host;
    const { Kind, token } = this.client!;
    const { kind } = request;
    const { bytes = 0, refusedBytes = 0 } = this.#names.get(kind) ?? {};
    const before = { names: this.machine.subscriptions[kind].names, refusedBytes };
    const { names, example, ...kept } = keptNames(token, Kind === "sidecar", request, before);
    feed.budget.add(token, kept.bytes - bytes);
    token.refusedBytes += kept.refusedBytes - refusedBytes;
    this.#names.set(kind, kept);
    if (kept.refused > 0 && !this.#hasLoggedNames) {
      this.#hasLoggedNames = true;
      const fields = { ...this.#fields, names: kept.refused, first: example };
      feed.warn("an xDS client asks for names that its token may not read", fields);
    }
    return names;
  }

  rightsChanged(): void {
    // Names that the token could not read were not kept. Only the client knows them, so it must connect and ask again.
    if (this.droppedNames > 0) this.end("unavailable", "The token's rights have changed: connect again");
    else if (this.#inbox.length > 0) this.#job.request();
  }

  drained(): void {
    this.#guarded(() => {
      if (this.client !== null) this.#host.feed.budget.add(this.client.token, -this.#unsentBytes);
      this.#unsentBytes = 0;
      this.#step({ type: "resume" });
    });
  }

  closed(): void {
    this.#close(true);
  }

  /** @param mayComeBack true if the client has left, and false if the agent has ended the stream. */
  #close(mayComeBack: boolean): void {
    const { feed, sessions, kept, waiting } = this.#host;
    if (!sessions.delete(this)) return;
    this.#job.stop();
    feed.agent.timers.cancel(this.#timer);
    for (const { length } of this.#inbox.splice(0)) waiting.bytes -= length;
    if (this.client === null) return;
    const { token, feed: sources } = this.client;
    feed.budget.add(token, -this.#unsentBytes);
    for (const { bytes, refusedBytes } of this.#names.values()) {
      feed.budget.add(token, -bytes);
      token.refusedBytes -= refusedBytes;
    }
    const { subscriptions } = this.machine;
    // Only the names that have a source, so that what is kept is bounded by its sources.
    const served = (kind: ResourceKind): { names: Set<string> } => ({
      names: new Set([...subscriptions[kind].names].filter((name) => this.offer?.items[kind].has(name))),
    });
    if (mayComeBack) kept.add(token, sources, byKind(served));
    else sources.stop();
    feed.leave(token, this);
  }

  /** True while its offer may be out of date. */
  get isQueued(): boolean {
    return this.#job.isPending;
  }

  /** One of its sources has changed. */
  changed(): void {
    this.#needsOffer = true;
    this.#job.request();
  }

  /** Reads the messages that wait, and makes a new offer. */
  *#run(): Work<void> {
    try {
      if (this.#inbox.length > 0) this.#identify(this.#inbox[0]!);
      // Later ones wait for the next run, so that they cannot hold up the offer.
      for (let left = this.#inbox.length; left > 0 && this.#isChecked && this.#isOpen; left--) {
        const message = this.#inbox.shift()!;
        this.#host.waiting.bytes -= message.length;
        this.#take(message);
        yield MESSAGE_ROWS + Math.ceil(message.length / BYTES_A_ROW + this.#size / NAMES_A_ROW);
      }
      if (this.#needsOffer && this.#isOpen) yield* this.#makeOffer();
    } catch (error) {
      this.#fail(error);
    }
  }

  get #isOpen(): boolean {
    return this.#host.sessions.has(this);
  }

  *#makeOffer(): Work<void> {
    const { feed, token, tracing } = this.client!;
    const { subscriptions } = this.machine;
    this.#needsOffer = false;
    const encode: XdsFeed["encode"] = (resource, last) => this.#host.feed.encode(resource, last);
    const made = yield* tracing.apply(yield* feed.offer(subscriptions), encode);
    const drain = this.#drain;
    this.offer = drain === null ? made : yield* drain.apply(made, feed.admitted, subscriptions, encode);
    if (feed.proxy?.state === "denied") return this.end("permissionDenied", feed.proxy.fault);
    this.#host.kept.replace(token, feed);
    this.#step({ type: "offer", offer: this.offer });
    yield Math.ceil(this.#size / NAMES_A_ROW);
  }

  end(status: keyof typeof GRPC_STATUS, message: string): void {
    if (!this.#isOpen) return;
    if (status !== "unavailable") this.#host.feed.warn("ended an xDS stream", { ...this.#fields, reason: message });
    // Clients that have left must not take the room of this one when it tries again.
    if (status === "resourceExhausted" && this.client !== null) this.#host.kept.drop(this.client.token);
    this.#close(false);
    this.call.end(status, message);
  }

  get #fields(): Record<string, string> {
    return { client: this.client?.Name ?? "", from: this.call.address };
  }

  /** Learns who the client is, if this is its first message. @throws OperationalError */
  #identify(message: Uint8Array): void {
    if (this.client !== null) return;
    const { wire } = this.#host;
    const { node } = wire.decodeRequest(message);
    if (node === null) throw invalid("The first request must have a node: set node.id in the bootstrap");
    this.client = this.#clientOf(wire.decodeNode(node));
  }

  #clientOf({ id, metadata, agentName, agentVersion }: ClientNode): StreamClient {
    const { feed } = this.#host;
    const isSidecar = String(metadata.get("proconsul.sidecar")) === "true";
    if (id.length > NAME_CHARS_MAX || (isSidecar && id === ""))
      throw invalid(`node.id must have 1 to ${NAME_CHARS_MAX} characters`);
    const given = this.call.token || String(metadata.get("x-consul-token") ?? "");
    if (given.length > TOKEN_CHARS_MAX) throw invalid(`A token has at most ${TOKEN_CHARS_MAX} characters`);
    const token = feed.join(given || feed.agent.tokens.default, this);
    return {
      Name: id,
      Kind: isSidecar ? "sidecar" : agentName === "envoy" ? "envoy" : "grpc",
      UserAgent: `${agentName} ${agentVersion}`.trim().slice(0, NAME_CHARS_MAX),
      token,
      usesDefaultToken: given === "",
      feed: new ClientFeed(feed, token, this, isSidecar ? id : null),
      tracing: new TracingFallback(metadata.get("proconsul.tracer") === true),
    };
  }

  #guarded(work: () => void): void {
    try {
      if (this.#isOpen) work();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** A fault ends only this stream. Its client keeps what it has, and connects again. */
  #fail(error: unknown): void {
    if (error instanceof LimitReached) return this.end("resourceExhausted", error.message);
    if (error instanceof OperationalError) return this.end("invalidArgument", error.message);
    this.#host.feed.log.error("an xDS stream failed", { ...this.#fields, error });
    this.end("internal", "The agent failed: see its log");
  }

  #step(input: StreamInput | null): void {
    const { machine } = this;
    const { timers } = this.#host.feed.agent;
    let isFull = false;
    for (const effect of machine.step(timers.now, input)) if (!this.#apply(effect)) isFull = true;
    if (isFull) machine.step(timers.now, { type: "pause" });
    const deadline = this.#host.sessions.has(this) ? machine.deadline : null;
    if (this.#timer?.pending === true && this.#timer.at === deadline) return;
    timers.cancel(this.#timer);
    this.#timer = deadline === null ? null : timers.at(deadline, () => this.#guarded(() => this.#step(null)));
  }

  #hasOldClusters(sent: readonly Item[]): boolean {
    const { Kind, feed } = this.client!;
    return Kind === "sidecar" && (feed.followsOldClusters || sent.length > (this.offer?.items.cluster.size ?? 0));
  }

  /** Returns false if the connection is full. */
  #apply(effect: StreamEffect): boolean {
    const { feed, wire, pushes, rejections, sessions } = this.#host;
    if (!sessions.has(this)) return true;
    if (effect.type === "send") {
      const { kind, version, nonce, items } = effect;
      pushes.add(1);
      // The next offer follows exactly the old clusters that are left.
      if (kind === "cluster" && this.#hasOldClusters(items)) this.changed();
      const response = wire.encodeResponse({ kind, version, nonce, resources: items.map(({ bytes }) => bytes) });
      if (this.call.send(response)) return true;
      feed.budget.add(this.client!.token, response.length);
      this.#unsentBytes += response.length;
      return false;
    }
    if (effect.type === "exhausted") this.end("resourceExhausted", effect.message);
    else if (effect.type === "rejected") {
      const { kind, version, reason } = effect;
      rejections.add(1);
      feed.warn("an xDS client rejected resources", { ...this.#fields, kind, version, reason });
      // What a sidecar gets does not depend on the names that it asks for.
    } else if (this.client!.Kind !== "sidecar" || this.offer === null) this.changed();
    return true;
  }
}
