// Lets a service's `fetch` take what the standard one takes: https://fetch.spec.whatwg.org/#dom-request
import type { Sleep } from "../clock.ts";
import { within } from "../clock.ts";
import { CALL_MS } from "../retries-and-timeouts.ts";
import { withDefaults } from "../with-defaults.ts";
import { rooted } from "./instance.ts";
import { keptBody } from "./kept-body.ts";

/** The standard `fetch` options, plus retries and a timeout. */
export interface ServiceRequest extends RequestInit {
  /** Maximum number of further attempts. Default: 2, or 5 while instances are unreachable. */
  retries?: number;
  /** Marks the request as safe to send twice, regardless of its method. Its body must not be a stream. */
  idempotent?: boolean;
  /** How long to wait for the response headers. Default: 30 s. */
  timeoutMs?: number;
  /** Keeps a refresh of the instances alive after the response. */
  waitUntil?(promise: Promise<unknown>): void;
}

/** Any other string is a path, such as "//x" or "users:search". */
const ABSOLUTE = /^[a-z][a-z\d+.-]*:\/\//i;
/**
 * Headers that are dropped when an app passes on a request that it has received, because they describe that connection.
 */
const RECEIVED = ["host", "content-length", "transfer-encoding", "connection", "keep-alive", "expect"];

/** Returns a `fetch` around `send`, whose path begins with a slash. */
export function standardFetch(
  sleep: Sleep,
  send: (path: string, request?: ServiceRequest) => Promise<Response>,
): (input: string | URL | Request, request?: ServiceRequest) => Promise<Response> {
  const sendWhole = async (input: string | URL | Request, given?: ServiceRequest): Promise<Response> => {
    const path = pathOf(isRequest(input) ? input.url : input);
    // Workers often pass on a request as `fetch(url, request)`.
    if (isRequest(given)) return send(path, await merged(given, undefined, sleep));
    return send(path, isRequest(input) ? await merged(input, given, sleep) : given);
  };
  return (input, given) => (isPath(input) && !isRequest(given) ? send(rooted(input), given) : sendWhole(input, given));
}

const isPath = (input: unknown): input is string => typeof input === "string" && !ABSOLUTE.test(input);
/** Frameworks and test runners have their own classes, so `instanceof` would not do. */
const isRequest = (value: unknown): value is Request => "url" in Object(value) && "bodyUsed" in Object(value);

function pathOf(input: unknown): string {
  if (isPath(input)) return rooted(input);
  if (!URL.canParse(input as string)) throw new TypeError("a service's fetch() needs a path, a valid URL or a Request");
  const { pathname, search } = new URL(input as string);
  return rooted(pathname) + search;
}

/** The options that a `Request` stands for, with those that override them. */
async function merged(request: Request, given: ServiceRequest | undefined, sleep: Sleep): Promise<ServiceRequest> {
  const { method, signal, redirect, credentials } = request;
  const headers = new Headers(given?.headers ?? request.headers);
  if (!given?.headers) for (const name of RECEIVED) headers.delete(name);
  const init = { ...withDefaults({ method, signal, redirect, credentials }, given), headers };
  if (/^(GET|HEAD)$/i.test(init.method) || (init.body ?? null) !== null) return init;
  if (request.bodyUsed) throw new TypeError("the body of this Request has been read: pass a clone(), or a new body");
  const body = await within(sleep, init.timeoutMs ?? CALL_MS, init.signal, () => keptBody(request, headers, sleep));
  return { ...init, body };
}
