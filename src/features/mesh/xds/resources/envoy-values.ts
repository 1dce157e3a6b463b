// Durations, header names and regular expressions in the forms that Envoy and gRPC accept. Config entries may hold
// other forms, and one such value would make a client reject the whole resource.
import { checkPatterns } from "../../../../filter/regex.ts";
import { RE2JS } from "../../../../filter/re2.ts";
import { nsPerMs, parseDuration } from "../../../../util/duration.ts";
import type { EnvoyJson } from "./source.ts";

/** Who reads a resource. gRPC obeys only a part of Envoy's configuration. */
export type Flavour = "envoy" | "grpc";

/** Reports that a field is not obeyed as written, and what happens instead. */
export type Warn = (field: string, what: string) => void;

/** Where a client gets a resource that another one names: from the same stream. */
export const SAME_STREAM: EnvoyJson = { ads: {}, resource_api_version: "V3" };

/** Ten years. */
const DURATION_MS_MAX = 315_360_000_000;

/** Takes text or nanoseconds. Rounds up to milliseconds, because Envoy would read less as 0. Negative gives "0s". */
export function envoyDuration(duration: string | number): string {
  const ns = typeof duration === "string" ? parseDuration(duration) : Number(duration);
  return `${Math.min(Math.max(Math.ceil(ns / nsPerMs), 0), DURATION_MS_MAX) / 1000}s`;
}

/** True for a name that HTTP allows for a header. A pseudo-header such as `:path` is none. */
export const isHeaderName = (name: string): boolean => /^[\w!#$%&'*+.^`|~-]{1,16384}$/.test(name);

/** A test of whole texts, or null if the pattern is not valid RE2 or is too large. */
export function wholeMatcher(pattern: string): ((text: string) => boolean) | null {
  try {
    checkPatterns([pattern]);
    RE2JS.compile(pattern);
    const whole = RE2JS.compile(`^${grouped(pattern)}$`);
    return (text) => whole.test(text);
  } catch {
    return null;
  }
}

/** Quoted text, the start of a named group, an escape or a class. */
const TOKEN = /\\Q([^]*?)(?:\\E|$)|(\(\?P?<\w+>)|\\[^]|\[\^?\]?(?:\\[^]|\[:\^?\w+:\]|[^\]\\])*\]/g;

/**
 * The same pattern, safe to put between `^` and `$`. Quoted text is spelled out, since it may have no end. Groups lose
 * their names, because older versions of RE2 reject `(?<name>`.
 */
export const grouped = (pattern: string): string =>
  `(?:${pattern.replace(TOKEN, (all, text?: string, named?: string) => (named ? "(?:" : text === undefined ? all : literal(text)))})`;

/** A pattern that matches exactly this text. */
export const literal = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
