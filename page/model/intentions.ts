// Which intentions apply to a service, what they say in words, and how one of them changes its entry.
import type { RouteMatch } from "../../src/types/discovery-chain.ts";
import type { Intention } from "../../src/types/intention.ts";
import { isSameEntry } from "./config.ts";
import { conditionsOf, requestsText } from "./requests.ts";
import { byName } from "./words.ts";

/** The name that stands for every service. */
export const ANY = "*";

export type IntentionRule = Pick<
  Intention,
  "SourceName" | "SourcePeer" | "DestinationName" | "Action" | "Permissions"
> &
  Partial<Pick<Intention, "Description">>;

/** The store ignores the case of a destination, but not that of a source. */
const isSame = (a: string, b: string): boolean => fold(a) === fold(b);
const fold = (name: string): string => name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

/** The most specific intention for a connection. An exact destination counts for more than an exact source. */
export function deciding(
  rules: readonly IntentionRule[],
  source: string,
  destination: string,
  peer?: string,
): IntentionRule | undefined {
  for (const to of [destination, ANY])
    for (const from of [source, ANY]) {
      const found = rules.find(
        (rule) => rule.SourceName === from && rule.SourcePeer === peer && isSame(rule.DestinationName, to),
      );
      if (found) return found;
    }
  return undefined;
}

/** A connection, with the intention that decides it. Without one, the default policy does. */
export interface ServiceConnection {
  readonly source: string;
  readonly peer?: string;
  readonly destination: string;
  readonly rule: IntentionRule | undefined;
}

/** Whether the deciding intention names exactly this connection, and not a wildcard that covers it. */
export const isOwn = ({ source, destination, rule }: ServiceConnection): boolean =>
  rule?.SourceName === source && isSame(rule.DestinationName, destination);

export const connectionOf = (rule: IntentionRule): ServiceConnection => ({
  source: rule.SourceName,
  peer: rule.SourcePeer,
  destination: rule.DestinationName,
  rule,
});

/**
 * The connections to a service or from it that differ from the rest, by name. The last one stands for all others.
 * @param rules the service's matches on that side, wildcards included.
 */
export function connectionsOf(
  rules: readonly IntentionRule[],
  service: string,
  side: "source" | "destination",
): ServiceConnection[] {
  const isCallers = side === "destination";
  const otherOf = (rule: IntentionRule): string => (isCallers ? rule.SourceName : rule.DestinationName);
  const connect = (other: string, peer?: string): ServiceConnection => {
    const [source, destination] = isCallers ? [other, service] : [service, other];
    return { source, peer, destination, rule: deciding(rules, source, destination, peer) };
  };
  // A named intention is left out if a more specific one overrides it for this service.
  const named = rules
    .filter((rule) => otherOf(rule) !== ANY || rule.SourcePeer)
    .sort((a, b) => byName(otherOf(a), otherOf(b)))
    .map((rule) => ({ own: rule, connection: connect(otherOf(rule), rule.SourcePeer) }))
    .filter(({ own, connection }) => connection.rule === own);
  return [...named.map(({ connection }) => connection), connect(ANY)];
}

/** The connections whose outcome would change if `added` got an intention with this action. */
export const overriddenBy = (
  added: ServiceConnection,
  Action: string,
  others: readonly ServiceConnection[],
): ServiceConnection[] =>
  others.filter(({ source, destination, peer, rule }) => {
    const fresh = { SourceName: added.source, DestinationName: added.destination, Action };
    return rule && rule.Action !== Action && deciding([fresh, rule], source, destination, peer) === fresh;
  });

export const nameOf = (name: string, peer?: string): string =>
  (name === ANY ? "any service" : name) + (peer ? ` of the peer ${peer}` : "");

/** "from web to any service". */
export const pairText = ({ source, peer, destination }: Omit<ServiceConnection, "rule">): string =>
  `from ${nameOf(source, peer)} to ${nameOf(destination)}`;

interface Permission {
  Action: string;
  HTTP?: RouteMatch;
  JWT?: { Providers?: { Name: string; VerifyClaims?: unknown[] }[] };
}

/** One HTTP permission in words. */
export function permissionText(permission: unknown): string {
  const { Action, HTTP = {}, JWT } = permission as Permission;
  const providers = JWT?.Providers?.map(
    ({ Name, VerifyClaims }) => Name + (VerifyClaims ? " with certain claims" : ""),
  );
  return [
    `${Action === "allow" ? "Allow" : "Deny"} ${requestsText(HTTP)}.`,
    ...conditionsOf(HTTP),
    ...(providers ? [`They need a JWT from ${providers.join(" or ")}.`] : []),
  ].join(" ");
}

/** One source of an entry. Fields that the page does not know are kept. */
export interface IntentionSourceRow {
  Name: string;
  Peer?: string;
  Action?: string;
  Permissions?: unknown[];
}

/** A `service-intentions` entry. */
export interface IntentionsEntry {
  Kind: string;
  Name: string;
  Sources: IntentionSourceRow[];
  ModifyIndex?: number;
  Meta?: object;
  JWT?: Permission["JWT"];
}

export const sourceIn = (
  entry: IntentionsEntry | null,
  { source, peer }: ServiceConnection,
): IntentionSourceRow | undefined =>
  entry?.Sources.find(({ Name, Peer }) => Name === source && (Peer || undefined) === peer);

/** Whether two intentions, either of which may be missing, allow and deny the same. */
export const hasSameEffect = (
  a: Partial<IntentionSourceRow> | undefined,
  b: Partial<IntentionSourceRow> | undefined,
): boolean =>
  isSameEntry({ Action: a?.Action, Permissions: a?.Permissions }, { Action: b?.Action, Permissions: b?.Permissions });

/** The entry with one source replaced, added or removed. Null if none is left, because an entry needs one. */
export function withSource(
  entry: IntentionsEntry,
  old: IntentionSourceRow | undefined,
  next: IntentionSourceRow | undefined,
): IntentionsEntry | null {
  const sources = old ? entry.Sources.map((each) => (each === old ? next : each)) : [...entry.Sources, next];
  const Sources = sources.filter((each) => each !== undefined);
  return Sources.length === 0 ? null : { ...entry, Sources };
}
