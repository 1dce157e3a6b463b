// The only ways in which a record may change between a write and a read.
import { isDeepStrictEqual } from "node:util";
import { parseDuration } from "../../../../src/util/duration.ts";
import { type Change, isEmpty } from "./changes.ts";
import type { Fields } from "./random-records.ts";

type Rule = [place: RegExp, isAllowed: (from: unknown, to: unknown) => boolean];

const always = (): boolean => true;
const filledIn = (value: unknown) => (from: unknown, to: unknown) => isEmpty(from) && to === value;
const nanoseconds = (value: unknown): unknown => (typeof value === "string" ? parseDuration(value) : value);

/** Fewer items, but each name is still there. */
function isMerged(from: unknown, to: unknown): boolean {
  const name = (item: Fields): string =>
    JSON.stringify([item["ServiceName"], item["NodeName"], item["TemplateName"], item["TemplateVariables"]]);
  const names = (items: unknown): Set<string> => new Set((items as Fields[]).map(name));
  return (to as Fields[]).length < (from as Fields[]).length && isDeepStrictEqual(names(from), names(to));
}

/** Consul makes these changes too. Each pattern is for "kind: place". */
const AS_IN_CONSUL: Rule[] = [
  [
    /(?:Timeout|Interval|Time|TTL|Duration|Threshold)$/,
    (from, to) => !String(from ?? to).endsWith("Z") && nanoseconds(from) === nanoseconds(to ?? 0),
  ],
  [/(?<!Paths\.\[\]\.)Protocol$/, (from, to) => to === String(from).toLowerCase()],
  [/^service-router: .*Methods\.\[\]$/, (from, to) => to === String(from).toUpperCase()],
  [/^service-splitter: .*Weight$/, (from, to) => to === Math.round(Number(from) * 100) / 100],
  [/^http-route: .*Weight$/, (from, to) => Number(from) < 0 && to === 1],
  [/^ingress-gateway: .*Protocol$/, filledIn("tcp")],
  [/^proxy-defaults: Name$/, filledIn("global")],
  [/Certificates\.\[\]\.Kind$/, filledIn("inline-certificate")],
  [/Parents\.\[\]\.Kind$/, filledIn("api-gateway")],
  [/Path\.Match$/, filledIn("prefix")],
  [/Path\.Value$/, filledIn("/")],
  [/: ClockSkewSeconds$/, filledIn(30)],
  [/: (?:SourceType|Sources\.\[\]\.Type)$/, filledIn("consul")],
  [/: (?:Source|Destination)NS$/, filledIn("default")],
  [/intention.*Precedence$/, always],
  [/^(?:policy|role|token|binding-rule|prepared query|intention by ID): .*ID$/, isEmpty],
  [/^intention by name: ID$/, (_, to) => to === undefined],
  // A link is read with the name of the record that it leads to.
  [/: (?:Policies|Roles)\.\[\]\.Name$/, (from, to) => to === "global-management" || to === String(from).toLowerCase()],
  [/: (?:Policies|Roles|\w+Identities|TemplatedPolicies)$/, isMerged],
  [/^token: Expiration(?:TTL|Time)$/, (from, to) => from === undefined || to === undefined],
  [/: State$/, (from, to) => isEmpty(from) && to === null],
  [/: Status\.Conditions$/, (_, to) => to === null],
];

/** docs/differences.md lists these. */
const OUR_OWN: Rule[] = [
  [/^mesh: Name$/, filledIn("mesh")],
  [/^CA configuration: ForceWithoutCrossSigning$/, (_, to) => to === false],
];

/** True for a change that is meant. */
export const isNormalised = (kind: string, { place, from, to }: Change): boolean =>
  [...AS_IN_CONSUL, ...OUR_OWN].some(
    ([pattern, isAllowed]) => pattern.test(`${kind}: ${place}`) && isAllowed(from, to),
  );

/** Puts a written record's lists in the order in which Consul stores them. */
export function inStoredOrder(written: Fields): Fields {
  const record = structuredClone(written);
  for (const identity of (record["ServiceIdentities"] ?? []) as { Datacenters?: string[] }[])
    identity.Datacenters &&= [...new Set(identity.Datacenters)].sort();
  (record["Sources"] as Fields[] | undefined)?.sort((a, b) => Number(a["Name"] === "*") - Number(b["Name"] === "*"));
  return record;
}
