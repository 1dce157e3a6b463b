// One watch of a compact stream. It enters the API as a request of its own, so that `block_endpoints`, rate limits, the
// audit log and features treat it like a single watch.
import { onAbort } from "../rpc/request.ts";
import { OperationalError } from "../types/error.ts";
import { text } from "../util/bytes.ts";
import { statusOf } from "./error-replies.ts";
import type { Context } from "./handler-context.ts";
import { emptyReply, type Reply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import type { Member, Refusal } from "./watch-compact-stream.ts";
import { changeFeed, type Feed, type FeedMessage, type Followed, parsePlace } from "./watch-feed.ts";

/** What the watches of one stream share. */
export interface Membership {
  readonly api: Context["api"];
  readonly remoteAddress: string;
  readonly headers: ReadonlyMap<string, string | null>;
  /** The canonical target of the watch with this name. @throws OperationalError */
  targetOf(name: string): string;
}

/** A watch, and the request that starts it. */
export class MemberRequest implements Member, HttpRequest {
  readonly method: string = "GET";
  readonly name: string;
  target = "";
  readonly #shared: Membership;
  readonly #over = new AbortController();
  #since = "";
  #feed: Feed | undefined;
  #first: FeedMessage | undefined;

  constructor(name: string, shared: Membership) {
    this.name = name;
    this.#shared = shared;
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

  async start(since: string): Promise<FeedMessage | Refusal> {
    this.#since = since;
    try {
      this.target = this.#shared.targetOf(this.name);
    } catch (error) {
      return refusalOf(error);
    }
    const { status, body } = await this.#shared.api.handle(this);
    const first = this.#first;
    this.#first = undefined;
    return first ?? { status, reason: body instanceof Uint8Array ? text(body) : typeof body === "string" ? body : "" };
  }

  /** The watch's route calls this instead of replying with a stream. @throws OperationalError */
  async serve(c: Context, follow: (c: Context) => Followed): Promise<Reply> {
    const place = this.#since === "" ? null : parsePlace(this.#since);
    this.#feed = changeFeed(follow(c), place, this.#over.signal, true);
    this.#first = (await this.#feed.next()).value ?? undefined;
    return emptyReply();
  }

  next(): Promise<FeedMessage | Refusal> {
    return this.#feed!.next().then(({ value }) => value ?? STOPPED, refusalOf);
  }

  stop(): void {
    // Without a reason, each watch would build an error with a stack trace.
    this.#over.abort(STOPPED);
    // A state that is partly sent holds a snapshot, or pages at a server.
    this.#feed?.return().catch(() => {});
  }
}

const STOPPED: Refusal = { status: 503, reason: "the watch has ended" };

function refusalOf(error: unknown): Refusal {
  if (!(error instanceof OperationalError)) throw error;
  return { status: statusOf(error), reason: error.message };
}
