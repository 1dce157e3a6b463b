// Reads the URL of a check. Go's `net/url` (RFC 3986) and the runtimes' `URL` (WHATWG) disagree: Go takes a URL without
// a host or with a zone, and sends the path and the query as written, while `URL` tidies them and forgives typing
// slips.
import { TwoGenerationCache } from "../../../src/util/two-generation-cache.ts";
import { basicAuthorization, unescaped } from "../../../src/util/url-escapes.ts";

/** Where a request goes, and how it is spelled. */
export interface RequestTarget {
  isSecure: boolean;
  /** The name or address to dial, without brackets. */
  host: string;
  port: number;
  /** The default Host header. */
  authority: string;
  /** With the query. */
  path: string;
  /** The Authorization header for the URL's login, or "". */
  authorization: string;
}

const PARTS = /^(https?):\/\/(?:([^/?#]*)@)?([^/?#]*)([^?#]*)([^#]*)/i;
const AUTHORITY = /^(?:\[([\da-f:.]+)(?:%25([\w.-]+))?\]|([^\s[\]\\%]*?))(?::(\d*))?$/i;
/** RFC 3986's path, and brackets. */
const ESCAPED_PATH = /^[\w.~!$&'()*+,;=:@/[\]%-]*$/;

/** Reads a URL as Go does. Null if Go would refuse it, or would send a broken request. */
export function writtenTarget(url: string): RequestTarget | null {
  const [, scheme, login = "", place = "", path = "", query = ""] = PARTS.exec(url) ?? [];
  const [isHost, address, zone, name = "", digits] = AUTHORITY.exec(place) ?? [];
  if (scheme === undefined || !isHost || /\p{Cc}/u.test(url)) return null;
  if (query.includes(" ") || /%(?![\da-f]{2})/i.test(path) || Number(digits) > 65_535) return null;
  const isSecure = scheme.length === 5;
  const tidy = tidyHost(name);
  const ascii = /^[ -~]*$/.test(name) ? place : place.replace(name, tidy);
  return {
    isSecure,
    host: address === undefined ? tidy : zone === undefined ? address : `${address}%${zone}`,
    port: digits ? Number(digits) : isSecure ? 443 : 80,
    authority: ascii.replace(/%25.*\]/, "]").replace(/:$/, ""),
    path: (ESCAPED_PATH.test(path) ? path || "/" : escaped(unescaped(path))) + query,
    authorization: basicAuthorization(login),
  };
}

/** Reads a URL as `URL` does. Null if that refuses it. @throws Error if the scheme is not HTTP's. */
export function tidiedTarget(url: string): RequestTarget | null {
  if (!URL.canParse(url)) return null;
  const { protocol, hostname, port, host, pathname, search, username, password } = new URL(url);
  const isSecure = protocol === "https:";
  if (!isSecure && protocol !== "http:") throw new Error(`unsupported protocol scheme "${protocol.slice(0, -1)}"`);
  return {
    isSecure,
    host: hostname.replace(/^\[(.*)\]$/, "$1"),
    port: Number(port || (isSecure ? 443 : 80)),
    authority: host,
    path: pathname + search,
    authorization: username + password === "" ? "" : basicAuthorization(`${username}:${password}`),
  };
}

/** The target that a check tries first, and whether `URL` spells it differently. */
interface Spellings {
  readonly first: RequestTarget | null;
  readonly hasOther: boolean;
}

/** Longer URLs are not cached, because a server can redirect to a URL of any length. */
const KEPT_URL_LENGTH_MAX = 512;
const spellings = new TwoGenerationCache<string, Spellings>(1024);

/** Reads the URL of a check, once for all its runs. @throws as `tidiedTarget` */
export function spellingsOf(url: string): Spellings {
  let known = spellings.get(url);
  if (known !== undefined) return known;
  const written = writtenTarget(url);
  const tidied = tidiedTarget(url);
  const hasOther = written !== null && tidied !== null && JSON.stringify(written) !== JSON.stringify(tidied);
  known = { first: written ?? tidied, hasOther };
  if (url.length <= KEPT_URL_LENGTH_MAX) spellings.set(url, known);
  return known;
}

/** The scheme, host and port of a target. A host that no URL can hold becomes localhost. */
export function originOf({ isSecure, host, port }: Pick<RequestTarget, "isSecure" | "host" | "port">): URL {
  const of = (name: string): string => `${isSecure ? "https" : "http"}://${name}:${port}`;
  const origin = of(host.includes(":") ? `[${host}]` : host);
  return new URL(URL.canParse(origin) ? origin : of("localhost"));
}

/** Go dials the local host when none is given. */
function tidyHost(name: string): string {
  if (name === "") return "localhost";
  return !name.includes(":") && URL.canParse(`http://${name}`) ? new URL(`http://${name}`).hostname : name;
}

/** Percent-encodes a text that has one character for each byte. By default it is a path. */
export const escaped = (bytes: string, unsafe: RegExp = /[^\w.~$&+,/:;=@-]/g): string =>
  bytes.replaceAll(unsafe, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
