// Access checks that run before routing: `http_config.block_endpoints`, `allow_write_http_from`, and protection against
// web pages that attack an agent through a visitor's browser.
//
// Browsers are recognised by `Origin`, `Sec-Fetch-Site` or their other headers. Two rules apply only to them:
// - A cross-origin page may write only if `Access-Control-Allow-Origin` in `http_config.response_headers` allows it.
// - A request from this machine must use one of its names. This stops DNS rebinding, where an attacker points a name at
//   127.0.0.1 so that the page and the agent share an origin. `http_config.allowed_hosts` extends that to all machines.
import type { Agent } from "../agent/agent.ts";
import type { AgentConfig } from "../config/agent-config.ts";
import { ERROR_HEADER, OperationalError } from "../types/error.ts";
import { type IpNetwork, isLoopback, networkContains, parseIp, plainAddress } from "../util/ip-address.ts";
import { type Reply, textReply } from "./reply.ts";
import { type HttpRequest, UNKNOWN_ADDRESS } from "./request.ts";

/** Names that nobody can register in public DNS. */
const PRIVATE_NAME = /^[^.]+$|\.(?:local|internal|test|home\.arpa)$/;

export class Guard {
  readonly #blocked: readonly string[];
  readonly #writers: readonly IpNetwork[];
  /** The allowed origins. `*` allows all. */
  readonly #origins: ReadonlySet<string>;
  /** Names of this machine, in lower case. */
  readonly #names: ReadonlySet<string>;
  readonly #domains: readonly string[];
  readonly #hasAllowedHosts: boolean;
  readonly #isPublished: (address: string) => boolean;

  /**
   * @param isPublished whether a request from this address may come from the machine that publishes the agent's port.
   */
  constructor(config: AgentConfig, isPublished: (address: string) => boolean) {
    const { httpConfig } = config;
    const { allowedHosts } = httpConfig;
    this.#hasAllowedHosts = allowedHosts.length > 0;
    this.#isPublished = isPublished;
    this.#blocked = httpConfig.blockEndpoints;
    this.#writers = httpConfig.allowWriteHttpFrom;
    const allowed = Object.entries(httpConfig.responseHeaders).find(
      ([name]) => name.toLowerCase() === "access-control-allow-origin",
    );
    this.#origins = new Set(allowed === undefined ? [] : [allowed[1].toLowerCase()]);
    const ofOrigins = [...this.#origins].filter((each) => each.includes("//")).map((each) => nameIn(hostOf(each)));
    this.#names = new Set(["localhost", config.nodeName.toLowerCase(), ...allowedHosts, ...ofOrigins]);
    this.#domains = [
      ".localhost",
      ...allowedHosts.filter((name) => name.startsWith("*")).map((name) => name.slice(1)),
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
    if (site === null && origin === null && !isBrowserWithoutFetchMetadata(request)) return null;
    const host = (request.header("host") ?? "").toLowerCase();
    const from = origin?.toLowerCase() ?? null;
    if (this.#origins.has("*") || (from !== null && this.#origins.has(from))) return null;
    if (unsafe && (from === null ? site === "cross-site" || site === "same-site" : hostOf(from) !== host))
      return forbidden(
        "Cross-origin request refused: this page may not write to the agent. See http_config.response_headers",
      );
    const name = nameIn(host);
    if (!this.#isOwn(name) && this.#checksName(request, name))
      return forbidden(
        "Host header refused: this is not a name of the agent's machine. If it is yours, add it to http_config.allowed_hosts",
      );
    return null;
  }

  /**
   * Whether the `Host` header must be a name of this machine. People open an agent on another machine under names that
   * it cannot know, so those pass unless `allowed_hosts` is set.
   */
  #checksName(request: HttpRequest, name: string): boolean {
    const from = request.remoteAddress;
    if (this.#hasAllowedHosts || isLoopback(from) || from === UNKNOWN_ADDRESS) return true;
    // `Sec-Fetch-Site` shows HTTPS, where the certificate has proved the name.
    const isPlain = request.header("sec-fetch-site") === null && isDirect(request);
    return isPlain && !PRIVATE_NAME.test(name) && this.#isPublished(from);
  }

  /** Compares the decoded path, as Consul does, because any character may be percent-encoded. */
  #isBlocked(path: string): boolean {
    return this.#blocked.length > 0 && isBlocked(this.#blocked, decodeURIComponent(path));
  }

  #isOwn(name: string): boolean {
    return this.#names.has(name) || parseIp(name) !== null || this.#domains.some((domain) => name.endsWith(domain));
  }
}

/**
 * Detects a browser's same-origin read over plain HTTP. Except on localhost, it has neither `Origin` nor
 * `Sec-Fetch-Site` (https://www.w3.org/TR/fetch-metadata/). A page can change `Accept-Language` but not remove it, and
 * cannot set the other three headers (https://fetch.spec.whatwg.org/#forbidden-request-header). It can only cause
 * `identity`, by asking for a range. Of programs, Node's fetch sends a mode, Deno's sends neither `deflate` nor
 * `Connection`, and the rest send no language unless they are told to.
 */
function isBrowserWithoutFetchMetadata(request: HttpRequest): boolean {
  if (request.header("accept-language") === null || request.header("sec-fetch-mode") !== null) return false;
  const encodings = request.header("accept-encoding") ?? "";
  // No browser offers Brotli over plain HTTP.
  if (encodings.includes("br") && request.header("user-agent")?.startsWith("Bun/")) return false;
  return encodings.includes("deflate") || (encodings.includes("identity") && isDirect(request));
}

/**
 * Whether no proxy seems to be in between. A browser sends exactly this header over HTTP/1.1. Proxies drop it, or write
 * their own.
 */
const isDirect = (request: HttpRequest): boolean => request.header("connection") === "keep-alive";

/**
 * Whether a request may come from a browser on the machine that publishes the agent's port, such as the host of its
 * container. It may also come from further away, so this is false where a page, which has no token, would get nothing
 * anyway.
 */
export function isPublishedPort({ config: { acl }, tokens, platform }: Agent, address: string): boolean {
  if (acl.enabled && acl.defaultPolicy === "deny" && tokens.default === "") return false;
  return platform.host?.forwardingAddresses?.().includes(plainAddress(address)) === true;
}

/** The name in a `Host` header, without the port. */
const nameIn = (host: string): string =>
  host.startsWith("[") ? host.slice(1, host.indexOf("]")) : host.replace(/:\d+$/, "");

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

const forbidden = (message: string): Reply => textReply(403, message, [ERROR_HEADER, "permission-denied"]);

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
