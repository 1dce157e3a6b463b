// Equal stale reads in one isolate share an answer for a second, so that a crowd costs one call to an object.
// Requests share only data, never a promise or a stream: workerd drops those with the request that made them.
import type { KeyFields } from "../../../src/types/key-fields.ts";
import { concat } from "../../../src/util/bytes.ts";
import { readUpTo } from "../../../src/util/chunks.ts";
import { TOKEN_HEADER } from "../acl-mismatch.ts";
import { deadlineOf } from "../answer-deadline.ts";
import { DATACENTER_HEADER } from "../object-protocol.ts";
import { IS_SECRET_HEADER } from "../replaced-secret.ts";
import type { Environment } from "../worker-variables.ts";
import { staleQuestionOf } from "./stale-reads.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an answer is shared until its first deadline" }>;

/** How long an answer is shared, from the moment that it was asked for. A revoked token is served no longer. */
const SHARED_MS = 1000;
/**
 * How many reads may share one answer. In a Worker, the clock stands still while a request does no I/O, so a loop of
 * reads would never see an answer grow old.
 */
const USES_MAX = 1000;
/** The first read may have been cancelled without a trace. After this long, another takes its place. */
const WAIT_MS_MAX = 500;
/** Equal reads wait for the first one's answer, and poll for it at this interval. */
const LOOK_MS = 5;
const ANSWER_BYTES_MAX = 256 * 1024;
const BYTES_MAX = 2 * 1024 * 1024;
/** What an answer takes besides its body and its key. */
const OVERHEAD_BYTES = 2048;
const LAST_CONTACT = "x-consul-lastcontact";
/** Any other `max-age` allows a second. */
const NO_CACHE = /no-cache|no-store|must-revalidate|max-age=0+(?!\d)/i;
/** The headers on which an answer, or its refusal, can depend. */
const CREDENTIAL_HEADERS = [
  TOKEN_HEADER,
  IS_SECRET_HEADER,
  "origin",
  "sec-fetch-site",
  "x-consul-namespace",
  "x-consul-partition",
];

interface Answer {
  readonly status: number;
  readonly headers: [string, string][];
  readonly body: Uint8Array<ArrayBuffer>;
  /** When the first key in it expires, or Infinity. */
  readonly deadlineMs: number;
}

/** One call to an object. */
interface Call {
  readonly askedAtMs: number;
  uses: number;
  bytes: number;
  /** Undefined while it is on its way. Null if it cannot be shared. */
  answer?: Answer | null;
}

/** The recent calls by their keys, oldest first. */
const calls = new Map<string, Call>();
let bytes = 0;

/** Forgets all answers, also those on their way. Call it when a write has ended. */
export function forgetShared(): void {
  calls.clear();
  bytes = 0;
}

/** Answers a GET for an object with `ask`, unless it is a stale read and an equal one is recent. */
export async function sharedRead(
  request: Request,
  { DATACENTER }: Environment,
  ask: () => Promise<Response>,
): Promise<Response> {
  const { headers } = request;
  const url = new URL(request.url);
  const datacenter = headers.get(DATACENTER_HEADER) ?? "";
  const question = headers.has("upgrade") ? null : staleQuestionOf(url, datacenter);
  // A blocking query has its own index and deadline.
  if (question === null || question.index > 0 || url.searchParams.get("near") === "_ip") return ask();
  const { target, maxStaleMs } = question;
  // The object's id, because an app may use two namespaces whose datacenters have one name.
  const object = String(DATACENTER.idFromName(datacenter));
  const key = JSON.stringify([object, url.host, target, ...CREDENTIAL_HEADERS.map((name) => headers.get(name))]);
  const isRefresh = NO_CACHE.test(headers.get("cache-control") ?? "");
  const oldestMs = isRefresh ? Infinity : Date.now() - Math.min(SHARED_MS, maxStaleMs);
  for (;;) {
    const call = calls.get(key);
    if (call === undefined || call.askedAtMs <= oldestMs || ++call.uses > USES_MAX) return first(key, target, ask);
    while (call.answer === undefined && Date.now() - call.askedAtMs < WAIT_MS_MAX)
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    if (call.answer === null) return ask();
    if (call.answer !== undefined && Date.now() < call.answer.deadlineMs)
      return aged(call.answer, Date.now() - call.askedAtMs, maxStaleMs) ?? ask();
    if (calls.get(key) === call) return first(key, target, ask);
  }
}

/** Returns null if the answer is older than the read allows. */
function aged({ status, headers, body }: Answer, ageMs: number, maxStaleMs: number): Response | null {
  const response = new Response(body, { status, headers });
  const lastContactMs = Number(response.headers.get(LAST_CONTACT)) + ageMs;
  response.headers.set(LAST_CONTACT, String(lastContactMs));
  return lastContactMs > maxStaleMs ? null : response;
}

/** Makes the call that later reads share. */
async function first(key: string, target: string, ask: () => Promise<Response>): Promise<Response> {
  const call: Call = { askedAtMs: Date.now(), uses: 0, bytes: 0 };
  drop(key);
  calls.set(key, call);
  weigh(key, call, OVERHEAD_BYTES + 2 * key.length);
  try {
    const response = await ask();
    const { status, headers } = response;
    if ((status !== 200 && status !== 404) || !headers.has(LAST_CONTACT)) return response;
    // The object may be lost in the middle of its answer.
    const body = await gathered(response).catch(() => null);
    if (body === null) return await ask();
    if (body instanceof Uint8Array) {
      const pairs = [...headers];
      call.answer = { status, headers: pairs, body, deadlineMs: deadlineOf(target, pairs.flat(), body) };
      weigh(key, call, body.length);
    }
    return new Response(body, { status, headers });
  } finally {
    call.answer ??= null;
    if (call.answer === null && calls.get(key) === call) drop(key);
  }
}

/** Counts more bytes for a call, and drops the calls that are too old or no longer fit. */
function weigh(key: string, call: Call, more: number): void {
  if (calls.get(key) !== call) return;
  call.bytes += more;
  bytes += more;
  for (const [oldKey, { askedAtMs }] of calls) {
    if (bytes <= BYTES_MAX && Date.now() - askedAtMs < SHARED_MS) break;
    drop(oldKey);
  }
}

function drop(key: string): void {
  bytes -= calls.get(key)?.bytes ?? 0;
  calls.delete(key);
}

/** The whole body. If it is too large to share, a stream of it, which reads on as its client does. */
async function gathered({ body }: Response): Promise<Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array>> {
  const reader = body?.getReader();
  const { chunks, isWhole } = await readUpTo(() => reader?.read(), ANSWER_BYTES_MAX);
  if (isWhole) return concat(chunks);
  return new ReadableStream({
    async pull(controller) {
      const chunk = chunks.shift() ?? (await reader?.read())?.value;
      if (chunk === undefined) controller.close();
      else controller.enqueue(chunk);
    },
    cancel: (reason) => reader?.cancel(reason),
  });
}
