// Access control. One secret grants full access, sent as `X-Consul-Token`, a bearer token or `?token=`. If no secret is
// set, all requests are refused, so a public control plane cannot be deployed by accident. `wrangler dev` is local and
// needs no secret, but it refuses cross-origin requests from pages in a local browser.
// With ACLs on, the agent decides API requests, and only calls between agents still need a secret.
import { codeHeader, type FullCode } from "../../../src/types/error.ts";
import { equal, utf8 } from "../../../src/util/bytes.ts";
import { invitedKey } from "../own-invitation.ts";
import type { Environment } from "../worker-variables.ts";
import { WITNESS_PREFIX } from "../../../src/config/witness-path.ts";
import { DNS_PATH, isCallPath, OBJECT_PREFIX } from "../object-protocol.ts";

/** A token must fit in a socket's attachment, as JSON. Cloudflare limits secrets to 5 KB. */
const TOKEN_CHARS_MAX = 6000;
const LOOPBACK = new Set(["localhost", "127.0.0.1", "[::1]"]);
const FOREIGN = "Cross-origin request refused: CORS_ORIGIN does not name the origin of this page\n";
/** The Worker's liveness check needs no secret. It calls no object, so it costs nothing and reveals nothing. */
export const LIVENESS_PATH = "/livez";
const TO_DO =
  "This datacenter is closed: no secret is set.\n" +
  "Set one with `npx wrangler secret put PROCONSUL_TOKEN`, and send it as X-Consul-Token (or CONSUL_HTTP_TOKEN for the CLI).\n" +
  "For an environment such as staging, add `--env <name>`, or you replace the secret of production.\n";
const EXPOSED =
  "The secret in this request has crossed the internet unencrypted. Replace it: " +
  "the Worker's own with `npx wrangler secret put PROCONSUL_TOKEN`, and an ACL token with a new one.\n";

/** Returns the response that refuses a request, or null if the request is allowed. */
export async function refusalOf(
  request: Request,
  url: URL,
  environment: Environment,
  hasAcls: boolean,
): Promise<Response | null> {
  const { PROCONSUL_TOKEN: secret, CORS_ORIGIN: welcome } = environment;
  if (secret === undefined || secret === "") {
    if (!isLocal(request)) return refused("permission-denied/secret-unset", TO_DO);
    return isForeignPage(request, welcome) ? refused("permission-denied", FOREIGN) : null;
  }
  const { pathname } = url;
  const secrets = [secret];
  if (isCallPath(pathname) && !pathname.startsWith(WITNESS_PREFIX)) secrets.push(invitedKey(environment, hasAcls, url));
  if (pathname.startsWith(WITNESS_PREFIX)) secrets.push(environment.PROCONSUL_WITNESS_TOKEN ?? "");
  else if (hasAcls && isCallPath(pathname)) secrets.push(environment.PROCONSUL_GATEWAY_TOKEN ?? "");
  else if (hasAcls && !pathname.startsWith(OBJECT_PREFIX)) return tokenRefusal(request, url);
  const given = tokenOf(request);
  if (given === null)
    return refused(
      "permission-denied/secret-wrong",
      "Permission denied: the secret of this datacenter is missing (X-Consul-Token)\n",
    );
  for (const one of secrets) if (one !== "" && (await isSame(given, one))) return null;
  return refused("permission-denied/secret-wrong", "Permission denied: this is not the secret of this datacenter\n");
}

/**
 * Refuses plain HTTP from the internet, which Cloudflare passes on like HTTPS. A redirect would hide the leak.
 * A binding or a tunnel may give a visitor's request an `http:` URL, but the edge's header has its true scheme.
 */
export function plainHttpRefusal(request: Request, url: URL): Response | null {
  const { headers } = request;
  if (url.protocol !== "http:" || !headers.has("cf-ray") || headers.get("x-forwarded-proto") === "https") return null;
  const hasSecret = tokenOf(request) || headers.has("authorization") || url.pathname === "/v1/acl/login";
  return refused(
    "permission-denied",
    `Plain HTTP is refused: use https://${url.hostname}\n${hasSecret ? EXPOSED : ""}`,
  );
}

/** Refuses an ACL token that is too long to pass on. */
export const tokenRefusal = (request: Request, url: URL): Response | null =>
  JSON.stringify(aclTokenOf(request, url)).length > TOKEN_CHARS_MAX
    ? refused("permission-denied/token-unknown", "ACL not found")
    : null;

/** A request's ACL token, or "". As in Consul, `?token=` comes first. */
export const aclTokenOf = (request: Request, url: URL): string =>
  url.searchParams.get("token") || tokenOf(request) || "";

/** Whether a request is local. Cloudflare's edge adds `cf-ray` to every request that passes through it. */
function isLocal(request: Request): boolean {
  return !request.headers.has("cf-ray") && LOOPBACK.has(new URL(request.url).hostname);
}

/** Browsers let any page send a POST that looks like an agent's call, or open and read a WebSocket. */
function isForeignPage(request: Request, welcome: string | undefined): boolean {
  const origin = request.headers.get("origin");
  return origin !== null && welcome !== "*" && origin !== welcome && origin !== new URL(request.url).origin;
}

function tokenOf(request: Request): string | null {
  const header = request.headers.get("x-consul-token");
  if (header !== null && header !== "") return header;
  const bearer = /^Bearer +(\S+)$/i.exec(request.headers.get("authorization") ?? "")?.[1];
  return bearer ?? new URL(request.url).searchParams.get("token");
}

/** Compares in a time that does not depend on how much of the secret matches. */
export async function isSame(given: string, secret: string): Promise<boolean> {
  const [a, b] = await Promise.all([given, secret].map((text) => crypto.subtle.digest("SHA-256", utf8(text))));
  return equal(new Uint8Array(a as ArrayBuffer), new Uint8Array(b as ArrayBuffer));
}

const refused = (code: FullCode, why: string): Response =>
  new Response(why, { status: 403, headers: { "Content-Type": "text/plain; charset=utf-8", ...codeHeader(code) } });

/**
 * Whether a path belongs to the web UI at `root`, or leads there. The UI never hides the API. It needs no secret:
 * it holds no data, and it is where the user enters the secret.
 */
export const isPagePath = (root: string, path: string): boolean =>
  path === "/" || (`${path}/`.startsWith(root) && !/^\/(?:v[13]|rpc)\//.test(path) && path !== DNS_PATH);

/** A CORS preflight needs no secret, because a browser sends none with it. */
export const isPreflight = ({ method, headers }: Request): boolean =>
  method === "OPTIONS" && headers.has("access-control-request-method");
