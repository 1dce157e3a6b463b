// Requests to cloud APIs: errors without secrets, pagination and OAuth token requests.
import { OperationalError } from "../../src/types/error.ts";
import { reasonOf } from "../../src/util/error-reason.ts";
import { type CloudHost, type CloudRequest, fail, parseJson } from "./cloud-host.ts";

/** The content type of a form body. */
export const FORM = "application/x-www-form-urlencoded";

/** Matches the names of headers and form fields that carry credentials. */
const CREDENTIAL = /(?:authorization|token|secret|assertion|identity-header)$/i;
const REASON_LENGTH_MAX = 300;
const PAGES_MAX = 1000;

/** A request that failed. */
class CloudRequestError extends OperationalError {
  /** 0 without a reply. */
  readonly replyStatus: number;
  constructor(message: string, replyStatus: number) {
    super("unreachable", message);
    this.replyStatus = replyStatus;
  }
}

/** True if `fetchText` failed because the reply had this status. */
export const hasStatus = (error: unknown, status: number): boolean =>
  error instanceof CloudRequestError && error.replyStatus === status;

/** Returns the body of a successful reply. @throws OperationalError with the cloud's reason. */
export async function fetchText(host: CloudHost, request: CloudRequest): Promise<string> {
  const place = placeOf(request);
  let reason: string;
  let replyStatus = 0;
  try {
    const { status, body } = await host.fetch(request);
    if (status >= 200 && status < 300) return body;
    replyStatus = status;
    reason = [`status ${status}`, ...reasonsIn(body)].join(": ");
  } catch (error) {
    reason = reasonOf(error);
  }
  // Some errors quote the request. AWS does so for a wrong signature.
  for (const secret of secretsIn(request))
    reason = reason.replaceAll(secret, "hidden").replaceAll(encodeURIComponent(secret), "hidden");
  throw new CloudRequestError(`${place}: ${reason.replace(/[\r\n].*/s, "").slice(0, REASON_LENGTH_MAX)}`, replyStatus);
}

/** Like `fetchText`, for a JSON reply. */
export async function fetchJson<T>(host: CloudHost, request: CloudRequest): Promise<T> {
  return parseJson(await fetchText(host, request), `the reply from ${placeOf(request)}`);
}

/** Encodes a query or a form, leaving out empty fields. */
export function encodeFields(fields: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(fields)
    .flatMap(([name, value]) => (value ? [`${name}=${encodeURIComponent(value)}`] : []))
    .join("&");
}

/** Builds the POST of a form. */
export function formRequest(url: string, fields: Readonly<Record<string, string | undefined>>): CloudRequest {
  return { url, headers: { "content-type": FORM }, body: encodeFields(fields) };
}

/** Sends an OAuth 2 token request (RFC 6749, section 5.1), and returns the access token. */
export async function fetchAccessToken(host: CloudHost, request: CloudRequest): Promise<string> {
  const reply = await fetchJson<{ access_token?: string }>(host, request);
  return reply.access_token || fail(`the reply from ${placeOf(request)} has no access token`);
}

/** Collects a paginated list. @param page gets the previous page's `next`, or undefined for the first page. */
export async function allPages<T>(
  page: (cursor: string | undefined) => Promise<{ items: readonly T[]; next: string | null | undefined }>,
): Promise<T[]> {
  const all: T[] = [];
  let cursor: string | undefined;
  for (let count = 0; count < PAGES_MAX; count++) {
    const { items, next } = await page(cursor);
    all.push(...items);
    if (!next) return all;
    if (next === cursor) break;
    cursor = next;
  }
  return fail("the API returns pages without end");
}

/** The part of a request's URL that an error message may show. */
function placeOf({ url }: CloudRequest): string {
  if (!/^https?:\/\//i.test(url) || !URL.canParse(url)) fail("an endpoint is not an http:// or https:// URL");
  const { origin, pathname } = new URL(url);
  // On ECS, knowing this path is enough to get the task's credentials.
  return pathname.includes("/credentials/") ? origin : origin + pathname;
}

/** Finds the error code and message in any provider's XML or JSON. */
function reasonsIn(body: string): string[] {
  try {
    const outer = JSON.parse(body) as Record<string, unknown>;
    const fields: Record<string, unknown> = typeof outer["error"] === "object" ? { ...outer["error"] } : outer;
    return ["__type", "code", "error", "message", "Message", "error_description"]
      .map((name) => fields[name])
      .filter((value) => typeof value === "string");
  } catch {
    return body.match(/(?<=<(?:Code|Message)>)[^<]+/g) ?? [];
  }
}

function secretsIn({ headers = {}, body }: CloudRequest): string[] {
  return [...Object.entries(headers), ...new URLSearchParams(headers["content-type"] === FORM ? body : "")]
    .filter(([name]) => CREDENTIAL.test(name))
    .map(([, value]) => value.replace(/^(?:Bearer|Basic) /, "").trim())
    .filter((value) => value !== "");
}
