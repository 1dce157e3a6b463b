// Maps a request's path to a path below a service's base URL, and the service's redirects back.

/** A request's path, split at the end of the proxy's prefix. */
export interface SplitPath {
  /** The prefix as the request spelled it, or "". */
  readonly prefix: string;
  /** The rest, still encoded. It starts with a slash. */
  readonly rest: string;
}

/** A `..` segment, also where a server cuts a segment short at a parameter, a NUL or white space. */
// oxlint-disable-next-line no-control-regex -- some servers end a path at a control character
const CLIMBS = /[/\\]\.\.(?:$|[/\\;?#\u0000- ])/;
/** Each server behind the proxy may decode the path once more. */
const DECODINGS_MAX = 4;

const decodeAscii = (text: string): string =>
  text.replaceAll(/%([0-7][\da-f])/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

/**
 * Whether the URL's path could lead out of a base path. It reads the URL as the host gave it: some hosts route on a
 * path whose dots they have not resolved.
 */
export function mayClimb(url: string): boolean {
  let path = url.split("?", 1)[0] as string;
  for (let round = 0; round <= DECODINGS_MAX; round += 1) {
    if (CLIMBS.test(path)) return true;
    const decoded = decodeAscii(path);
    if (decoded === path) return false;
    path = decoded;
  }
  return true;
}

/** Returns null unless the path starts with the whole segments of `prefix`, in which `:name` matches any segment. */
export function splitPath(path: string, prefix: string): SplitPath | null {
  const wanted = prefix.split("/").filter((segment) => segment !== "");
  const segments = path.split("/").slice(1);
  const matches = (want: string, at: number): boolean => {
    const segment = segments[at];
    return segment !== undefined && (want.startsWith(":") || want === segment || want === decodeSegment(segment));
  };
  if (!wanted.every(matches)) return null;
  return {
    prefix: ["", ...segments.slice(0, wanted.length)].join("/"),
    rest: `/${segments.slice(wanted.length).join("/")}`,
  };
}

function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/**
 * Rewrites a location below the instance's base URL to the path that leads there through the proxy. Returns any other
 * location unchanged.
 * @param asked the URL that the instance was asked for
 */
export function publicLocation(location: string, asked: string, { prefix, rest }: SplitPath): string {
  let from: URL;
  let to: URL;
  try {
    from = new URL(asked);
    to = new URL(location, from);
  } catch {
    return location;
  }
  // A route may have rewritten the path.
  const base = from.pathname.endsWith(rest) ? from.pathname.slice(0, -rest.length) : "";
  if (to.origin !== from.origin || !`${to.pathname}/`.startsWith(`${base}/`)) return location;
  const path = prefix + to.pathname.slice(base.length) || "/";
  // A browser would take what follows two slashes for a host.
  return `${path.startsWith("//") ? "/." : ""}${path}${to.search}${to.hash}`;
}
