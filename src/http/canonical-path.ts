// Canonicalises request paths. Node delivers the target as sent, while other runtimes rewrite it with the web's URL
// parser (https://url.spec.whatwg.org/#path-state). This file applies the same rewrite, so routing, permissions and
// keys see the same path on every runtime. Redirects and refusals match Go's mux.
import { OperationalError } from "../types/error.ts";
import { firstUnprintable } from "../util/unprintable.ts";
import { QueryString } from "./query-string.ts";
import type { HttpRequest } from "./request.ts";

/** Targets that are already canonical: no segment starts with a dot, and no character is encoded or special. */
const PLAIN = /^(?=\/)(?:\/[A-Za-z0-9_~!$&'()*+,;=:@-][A-Za-z0-9._~!$&'()*+,;=:@-]*)*\/?(?:\?|$)/;
const DOTS = /^(?:\.|%2e)$/i;
const DOUBLE_DOTS = /^(?:\.|%2e){2}$/i;
// oxlint-disable-next-line no-control-regex -- matching control characters is the purpose
const CONTROL = /[\u0000-\u001f\u007f]/;

/**
 * Returns the target with a canonical path. The query is unchanged.
 * @param anyCharacter allows unprintable characters, except control characters.
 * @throws OperationalError `invalid-request` if the target has no path or contains forbidden characters.
 */
export function canonicalTarget(target: string, anyCharacter: boolean): string {
  if (PLAIN.test(target)) return target;
  const origin = originForm(target);
  const question = origin.indexOf("?");
  const path = question < 0 ? origin : origin.slice(0, question);
  if (CONTROL.test(path) || path.includes(" ") || path.includes("#"))
    throw invalid("it has a character that must be percent-encoded");
  const resolved = resolveDots(encodeHigh(path.replaceAll("\\", "/")));
  checkCharacters(resolved, anyCharacter);
  return question < 0 ? resolved : resolved + origin.slice(question);
}

const invalid = (why: string): OperationalError => new OperationalError("invalid-request", `Invalid URL path: ${why}`);

/** Proxies send `http://host/path`. */
function originForm(target: string): string {
  if (target.startsWith("/") || target.startsWith("\\")) return target;
  const absolute = /^https?:\/\/[^/\\?#]*(.*)$/is.exec(target);
  if (absolute === null) throw invalid("it does not begin with a slash");
  const rest = absolute[1] as string;
  return rest.startsWith("/") || rest.startsWith("\\") ? rest : `/${rest}`;
}

/** Percent-encodes non-ASCII characters, which Deno leaves as they were sent. */
const encodeHigh = (path: string): string =>
  // oxlint-disable-next-line no-control-regex -- matches non-ASCII characters
  path.replace(/[^\u0000-\u007f]/gu, (char) => encodeURIComponent(/[\ud800-\udfff]/u.test(char) ? "\ufffd" : char));

function resolveDots(path: string): string {
  const segments = path.split("/");
  const kept: string[] = [];
  const last = segments.length - 1;
  for (let at = 1; at <= last; at++) {
    const segment = segments[at] as string;
    if (DOUBLE_DOTS.test(segment)) kept.pop();
    if (!DOTS.test(segment) && !DOUBLE_DOTS.test(segment)) kept.push(segment);
    else if (at === last) kept.push("");
  }
  return `/${kept.join("/")}`;
}

function checkCharacters(path: string, anyCharacter: boolean): void {
  if (!path.includes("%")) return;
  let decoded: string;
  try {
    decoded = decodeURIComponent(path);
  } catch {
    throw invalid(`it has a percent-encoding that is not UTF-8: ${path}`);
  }
  if (CONTROL.test(decoded) || (!anyCharacter && firstUnprintable(decoded) >= 0))
    throw invalid("it has a character that cannot be printed");
}

/** The redirect target for a path that contains `//`, or null for any other path. */
export function collapsedTarget(target: string): string | null {
  const question = target.indexOf("?");
  const path = question < 0 ? target : target.slice(0, question);
  if (!path.includes("//")) return null;
  return path.replace(/\/{2,}/g, "/") + (question < 0 ? "" : target.slice(question));
}

/** Hides secrets in the query string, so that the target can be logged. */
export const redacted = (target: string): string =>
  target.replace(/([?&])([^?&=]*)=[^&]*/g, (pair, before: string, name: string) =>
    // The name may be percent-encoded.
    /token|secret/i.test(new QueryString(name).pairs[0]?.[0] ?? "") ? `${before}${name}=<hidden>` : pair,
  );

/** A request with its target replaced by the canonical one. */
export class Retargeted implements HttpRequest {
  readonly method: string;
  readonly target: string;
  readonly #request: HttpRequest;

  constructor(request: HttpRequest, target: string) {
    this.#request = request;
    this.method = request.method;
    this.target = target;
  }

  get remoteAddress(): string {
    return this.#request.remoteAddress;
  }

  get bufferedBytes(): number | undefined {
    return this.#request.bufferedBytes;
  }

  get isOutOfOrder(): boolean | undefined {
    return this.#request.isOutOfOrder;
  }

  header(name: string): string | null {
    return this.#request.header(name);
  }

  body(limitBytes: number): Promise<Uint8Array> {
    return this.#request.body(limitBytes);
  }

  chunks(limitBytes: number): AsyncIterator<Uint8Array> | undefined {
    return this.#request.chunks?.(limitBytes);
  }

  onGone(gone: () => void, isHint?: boolean): () => void {
    return this.#request.onGone(gone, isHint);
  }

  onHangUp(listener: () => void): (() => void) | undefined {
    return this.#request.onHangUp?.(listener);
  }
}

/** Percent-decodes a part of a path. @throws OperationalError */
export function decodeTail(raw: string): string {
  if (!raw.includes("%")) return raw;
  try {
    return decodeURIComponent(raw);
  } catch {
    throw new OperationalError("invalid-request", `The path has a percent-encoding that is not UTF-8: ${raw}`);
  }
}

/** A target without its query. */
export const pathOf = (target: string): string => {
  const question = target.indexOf("?");
  return question < 0 ? target : target.slice(0, question);
};
