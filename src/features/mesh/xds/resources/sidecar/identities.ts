// The SPIFFE IDs that a handshake accepts, as matchers of a certificate's URI.
// https://github.com/spiffe/spiffe/blob/main/standards/SPIFFE-ID.md
import type { Work } from "../../../../../util/interruptible-work.ts";
import { literal } from "../envoy-values.ts";
import type { EnvoyJson } from "../source.ts";
import { mapped } from "../steps.ts";

/** No certificate has a longer name. */
const NAME_CHARS_MAX = 256;
const NAMES_PER_PATTERN = 100;
/** Keeps the pattern of all other names within the size that RE2 compiles. */
const EXCLUDED_CHARS_MAX = 10_000;

/** A pattern for the name of any service. */
export const ANY_NAME = "[^/]+";

/** A service's name as its identity spells it. Only certificates from Consul have names that need escapes. */
export const nameInIdentity = (service: string): string =>
  encodeURIComponent(service.replace(/\p{Cs}/gu, "\uFFFD"))
    .replace(/%(?:2[46BC]|3[ABD]|40)/g, decodeURIComponent)
    .replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);

/** The identity of one service in one datacenter. */
export const exactIdentity = (trustDomain: string, datacenter: string, service: string): EnvoyJson => ({
  exact: `spiffe://${trustDomain}/ns/default/dc/${datacenter}/svc/${nameInIdentity(service)}`,
});

/** The identities in any datacenter of these trust domains whose name matches a pattern. Agents have other paths. */
export const identitiesLike = (trustDomains: readonly string[], names: string): EnvoyJson => ({
  safe_regex: { regex: `^spiffe://(?:${trustDomains.map(literal).join("|")})/ns/default/dc/[^/]+/svc/(?:${names})$` },
});

const spelled = (services: readonly string[], spell: (name: string) => string): Work<string[]> =>
  mapped(
    services.filter(({ length }) => length <= NAME_CHARS_MAX),
    spell,
  );

/** Patterns that together match exactly these names. */
export function* onlyNames(services: readonly string[]): Work<string[]> {
  const names = yield* spelled(services, (name) => literal(nameInIdentity(name)));
  return Array.from({ length: Math.ceil(names.length / NAMES_PER_PATTERN) }, (_, at) =>
    names.slice(at * NAMES_PER_PATTERN, (at + 1) * NAMES_PER_PATTERN).join("|"),
  );
}

/** A pattern that matches all names but these, or null if it would be too large. RE2 has no negation. */
export function* allNamesBut(services: readonly string[]): Work<string | null> {
  const names = (yield* spelled(services, nameInIdentity)).filter(({ length }) => length <= NAME_CHARS_MAX);
  return names.join("").length > EXCLUDED_CHARS_MAX ? null : allBut(["", ...names]);
}

/**
 * A pattern for any name but these. Such a name stops short of the excluded ones, or has a character that none of them
 * has in that position.
 */
function allBut(names: readonly string[]): string {
  const byFirst = new Map<string, string[]>();
  for (const name of names.filter(Boolean)) {
    const first = name[0] === "-" ? "\\-" : literal(name[0]!);
    byFirst.getOrInsert(first, []).push(name.slice(1));
  }
  const choices = [...byFirst].map(([first, rests]) => first + allBut(rests));
  choices.push(`[^/${[...byFirst.keys()].join("")}][^/]*`);
  return `(?:${choices.join("|")})${names.includes("") ? "" : "?"}`;
}
