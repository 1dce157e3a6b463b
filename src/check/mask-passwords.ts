// Masks passwords in a check's output, which everyone who may read the service can see.
import type { CheckSpec } from "./spec.ts";

/** A user without a password is usually a token. */
const masked = (login: string): string => `${/^[^:]*:(?=.)/s.exec(login)?.[0] ?? ""}***`;

/** What stands before the host of a URL or an address. */
function loginOf(target: string): string | undefined {
  const rest = target.replace(/^[a-z][a-z\d+.-]*:\/\//i, "");
  // A password with an unescaped slash makes the URL invalid, and the error then quotes it.
  return (/^([^/?#]+)@/.exec(rest) ?? /^([^/?#:[]*:(?!\d*(?:[/?#]|$)).*)@/s.exec(rest))?.[1];
}

/** Masks the login of the check's own target, and the password of any URL. */
export function withoutPasswords(output: string, spec: CheckSpec): string {
  const login = loginOf("url" in spec ? spec.url : "address" in spec ? spec.address : "");
  let shown = output;
  if (login !== undefined)
    for (const form of [login, JSON.stringify(login).slice(1, -1)])
      shown = shown.replaceAll(`${form}@`, () => `${masked(form)}@`);
  // A runtime may quote the URL with other escapes, and a script may print its own.
  return shown.replaceAll(/(:\/\/[^\s/?#":@]*:)[^\s/?#"]+@/g, "$1***@");
}
