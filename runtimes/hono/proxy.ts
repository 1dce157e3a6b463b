// A Hono handler that forwards requests to a service. `discover` picks the instance and decides on retries.
import type { Context, Handler } from "hono";
import type { StatusCode } from "hono/utils/http-status";
import { TimeoutError } from "../../src/client/clock.ts";
import type { DiscoverOptions, Discovery } from "../../src/client/discovery/discovery.ts";
import { NoInstanceError } from "../../src/client/discovery/no-instance.ts";
import type { Client } from "../../src/client/app-client.ts";
import { replyHeaders, requestHeaders } from "./headers.ts";
import { uploadFetch, uploadUrls, WITHOUT_BODY } from "./node-upload.ts";
import { mayClimb, publicLocation, splitPath } from "./paths.ts";
import { requestBody } from "./request-body.ts";

/** Options for `proxy`. */
export interface ProxyOptions {
  /** Removed from the start of the path, such as "/api" or "/shops/:shop". By default the whole path is sent. */
  prefix?: string;
  /** The options of `discover`, such as `tag`, `addressTag` or `fetch`. */
  discover?: DiscoverOptions;
  /** Maximum number of retries. Default: 2. */
  retries?: number;
  /** How long each attempt may take until the response's headers arrive, including the upload. Default: 30 s. */
  timeoutMs?: number;
  /** Changes the headers for the service, for example to add its credentials. */
  headers?(headers: Headers, c: Context): void | Promise<void>;
  /** Receives the cause of a 502, 503 or 504, which the caller is not told. By default it goes to `console.error`. */
  onError?(error: unknown, c: Context): void;
}

/** `fetch` refuses these. That must not count as a failure of an instance. */
const UNSENDABLE = /^(?:CONNECT|TRACE|TRACK)$/i;

/** Returns a handler that forwards requests to a healthy instance of `service`. It needs the `consul` middleware. */
export function proxy(service: string, options: ProxyOptions = {}): Handler {
  const { prefix = "", retries, timeoutMs } = options;
  const { onError = (error) => console.error(`proxy to ${service}:`, error) } = options;
  return async (c) => {
    const client = c.get("consul") as Client | undefined;
    if (client === undefined) throw new Error("proxy needs a client: put app.use(consul()) before it");
    const { method, signal, headers: given } = c.req.raw;
    if (UNSENDABLE.test(method)) return c.text(`${method} is not supported\n`, 501);
    if (mayClimb(c.req.url)) return c.text('the path must not contain a ".." segment\n', 400);
    const url = new URL(c.req.url);
    const path = splitPath(url.pathname, prefix);
    if (path === null) return c.text(`the path does not start with ${prefix}\n`, 404);

    const headers = requestHeaders(given, url);
    await options.headers?.(headers, c);
    const body = await requestBody(c.req, headers);
    const discovery = client.discover(service, {
      ...options.discover,
      fetch: options.discover?.fetch ?? uploadFetch(body),
    });
    let response: Response;
    try {
      const request = { method, headers, body, signal, retries, timeoutMs };
      response = await discovery.fetch(path.rest + url.search, { ...request, redirect: "manual" });
    } catch (error) {
      // A caller that has left is no fault of the service.
      if (!signal.aborted) onError(error, c);
      const [status, message] = failure(error, discovery);
      return c.text(`${message}\n`, status);
    }

    const passed = replyHeaders(response);
    if (passed === null) {
      response.body?.cancel().catch(() => {});
      const coding = response.headers.get("content-encoding");
      onError(new Error(`the service ignored "Accept-Encoding: identity" and sent ${coding}`), c);
      return c.text(`${service} answered in an encoding that was not asked for\n`, 502);
    }
    const location = passed.get("location");
    // The response of a `fetch` that the program supplied may have no URL. Its paths then count from the root.
    const asked = response.url || uploadUrls.get(response) || `http://service.invalid${path.rest}`;
    if (location !== null) passed.set("location", publicLocation(location, asked, path));
    const { status } = response;
    // Unlike a plain Response, this keeps the headers that middleware has set.
    return c.newResponse(WITHOUT_BODY.includes(status) ? null : response.body, {
      status: status as StatusCode,
      headers: passed,
    });
  };
}

/** The messages name no address, because anyone may read them. */
function failure(error: unknown, discovery: Discovery): [502 | 503 | 504, string] {
  const { name } = discovery;
  if (error instanceof NoInstanceError) return [503, `${name} has no healthy instance`];
  // A discovery from `proconsul/client/routing` reports a failed lookup as a `RoutingError`. Its `lookup` cannot tell,
  // because that may be about other instances.
  const isRouted = "warnings" in discovery;
  if (isRouted ? (error as Error | null)?.name === "RoutingError" : discovery.lookup().source === "none")
    return [503, `the instances of ${name} could not be looked up`];
  return error instanceof TimeoutError
    ? [504, `${name} did not answer in time`]
    : [502, `the request to ${name} failed`];
}
