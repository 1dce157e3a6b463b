// The watches of a stream that has several. Each enters the API as a request of its own, so that `block_endpoints`,
// rate limits, the audit log and features treat it like a single watch. For example, `/v1/watch?of=kv/a&of=kv/b` makes
// two requests, to /v1/watch/kv/a and /v1/watch/kv/b. Their route gives each its feed, instead of replying with a
// stream.
import { federationIdentify } from "../../endpoint/federation.ts";
import type { Answer } from "../../rpc/answer.ts";
import { callerGone, type CommandRequest, onAbort, type QueryRequest } from "../../rpc/request.ts";
import { ERROR_HEADER, fullCodeOf, OperationalError } from "../../types/error.ts";
import { andThen } from "../../util/and-then.ts";
import { text } from "../../util/bytes.ts";
import { statusOf } from "../error-replies.ts";
import type { Context } from "../handler-context.ts";
import { emptyReply, type Reply } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import { tokenOf } from "../request-token.ts";
import { changeFeed, type WatchFeed, type FeedMessage, type WatchedData, parsePlace } from "./feed.ts";
import { JointWait } from "./joint-wait.ts";
import { Multiplexer, type StreamFormat, type StreamMember, type WatchRefusal } from "./multiplexer.ts";
import { answerRoom, type CapacityGate, countWatches, withRoom } from "./room.ts";

/** The parameters of a stream that its watches do not inherit. They get the token in a header. */
const OF_STREAM: ReadonlySet<string> = new Set(["of", "since", "compact", "once", "gzip", "token"]);

/** The parameters of a stream that apply to each of its watches, as a query string. */
export const outerParams = ({ query }: Context): string =>
  query.pairs
    .filter(([name]) => !OF_STREAM.has(name))
    .map((pair) => pair.map(encodeURIComponent).join("="))
    .join("&");

/** The error for a parameter of a watch or a stream. */
export const invalidParam = (why: string): OperationalError =>
  new OperationalError("invalid-request", `Invalid query parameter: ${why}`);

/** What a request for a stream asks for. */
export interface StreamPlan {
  readonly format: StreamFormat;
  /** The values of `of`. */
  readonly names: readonly string[];
  /** The position at which each watch resumes, or "". */
  readonly ids: readonly string[];
  /** All watches have the same datacenter and consistency mode, so their keys can wait in one query. */
  readonly readsAlike: boolean;
  /** The canonical target of the watch with this name. @throws OperationalError to fail that watch alone. */
  targetOf(name: string): string;
}

/**
 * Makes the stream that a request asks for. Its watches count against the limits until it is closed, which happens by
 * itself when the client leaves.
 * @throws OperationalError `rate-limited` if there are too many watches.
 */
export function openStream(c: Context, { format, names, ids, readsAlike, targetOf }: StreamPlan): Multiplexer {
  const { agent, query, request } = c;
  const token = tokenOf(request, query) || null;
  // Some runtimes forget a request's address and headers once it has its reply, so they are copied now.
  const shared: Membership = {
    api: c.api,
    remoteAddress: request.remoteAddress,
    headers: new Map([
      ["x-consul-token", token],
      ["user-agent", request.header("user-agent")],
      ["host", request.header("host")],
    ]),
    route: agent.route,
    joint: new JointWait(agent, c.datacenter, readsAlike ? names.length : 0),
    room: answerRoom(agent),
    identifying: new Map(),
    targetOf,
  };
  const members = names.map((name) => new MemberRequest(name, shared));
  const targets = members.map(({ target }) => target);
  const uncount = countWatches(agent, shared.remoteAddress, token, targets);
  let forget: (() => void) | undefined = undefined;
  const stream = new Multiplexer(agent.timers, format, members, ids, () => {
    forget?.();
    uncount();
    shared.joint.close();
  });
  forget = request.onGone(() => stream.close());
  return stream;
}

/** What the watches of one stream share. */
export interface Membership extends Pick<StreamPlan, "targetOf"> {
  readonly api: Context["api"];
  readonly remoteAddress: string;
  readonly headers: ReadonlyMap<string, string | null>;
  readonly route: Context["target"];
  readonly joint: JointWait;
  readonly room: CapacityGate;
  /** On a new store, all watches ask at once for the command that gives it an ID. They share one, by datacenter. */
  readonly identifying: Map<string, Promise<unknown>>;
}

/** A watch, and the request that starts it. */
export class MemberRequest implements StreamMember, HttpRequest {
  readonly method: string = "GET";
  readonly name: string;
  readonly target: string = "";
  readonly #invalid: WatchRefusal | undefined;
  readonly #shared: Membership;
  readonly #over = new AbortController();
  #since = "";
  #feed: WatchFeed | undefined;
  #first: FeedMessage | undefined;

  constructor(name: string, shared: Membership) {
    this.name = name;
    this.#shared = shared;
    try {
      this.target = shared.targetOf(name);
    } catch (error) {
      this.#invalid = refusalOf(error);
    }
  }

  get remoteAddress(): string {
    return this.#shared.remoteAddress;
  }

  header(name: string): string | null {
    return this.#shared.headers.get(name) ?? null;
  }

  body(): Promise<Uint8Array> {
    return Promise.resolve(new Uint8Array(0));
  }

  onGone(gone: () => void): () => void {
    return onAbort(this.#over.signal)(gone);
  }

  async start(since: string): Promise<FeedMessage | WatchRefusal> {
    this.#since = since;
    if (this.#invalid !== undefined) return this.#invalid;
    const { status, headers, body } = await this.#shared.api.handle(this);
    const first = this.#first;
    this.#first = undefined;
    if (first) return first;
    const header = (name: string): string | undefined =>
      headers.includes(name) ? headers[headers.indexOf(name) + 1] : undefined;
    const reason = body instanceof Uint8Array ? text(body) : typeof body === "string" ? body : "";
    return { status, reason, code: header(ERROR_HEADER), retryAfter: header("Retry-After") };
  }

  /** The watch's route calls this instead of replying with a stream. @throws OperationalError */
  async serve(c: Context, follow: (c: Context) => WatchedData): Promise<Reply> {
    const place = this.#since === "" ? null : parsePlace(this.#since);
    c.target = this;
    this.#feed = changeFeed(follow(c), place, this.#over.signal, true);
    this.#first = (await this.#feed.next()).value ?? undefined;
    return emptyReply();
  }

  /** Runs a query of this watch. The reader has taken the messages of its last answer, so that one's room is free. */
  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    const { route, joint, room } = this.#shared;
    room.leave(this);
    const ask = (again: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> => {
      this.#over.signal.throwIfAborted();
      return andThen(route.query(again), (answer) => this.#unlessStopped(answer));
    };
    return andThen(joint.query(this, request), (answer) =>
      withRoom(room, this, request, this.#unlessStopped(answer), ask),
    );
  }

  #unlessStopped<R>(answer: Answer<R>): Answer<R> {
    if (!this.#over.signal.aborted) return answer;
    answer.shared.read.rest?.close();
    throw callerGone();
  }

  command<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    const { route, identifying } = this.#shared;
    if (request.endpoint.name !== federationIdentify.name) return route.command(request);
    return identifying.getOrInsertComputed(request.datacenter, (datacenter) =>
      Promise.resolve(route.command(request)).finally(() => identifying.delete(datacenter)),
    ) as Promise<R>;
  }

  next(): Promise<FeedMessage | WatchRefusal> {
    return this.#feed!.next().then(({ value }) => value ?? STOPPED, refusalOf);
  }

  stop(): void {
    // Without a reason, each watch would build an error with a stack trace.
    this.#over.abort(STOPPED);
    this.#shared.room.leave(this);
    this.#shared.joint.leave(this);
    // A state that is partly sent holds a snapshot, or pages at a server.
    this.#feed?.return().catch(() => {});
  }
}

const STOPPED: WatchRefusal = { status: 503, reason: "the watch has ended" };

function refusalOf(error: unknown): WatchRefusal {
  if (!(error instanceof OperationalError)) throw error;
  return {
    status: statusOf(error),
    code: fullCodeOf(error),
    reason: error.message,
    isOwnFault: error.code === "refused",
  };
}
