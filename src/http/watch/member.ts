// One watch of a compact stream. It enters the API as a request of its own, so that `block_endpoints`, rate limits, the
// audit log and features treat it like a single watch.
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
import type { CompactWatch, WatchRefusal } from "./compact-stream.ts";
import { changeFeed, type WatchFeed, type FeedMessage, type WatchedData, parsePlace } from "./feed.ts";
import type { JointWait } from "./joint-wait.ts";
import { type CapacityGate, withRoom } from "./room.ts";

/** What the watches of one stream share. */
export interface Membership {
  readonly api: Context["api"];
  readonly remoteAddress: string;
  readonly headers: ReadonlyMap<string, string | null>;
  readonly route: Context["target"];
  readonly joint: JointWait;
  readonly room: CapacityGate;
  /** The command that gives a new store its ID, which all watches ask for at once. */
  identifying?: Promise<unknown>;
  /** The canonical target of the watch with this name. @throws OperationalError */
  targetOf(name: string): string;
}

/** A watch, and the request that starts it. */
export class MemberRequest implements CompactWatch, HttpRequest {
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
    const at = headers.indexOf(ERROR_HEADER);
    const code = at < 0 ? undefined : headers[at + 1];
    return { status, code, reason: body instanceof Uint8Array ? text(body) : typeof body === "string" ? body : "" };
  }

  /** The watch's route calls this instead of replying with a stream. @throws OperationalError */
  async serve(c: Context, follow: (c: Context) => WatchedData): Promise<Reply> {
    const place = this.#since === "" ? null : parsePlace(this.#since);
    c.target = this;
    this.#feed = changeFeed(follow(c), place, this.#over.signal, true);
    this.#first = (await this.#feed.next()).value ?? undefined;
    return emptyReply();
  }

  /** Runs a query of this watch. By now, the reader has taken all that came of the one before. */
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
    const shared = this.#shared;
    if (request.endpoint.name !== federationIdentify.name) return shared.route.command(request);
    shared.identifying ??= Promise.resolve(shared.route.command(request)).finally(() => delete shared.identifying);
    return shared.identifying as Promise<R>;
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
