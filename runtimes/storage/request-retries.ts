// Sends a request to a web server or an object store, and repeats it after a transient failure. AWS says that some 500s
// and 503s are normal: https://docs.aws.amazon.com/AmazonS3/latest/userguide/ErrorBestPractices.html
import { LOWEST_BYTES_PER_MS } from "../../src/rpc/link/link.ts";
import { readReply } from "../../src/rpc/wire/read-reply.ts";
import { backoffMs } from "../../src/util/backoff.ts";
import { reasonOf } from "../../src/util/error-reason.ts";
import type { StorageLink } from "./storage-link.ts";

/** Sends the requests of a store. */
export type StoreFetch = (url: URL, init: RequestInit) => Promise<Response>;

/** How requests reach a store. */
export interface StorageSender {
  readonly fetch: StoreFetch;
  /** How often a request is sent at most. */
  readonly attempts: number;
  /** Ends attempts that have stalled. Without it, that is left to `fetch`. */
  readonly link?: StorageLink;
}

/** A request that can safely be repeated. */
export interface StoreRequest {
  readonly method: string;
  /** What an error calls the object. The default is the URL without its query. */
  readonly name?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
  /** The statuses besides 2xx that are no error. */
  readonly outcomes?: readonly number[];
  /** Gives the request up. */
  readonly signal?: AbortSignal;
  /** Hears how much of the reply has arrived, and its length if the server has said it. */
  readonly arriving?: (receivedBytes: number, length: number | null) => void;
}

/** A whole reply. */
export interface StoreReply {
  readonly status: number;
  readonly bytes: Uint8Array;
  /** An earlier attempt failed, and may still have been carried out. */
  readonly isRepeated: boolean;
}

/** Where a request goes. */
export interface StorageTarget {
  readonly url: URL;
  readonly followsRedirects: boolean;
  /** Called for each attempt, because credentials and signatures expire. A probe is a HEAD without a body. */
  headers?(isProbe: boolean): Promise<Readonly<Record<string, string>>>;
}

const FIRST_PAUSE_MS = 100;
const PAUSE_MS_MAX = 10_000;
/**
 * No attempt begins later than this after the first, not counting the time in which data moved. A late write could
 * replace a newer one, so writes give up sooner.
 */
const READ_RETRY_MS = 120_000;
const WRITE_RETRY_MS = 20_000;
/** The statuses of transient failures, after which a request is repeated. */
const PASSING_STATUSES = new Set([408, 429, 500, 502, 503, 504]);
/** S3's codes for transient failures that come with status 400 or 409. */
const PASSING_CODES = /<Code>(?:RequestTimeout|BadDigest|IncompleteBody|ConditionalRequestConflict|OperationAborted)</;

/** @throws Error with the server's message. */
export async function send(sender: StorageSender, target: StorageTarget, request: StoreRequest): Promise<StoreReply> {
  const { method, name = target.url.origin + target.url.pathname, outcomes = [] } = request;
  let untilMs = performance.now() + (method === "GET" || method === "HEAD" ? READ_RETRY_MS : WRITE_RETRY_MS);
  for (let attempt = 1; ; attempt++) {
    const headers = { ...request.headers, ...(await target.headers?.(false)) };
    const progress = { startMs: performance.now(), movingMs: 0 };
    let failure: { reason: string; isPassing: boolean; pauseMs?: number };
    try {
      const { response, bytes } = await exchange(sender, target, { ...request, headers }, progress);
      const { ok, status } = response;
      const said = ok ? "" : new TextDecoder().decode(bytes);
      if (ok || (outcomes.includes(status) && !said.includes("NoSuchBucket")))
        return { status, bytes, isRepeated: attempt > 1 };
      failure = {
        reason: `${status} ${refusalOf(response, said)}`,
        // Cloudflare uses the statuses from 520 for an origin that failed.
        isPassing: PASSING_STATUSES.has(status) || status >= 520 || PASSING_CODES.test(said),
        pauseMs: Number(response.headers.get("retry-after")) * 1000 || 0,
      };
    } catch (error) {
      request.signal?.throwIfAborted();
      const reason = reasonOf(error);
      failure = { reason, isPassing: !/certificate/i.test(reason) };
    }
    untilMs += progress.movingMs;
    const ownMs = backoffMs(attempt - 1, FIRST_PAUSE_MS) * (0.5 + Math.random() / 2);
    const pauseMs = Math.min(PAUSE_MS_MAX, Math.max(ownMs, failure.pauseMs ?? 0));
    if (!failure.isPassing || attempt >= sender.attempts || performance.now() + pauseMs > untilMs)
      throw new Error(`${method} ${name}: ${failure.reason}`);
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

/**
 * One attempt. It sets `movingMs` to the time that its bytes would need at the lowest allowed rate, or to the time it
 * has taken if that is less.
 */
async function exchange(
  { fetch, link }: StorageSender,
  target: StorageTarget,
  { method, headers, body, signal, arriving }: StoreRequest,
  progress: { readonly startMs: number; movingMs: number },
): Promise<{ response: Response; bytes: Uint8Array }> {
  signal?.throwIfAborted();
  const sentBytes = body?.length ?? 0;
  const abort = new AbortController();
  const giveUp = (): void => abort.abort(signal?.reason);
  const transfer = link?.watch((error) => abort.abort(error), {
    bytes: sentBytes,
    probe: (stop) => probe(fetch, target, stop),
  });
  let receivedBytes = 0;
  const moved = (): void => {
    const earnedMs = (sentBytes + receivedBytes) / LOWEST_BYTES_PER_MS;
    progress.movingMs = Math.min(earnedMs, performance.now() - progress.startMs);
  };
  const attempt = async (): Promise<{ response: Response; bytes: Uint8Array }> => {
    const response = await fetch(target.url, {
      method,
      headers: { ...headers, ...(body && { "content-type": "application/octet-stream" }) },
      ...(body && { body: body as Uint8Array<ArrayBuffer> }),
      ...(!target.followsRedirects && { redirect: "manual" }),
      ...((link ?? signal) && { signal: abort.signal }),
    });
    const received = (bytes: number): void => {
      abort.signal.throwIfAborted();
      receivedBytes += bytes;
      moved();
      transfer?.received(bytes);
      arriving?.(receivedBytes, Number(response.headers.get("content-length")) || null);
    };
    // The headers are progress too.
    received(0);
    return { response, bytes: await readReply(response, received, abort.signal) };
  };
  signal?.addEventListener("abort", giveUp);
  try {
    return await new Promise((resolve, reject) => {
      // Not every `fetch` rejects when it is aborted.
      abort.signal.addEventListener("abort", () => reject(abort.signal.reason));
      attempt().then(resolve, reject);
    });
  } catch (error) {
    // An upload may have been moving until its connection broke.
    if (receivedBytes === 0 && !abort.signal.aborted) moved();
    throw error;
  } finally {
    signal?.removeEventListener("abort", giveUp);
    transfer?.end();
  }
}

/** Any status shows that the storage can be reached. */
async function probe(fetch: StoreFetch, target: StorageTarget, signal: AbortSignal): Promise<void> {
  const headers = { ...(await target.headers?.(true)) };
  await (await fetch(target.url, { method: "HEAD", headers, redirect: "manual", signal })).arrayBuffer();
}

/** Extracts the code and message from an S3 XML error. */
function refusalOf({ headers, statusText }: Response, said: string): string {
  const [code, message] = ["Code", "Message"].map((tag) => new RegExp(`<${tag}>([^<]*)`).exec(said)?.[1]);
  const region = headers.get("x-amz-bucket-region") ?? /<Region>([^<]*)/.exec(said)?.[1];
  // AWS_REGION would also move cloud auto-join to that region.
  const hint = region ? ` (the bucket is in ${region}: use ?region=${region} in the URL)` : "";
  return (code === undefined ? said.trim().slice(0, 200) || statusText : `${code}: ${message ?? ""}`) + hint;
}
