// The host of one stream's machine. It connects that to the client's call and to the feed.
import type { Timer } from "../../../host/timers.ts";
import { OperationalError } from "../../../types/error.ts";
import type { XdsClientSummary } from "../../../types/xds.ts";
import type { Counter } from "../../../util/metric-instruments.ts";
import { Drain } from "./drain.ts";
import { ClientFeed } from "./feed/client-feed.ts";
import { type Feed, LimitReached, type TokenFeed } from "./feed/feed.ts";
import type { GRPC_STATUS, GrpcCall, GrpcHandler } from "./grpc-call.ts";
import type { Offer } from "./offer.ts";
import { type StreamEffect, type StreamInput, StreamMachine } from "./stream-machine.ts";
import type { ClientNode, Wire } from "./wire/messages.ts";

const NAME_CHARS_MAX = 1024;
const EARLY_MAX = 8;
const EARLY_BYTES_MAX = 128 * 1024;
const REASON_CHARS_MAX = 4096;

/** What the streams of one agent have in common. */
export interface SessionHost {
  readonly feed: Feed;
  readonly wire: Wire;
  readonly sessions: Set<Session>;
  readonly pushes: Counter;
  readonly rejections: Counter;
}

/** What a stream knows once its first request has come. */
export interface Client extends Pick<XdsClientSummary, "Name" | "Kind" | "UserAgent"> {
  readonly token: TokenFeed;
  readonly usesDefaultToken: boolean;
  readonly feed: ClientFeed;
}

/** One stream. */
export class Session implements GrpcHandler {
  readonly id: string;
  readonly call: GrpcCall;
  readonly sinceMs: number;
  readonly machine: StreamMachine = new StreamMachine();
  client: Client | null = null;
  offer: Offer | null = null;
  readonly #host: SessionHost;
  #early: Uint8Array[] | null = [];
  #timer: Timer | null = null;
  /** Only for a sidecar that has asked for listeners. */
  #drain: Drain | null = null;

  constructor(host: SessionHost, id: string, call: GrpcCall) {
    this.#host = host;
    this.id = id;
    this.call = call;
    this.sinceMs = host.feed.agent.platform.wall();
    host.sessions.add(this);
  }

  receive(message: Uint8Array): void {
    // After a restart all clients come at once, and looking up a token is slow. So first messages wait for a slice.
    if (this.#early !== null && this.#early.length < EARLY_MAX && message.length <= EARLY_BYTES_MAX) {
      this.#early.push(message);
      return this.changed();
    }
    this.#takeEarly();
    this.#take(message);
  }

  #takeEarly(): void {
    const messages = this.#early ?? [];
    this.#early = null;
    for (const message of messages) this.#take(message);
  }

  #take(message: Uint8Array): void {
    this.#guarded(() => {
      const { wire } = this.#host;
      const { kind, names, version, nonce, error, node } = wire.decodeRequest(message);
      if (this.client === null && node === null)
        return this.end("invalidArgument", "The first request must have a node: set node.id in the bootstrap");
      this.client ??= this.#identify(wire.decodeNode(node!));
      const rejection = error?.slice(0, REASON_CHARS_MAX) ?? null;
      if (kind === "listener" && this.client.Kind === "sidecar" && this.#drain === null) {
        this.#drain = new Drain(version);
        // An earlier offer lacks the count, and would drain the listener.
        if (this.offer !== null) this.#makeOffer();
      }
      // A client may ask for other types on the same stream, and copes without an answer.
      if (kind !== null) this.#step({ type: "request", kind, names, version, nonce, rejection });
      if (this.#drain?.isDue === true) this.changed();
    });
  }

  drained(): void {
    this.#guarded(() => this.#step({ type: "resume" }));
  }

  closed(): void {
    const { feed, sessions } = this.#host;
    if (!sessions.delete(this)) return;
    feed.queue.remove(this);
    feed.agent.timers.cancel(this.#timer);
    if (this.client === null) return;
    this.client.feed.stop();
    feed.leave(this.client.token, this);
  }

  /** True while its offer may be out of date. */
  get isQueued(): boolean {
    return this.#host.feed.queue.has(this);
  }

  /** One of its sources has changed. */
  changed(): void {
    if (this.#host.sessions.has(this)) this.#host.feed.queue.add(this);
  }

  /** Reads the first messages, or makes a new offer. The queue calls it. */
  run(): void {
    if (this.#early !== null) return this.#takeEarly();
    if (this.client === null) return;
    this.#guarded(() => this.#makeOffer());
  }

  #makeOffer(): void {
    const [{ feed }, { subscriptions }] = [this.client!, this.machine];
    const offer = feed.offer(subscriptions);
    const encode: Feed["encode"] = (resource, last) => this.#host.feed.encode(resource, last);
    this.offer = this.#drain?.apply(offer, feed.admitted, subscriptions, encode) ?? offer;
    if (feed.proxy?.state === "denied") this.end("permissionDenied", feed.proxy.fault);
    else this.#step({ type: "offer", offer: this.offer });
  }

  end(status: keyof typeof GRPC_STATUS, message: string): void {
    if (!this.#host.sessions.has(this)) return;
    if (status !== "unavailable") this.#host.feed.log.warn("ended an xDS stream", { ...this.#fields, reason: message });
    this.closed();
    this.call.end(status, message);
  }

  get #fields(): Record<string, string> {
    return { client: this.client?.Name ?? "", from: this.call.address };
  }

  #identify({ id, metadata, agentName, agentVersion }: ClientNode): Client {
    const { feed } = this.#host;
    const isSidecar = String(metadata.get("proconsul.sidecar")) === "true";
    if (id.length > NAME_CHARS_MAX || (isSidecar && id === ""))
      throw new OperationalError("invalid-request", `node.id must have 1 to ${NAME_CHARS_MAX} characters`);
    const given = this.call.token || String(metadata.get("x-consul-token") ?? "");
    const token = feed.join(given || feed.agent.tokens.default, this);
    return {
      Name: id,
      Kind: isSidecar ? "sidecar" : agentName === "envoy" ? "envoy" : "grpc",
      UserAgent: `${agentName} ${agentVersion}`.trim().slice(0, NAME_CHARS_MAX),
      token,
      usesDefaultToken: given === "",
      feed: new ClientFeed(feed, token, this, isSidecar ? id : null),
    };
  }

  /** A fault ends only this stream. Its client keeps what it has, and connects again. */
  #guarded(work: () => void): void {
    if (!this.#host.sessions.has(this)) return;
    try {
      work();
    } catch (error) {
      if (error instanceof LimitReached) return this.end("resourceExhausted", error.message);
      if (error instanceof OperationalError) return this.end("invalidArgument", error.message);
      this.#host.feed.log.error("an xDS stream failed", { ...this.#fields, error });
      this.end("internal", "The agent failed: see its log");
    }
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

  /** Returns false if the connection is full. */
  #apply(effect: StreamEffect): boolean {
    const { feed, wire, pushes, rejections, sessions } = this.#host;
    if (!sessions.has(this)) return true;
    if (effect.type === "send") {
      const { kind, version, nonce, items } = effect;
      pushes.add(1);
      return this.call.send(wire.encodeResponse({ kind, version, nonce, resources: items.map(({ bytes }) => bytes) }));
    }
    if (effect.type === "exhausted") this.end("resourceExhausted", effect.message);
    else if (effect.type === "rejected") {
      const { kind, version, reason } = effect;
      rejections.add(1);
      feed.log.warn("an xDS client rejected resources", { ...this.#fields, kind, version, reason });
      // What a sidecar gets does not depend on the names that it asks for.
    } else if (this.client!.Kind !== "sidecar" || this.offer === null) this.changed();
    return true;
  }
}
