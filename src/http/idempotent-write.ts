// A write with an idempotency key, by which a client can repeat it without having it applied twice
// (docs/idempotency.md). A key in the `Idempotency-Key` header is best effort: if the servers cannot remember it, the
// write goes on without it. In the strict form, `/v1/once/…?once-key=…`, such a write is refused instead.
//
// Deleting a large tree takes several commands. These are its steps, and each gets an ID of its own.
import type { CommandEndpoint } from "../endpoint/endpoint.ts";
import { keyed, type KeyedAnswer } from "../endpoint/idempotent.ts";
import type { IdempotencyKey } from "../state/commands/idempotency.ts";
import { invalid, OperationalError } from "../types/error.ts";
import { bulkSha256 } from "../util/bulk-sha256.ts";
import { utf8 } from "../util/bytes.ts";
import { pathOf, Retargeted } from "./canonical-path.ts";
import { statusOf } from "./error-replies.ts";
import type { QueryString } from "./query-string.ts";
import type { Reply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import { tokenOf } from "./request-token.ts";

/** Takes the place of `/v1/` in the strict form. Consul knows no such path, so it refuses it. */
export const STRICT_PREFIX = "/v1/once/";

const VERDICT_HEADER = "X-Proconsul-Idempotency";
const REPLAYED_HEADER = "Idempotent-Replayed";
const TIME_HEADER = "X-Proconsul-Time";
/** The headers that say what became of a key. */
export const IDEMPOTENCY_HEADERS: readonly string[] = [VERDICT_HEADER, REPLAYED_HEADER, TIME_HEADER];

const KEY_BYTES_MAX = 255;
/**
 * The servers accept a write's start time only for a minute, so the steps of a long write get a later one this often.
 */
const RESTART_MS = 10_000;
/** These parameters do not say what is written. */
const INCIDENTAL = /^(?:token|once-(?:key|start|sequence))$/;

const REFUSALS = {
  full: "The servers have no room for this idempotency key or its result. Try again later, read less in it, or send the write without /v1/once",
  expired: `The servers cannot tell whether this write came before, because once-start is too old or too far ahead, or its key has been used again. If no earlier attempt can have arrived, start again with a new key and the time in ${TIME_HEADER}`,
};

const UNFINISHED =
  "Only a part of the tree may have been deleted, because the servers could not remember the next step. Repeat the request, or delete the rest without /v1/once";

/** A request in the strict form, with the plain target. Guards and routes therefore need not know the form. */
export class StrictRequest extends Retargeted {
  constructor(request: HttpRequest) {
    super(request, `/v1/${request.target.slice(STRICT_PREFIX.length)}`);
  }
}

/** Runs a command for the request. */
export type SendCommand = <A, R>(endpoint: CommandEndpoint<A, R>, args: A) => R | Promise<R>;

/** The key of one request, and what has become of it. */
export class IdempotentWrite {
  /** The request is refused if its key cannot be honoured. */
  readonly isStrict: boolean;
  readonly #request: HttpRequest;
  readonly #query: QueryString;
  /** The idempotency key. Empty if the write goes on without it. */
  #key = "";
  #startMs: number | null = null;
  #sequence: number | null = null;
  /** How many of the write's commands have had a reply. A large tree is deleted by several. */
  #steps = 0;
  /** Added to the start of later steps. */
  #restartedMs = 0;
  #headers: readonly string[] = [VERDICT_HEADER, "ignored"];

  /** Null if the request has no key. */
  static of(request: HttpRequest, query: QueryString): IdempotentWrite | null {
    const hasKey =
      request instanceof StrictRequest || (request.method !== "GET" && request.header("idempotency-key") !== null);
    return hasKey ? new IdempotentWrite(request, query) : null;
  }

  private constructor(request: HttpRequest, query: QueryString) {
    this.#request = request;
    this.#query = query;
    this.isStrict = request instanceof StrictRequest;
  }

  /** Reads the key. @throws OperationalError only for the strict form. */
  begin(routeTakesKey: boolean): void {
    const key = this.isStrict
      ? (this.#query.get("once-key") ?? "")
      : unquoted(this.#request.header("idempotency-key")!);
    // A header has a character for each byte.
    if (routeTakesKey && (this.isStrict ? utf8(key) : key).length <= KEY_BYTES_MAX) this.#key = key;
    if (!this.isStrict) return;
    if (!routeTakesKey)
      throw this.#refusal("unsupported", "This route takes no idempotency key. Send the request without /v1/once");
    if (this.#key === "") throw invalid(`once-key must have 1 to ${KEY_BYTES_MAX} bytes, such as a random UUID`);
    this.#startMs = this.#number("once-start", "the time of the first attempt, in milliseconds since 1970");
    if (this.#query.has("once-sequence")) this.#sequence = this.#number("once-sequence", "a whole number");
  }

  /**
   * Runs a command with the key. If that is refused, a request that is not strict goes on without it.
   * @param ageMs the time since the request arrived
   */
  async run<A, R>(
    send: SendCommand,
    endpoint: CommandEndpoint<A, R>,
    args: A,
    body: Promise<Uint8Array> | null,
    ageMs: number,
  ): Promise<R> {
    if (this.#key === "") return await send(endpoint, args);
    const key = this.#hashed(await body);
    // In the strict form, "ignored" says that nothing was written.
    this.#headers = [VERDICT_HEADER, this.isStrict && this.#steps > 0 ? "honoured" : "ignored"];
    const withoutKey = (): R | Promise<R> => {
      this.#key = "";
      return send(endpoint, args);
    };
    let answer: KeyedAnswer<R>;
    try {
      answer = await send(keyed(endpoint), { key, args });
    } catch (error) {
      // After a server's error the write may have happened, with its key.
      if (!isUnsupported(error) && (!(error instanceof OperationalError) || statusOf(error) >= 500)) this.#headers = [];
      if (!isUnsupported(error)) throw error;
      if (!this.isStrict) return await withoutKey();
      throw this.#refusal("unsupported", `The servers cannot honour idempotency keys yet (${error.message})`);
    }
    if (answer.verdict === "full" || answer.verdict === "expired") {
      if (!this.isStrict) return await withoutKey();
      const time = answer.verdict === "expired" ? [TIME_HEADER, String(answer.timeMs)] : [];
      throw this.#refusal(answer.verdict, REFUSALS[answer.verdict], time);
    }
    this.#steps += 1;
    // A later step must not say "honoured" for the whole.
    if (answer.verdict === "ignored" && !this.isStrict) this.#key = "";
    // This step was new, so no attempt had sent the next one by then.
    if (answer.verdict === "honoured" && ageMs > this.#restartedMs + RESTART_MS) this.#restartedMs = Math.floor(ageMs);
    if (answer.verdict === "honoured") this.#headers = [VERDICT_HEADER, "honoured"];
    if (answer.verdict === "replayed") this.#headers = [VERDICT_HEADER, "honoured", REPLAYED_HEADER, "true"];
    if ("error" in answer) throw new OperationalError(answer.error.code, answer.error.message);
    return answer.value;
  }

  /** Adds the headers that say what became of the key. */
  mark({ status, headers, body }: Reply): Reply {
    return { status, headers: [...headers, ...this.#headers], body };
  }

  #hashed(body: Uint8Array | null): IdempotencyKey {
    const { method, target } = this.#request;
    // The key belongs to the token that the client sent, not to the agent's default token, which may differ at the
    // agent that gets a repeat.
    const owner = [tokenOf(this.#request, this.#query), this.#key, this.isStrict];
    const what = [method, pathOf(target), this.#query.pairs.filter(([name]) => !INCIDENTAL.test(name))];
    const content = hashOf([owner, what], body);
    const request = this.isStrict ? hashOf([content, this.#startMs, this.#sequence]) : content;
    // Later steps are strict too, since a repeat would carry out one that was not remembered.
    const startMs = this.#startMs === null ? null : this.#startMs + this.#restartedMs;
    if (this.#steps > 0) return { id: hashOf([request, this.#steps]), request, sequence: 0, startMs };
    const id = this.#sequence === null ? content : hashOf(owner);
    return { id, request, sequence: this.#sequence ?? 0, startMs };
  }

  #number(name: string, meaning: string): number {
    const text = this.#query.get(name) ?? "";
    if (!/^\d{1,15}$/.test(text)) throw invalid(`${name} must be ${meaning}`);
    return Number(text);
  }

  #refusal(verdict: string, reason: string, headers: readonly string[] = []): OperationalError {
    if (this.#steps > 0) {
      this.#headers = [];
      return new OperationalError("outcome-unknown", UNFINISHED);
    }
    this.#headers = [VERDICT_HEADER, verdict, ...headers];
    return new OperationalError("refused", `${reason}. This attempt was not carried out`, { status: 412 });
  }
}

/** The text of a quoted string, without its parameters (RFC 8941, 3.3.3). Anything else is a key as it stands. */
const unquoted = (header: string): string =>
  /^"((?:[ !#-[\]-~]|\\["\\]){0,255})"(?:$|;)/.exec(header)?.[1]!.replaceAll(/\\(.)/g, "$1") ?? header;

/** True if the key cannot be honoured yet, as in a migration while Consul still has the data. Nothing was written. */
const isUnsupported = (error: unknown): error is OperationalError =>
  error instanceof OperationalError &&
  (error.code === "unsupported" || error.code === "migrating" || (error.code === "refused" && error.status === 503));

function hashOf(fields: readonly unknown[], body: Uint8Array | null = null): string {
  const hash = bulkSha256();
  hash.update(utf8(JSON.stringify(fields)));
  if (body !== null) hash.update(body);
  return hash.digest().subarray(0, 18).toBase64();
}
