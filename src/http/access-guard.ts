// Access checks that run before routing: `http_config.block_endpoints`, `allow_write_http_from`, and protection against
// web pages that attack an agent through a visitor's browser.
//
// Browsers are recognised by `Origin`, `Sec-Fetch-Site` or their other headers. Two rules apply only to them:
// - A cross-origin page may write only if `Access-Control-Allow-Origin` in `http_config.response_headers` allows it.
// - A request over loopback must use one of this machine's names. This stops DNS rebinding, where an attacker points a
//   name at 127.0.0.1 so that the page and the agent share an origin.
import type { AgentConfig } from "../config/agent-config.ts";
import { OperationalError } from "../types/error.ts";
import { type IpNetwork, networkContains, parseIp } from "../util/ip-address.ts";
import { type Reply, textReply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";

const LOOPBACK = /^(?:127\.|::1$|::ffff:127\.)/i;

export class Guard {
  readonly #blocked: readonly string[];
  readonly #writers: readonly IpNetwork[];
  /** The allowed origins. `*` allows all. */
  readonly #origins: ReadonlySet<string>;
  /** Names of this machine, in lower case. */
  readonly #names: ReadonlySet<string>;
  readonly #domains: readonly string[];

  constructor(config: AgentConfig) {
    const { httpConfig } = config;
    this.#blocked = httpConfig.blockEndpoints;
    this.#writers = httpConfig.allowWriteHttpFrom;
    const allowed = Object.entries(httpConfig.responseHeaders).find(
      ([name]) => name.toLowerCase() === "access-control-allow-origin",
    );
    this.#origins = new Set(allowed === undefined ? [] : [allowed[1].toLowerCase()]);
    this.#names = new Set(["localhost", config.nodeName.toLowerCase()]);
    this.#domains = [
      ".localhost",
      ...[config.domain, config.altDomain].map((domain) => `.${domain.replace(/\.$/, "").toLowerCase()}`),
    ].filter((domain) => domain !== ".");
  }

  /** Returns a refusal, or null if the request is allowed. @param path the canonical path. */
  refusal(request: HttpRequest, path: string): Reply | null {
    if (this.#isBlocked(path)) return forbidden(BLOCKED);
    const { method } = request;
    const unsafe = method !== "GET" && method !== "HEAD" && method !== "OPTIONS";
    if (unsafe && !mayWriteFrom(this.#writers, request.remoteAddress)) return forbidden(RESTRICTED);
    return this.foreignPage(request, unsafe);
  }

  /** Applies the browser rules and returns a refusal or null. Runs for every request, so it must be cheap. */
  foreignPage(request: HttpRequest, unsafe: boolean): Reply | null {
    const site = request.header("sec-fetch-site");
    const origin = request.header("origin");
    if (site === null && origin === null && !isQuietPage(request)) return null;
    const host = (request.header("host") ?? "").toLowerCase();
    const from = origin?.toLowerCase() ?? null;
    if (this.#origins.has("*") || (from !== null && this.#origins.has(from))) return null;
    if (unsafe && (from === null ? site === "cross-site" || site === "same-site" : hostOf(from) !== host))
      return forbidden(
        "Cross-origin request refused: this page may not write to the agent. See http_config.response_headers",
      );
    if (LOOPBACK.test(request.remoteAddress) && !this.#isOwn(host))
      return forbidden(
        "Host header refused: this is not a name of the agent's machine. See http_config.response_headers",
      );
    return null;
  }

  /** Compares the decoded path, as Consul does, because any character may be percent-encoded. */
  #isBlocked(path: string): boolean {
    return this.#blocked.length > 0 && isBlocked(this.#blocked, decodeURIComponent(path));
  }

  #isOwn(host: string): boolean {
    const name = host.startsWith("[") ? host.slice(1, host.indexOf("]")) : host.replace(/:\d+$/, "");
    return this.#names.has(name) || parseIp(name) !== null || this.#domains.some((domain) => name.endsWith(domain));
  }
}

/**
 * Detects a browser's same-origin read over plain HTTP. Except on localhost, it has neither `Origin` nor
 * `Sec-Fetch-Site` (https://www.w3.org/TR/fetch-metadata/), so the test uses headers that a page cannot remove. Other
 * clients differ: Node's fetch sends a mode, Deno's does not accept deflate, and the rest send no language.
 */
const isQuietPage = (request: HttpRequest): boolean =>
  request.header("accept-language") !== null &&
  request.header("sec-fetch-mode") === null &&
  (request.header("accept-encoding") ?? "").includes("deflate");

/** Consul's refusal of a blocked path. */
export const BLOCKED = "Endpoint is blocked by agent configuration";

/** Consul's refusal of a write from an address that may not write. */
export const RESTRICTED = "Access is restricted";

/** Whether `block_endpoints` covers a decoded path. Blocking a read also blocks its watch. */
export function isBlocked(blocked: readonly string[], path: string): boolean {
  const read = path.replace(/^\/v1\/watch\//, "/v1/");
  return blocked.some((prefix) => path.startsWith(prefix) || read.startsWith(prefix));
}

const hostOf = (origin: string): string => origin.slice(origin.indexOf("//") + 2);

const forbidden = (message: string): Reply => textReply(403, message);

/** Whether `allow_write_http_from` lets an address write. An empty list allows all. */
export function mayWriteFrom(writers: readonly IpNetwork[], address: string): boolean {
  if (writers.length === 0) return true;
  const ip = parseIp(address.replace(/^::ffff:/i, ""));
  return ip !== null && writers.some((network) => networkContains(network, ip));
}

/** @throws OperationalError if the path is blocked. With `isPrefix`, also if a path that starts with it is. */
export function refuseBlocked(blocked: readonly string[], path: string, isPrefix: boolean): void {
  if (blocked.some((each) => path.startsWith(each) || (isPrefix && each.startsWith(path))))
    throw new OperationalError("permission-denied", BLOCKED);
}
