// Masks passwords and query values in a check's output, which everyone who may read the service can see.
import { text } from "../util/bytes.ts";
import { hideQueries } from "../util/hide-queries.ts";
import type { CheckSpec } from "./spec.ts";

/** Turns "user:password" into "user:***". A user without a password is usually a token, so all of it is masked. */
const masked = (login: string): string => `${/^[^:]*:(?=.)/s.exec(login)?.[0] ?? ""}***`;

/** What stands before the host of a URL or an address. */
function loginOf(target: string): string | undefined {
  const rest = target.replace(/^[a-z][a-z\d+.-]*:\/\//i, "");
  // A password with an unescaped slash makes the URL invalid, and the error then quotes it.
  return (/^([^/?#]+)@/.exec(rest) ?? /^([^/?#:[]*:(?!\d*(?:[/?#]|$)).*)@/s.exec(rest))?.[1];
}

/**
 * The shortest value that is masked wherever it appears, even without its name. A shorter one, such as "1", would match
 * other text.
 */
const ALONE_CHARS_MIN = 8;
/**
 * A query parameter without a value is taken for a switch, such as `?full`. From this length on, it may be a secret
 * key, and is masked.
 */
const BARE_CHARS_MIN = 16;

/** The ways in which a reply or an error may quote a part of a URL. */
function spellingsOf(part: string): string[] {
  const decoded = part.replace(/(?:%[\da-f]{2})+/gi, (bytes) => text(Uint8Array.fromHex(bytes.replaceAll("%", ""))));
  const sent = part
    .toWellFormed()
    .replace(/[^!#-&(-;=?-~]+|'/g, (run) => encodeURIComponent(run).replaceAll("'", "%27"));
  const forms = [part, decoded, sent].flatMap((each) => [each, JSON.stringify(each).slice(1, -1)]);
  return [...forms, ...[part, sent].map((each) => encodeURIComponent(each.toWellFormed()))];
}

/** Masks the values of the URL's own query, which may have spaces and quotes, and may be echoed without the URL. */
function withoutOwnQuery(output: string, url: string): string {
  const masks = new Map<string, string>();
  for (const pair of /\?([^#]*)/.exec(url)?.[1]!.split("&") ?? []) {
    const name = pair.slice(0, pair.indexOf("=") + 1);
    const value = pair.slice(name.length);
    if (value.length >= (name === "" ? BARE_CHARS_MIN : ALONE_CHARS_MIN))
      for (const form of spellingsOf(value)) masks.set(form, "***");
    if (name === "" || value === "") continue;
    for (const start of [`?${name}`, `&${name}`])
      for (const form of spellingsOf(start + value)) masks.set(form, `${start}***`);
  }
  const longestFirst = [...masks].sort(([a], [b]) => b.length - a.length);
  return longestFirst.reduce((shown, [form, mask]) => shown.replaceAll(form, () => mask), output);
}

/** Masks the login of the check's own target, and the password and the query values of any URL. */
export function withoutPasswords(output: string, spec: CheckSpec): string {
  const login = loginOf("url" in spec ? spec.url : "address" in spec ? spec.address : "");
  let shown = output;
  if (login !== undefined)
    for (const form of [login, JSON.stringify(login).slice(1, -1)])
      shown = shown.replaceAll(`${form}@`, () => `${masked(form)}@`);
  if ("url" in spec) shown = withoutOwnQuery(shown, spec.url);
  // A runtime may quote the URL with other escapes, and a script may print its own.
  return hideQueries(shown).replaceAll(/(:\/\/[^\s/?#":@]*:)[^\s/?#"]+@/g, "$1***@");
}

/** Masks the values of a check's headers, which a reply or an error may echo. Each word of one counts too. */
export function withoutHeaders(output: string, headers: Readonly<Record<string, readonly string[]>>): string {
  const values = Object.entries(headers).flatMap(([name, all]) =>
    /^(host|accept|content-type)$/i.test(name) ? [] : all,
  );
  const parts = values.flatMap((value) => [value, ...value.split(/[\s;,=]+/)]);
  const forms = parts.filter((part) => part.length >= ALONE_CHARS_MIN).flatMap(spellingsOf);
  return forms.sort((a, b) => b.length - a.length).reduce((shown, form) => shown.replaceAll(form, "***"), output);
}
