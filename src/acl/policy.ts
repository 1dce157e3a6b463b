// Parses and merges the rules of policies, in HCL or JSON. Rules are frozen, because many tokens share them.
// https://developer.hashicorp.com/consul/docs/reference/acl/rule
//
// Consul accepts a level in any letter case, but merges only those in lower case. Here a level with capitals grants
// neither more than it does in Consul, nor more than it says. So "Deny" always denies.
import { parseHcl } from "../config/syntax/hcl.ts";
import { ConfigSyntaxError, labelledBlocks, type RawObject, type RawValue } from "../config/syntax/raw-value.ts";
import { OperationalError } from "../types/error.ts";
import { quote } from "../util/quote.ts";
import type { Access, Resource } from "./rights.ts";

/** The access that a rule grants. `write` includes `list`, which includes `read`. */
export type Disposition = Access | "deny";

/** One rule. A `service` block produces two rules: one for the service and one for its intentions. */
export interface Rule {
  readonly resource: Resource;
  /** A rule without a name, such as `operator`, is stored as the empty prefix. */
  readonly name: string;
  readonly isPrefix: boolean;
  readonly disposition: Disposition;
  /** Among rules for the same target, the highest rank wins. */
  readonly rank: number;
  /** Set if the rule grants nothing, and only limits what would be allowed without it. */
  readonly onlyLimits?: true;
  /** The rule in HCL, for explanations. */
  readonly text: string;
}

/** The rules of one policy. */
export type ParsedPolicy = readonly Rule[];

const NAMED: readonly Resource[] = ["agent", "event", "key", "node", "query", "service", "session"];
const UNNAMED: readonly Resource[] = ["acl", "keyring", "mesh", "operator", "peering"];
const RANKS: Readonly<Record<Disposition, number>> = { read: 1, list: 2, write: 3, deny: 4 };
/** Among levels with capitals, Consul keeps the one that it meets first. That may be the weakest, so it wins here. */
const RANKS_WITH_CAPITALS: Readonly<Record<Disposition, number>> = { write: -6, list: -5, read: -4, deny: 4 };

/** Every resource that a need can name. */
export const RESOURCES: readonly Resource[] = [...NAMED, "intention", ...UNNAMED];

/** False for resources such as `operator`, which have a single rule. */
export const hasNames = (resource: Resource): boolean => !UNNAMED.includes(resource);

/** Parses a policy's `Rules`. Like Consul, it ignores unknown kinds of rules. @throws OperationalError `refused` */
export function parsePolicy(source: string): ParsedPolicy {
  const root = parseDocument(source);
  const rules: Rule[] = [];
  for (const resource of UNNAMED) {
    const written = argument(root, resource);
    if (written === "") continue;
    const disposition = dispositionOf(written, resource);
    if (disposition === null) throw new OperationalError("refused", `Invalid ${resource} policy: ${quote(written)}`);
    const text = `${resource} = ${quote(written)}`;
    const rule: Rule = { resource, name: "", isPrefix: true, ...ranked(disposition, written), text };
    // Consul drops these rules if their level has capitals.
    if (written === disposition || disposition === "deny") rules.push(rule);
    else if (disposition === "read") rules.push({ ...rule, onlyLimits: true });
  }
  for (const [key, value] of Object.entries(root)) {
    const kind = foldKey(key);
    const resource = NAMED.find((each) => kind === each || kind === `${each}_prefix`);
    if (resource === undefined) continue;
    const blocks = labelledBlocks(value);
    if (blocks === null) throw malformed(`write ${kind} rules as: ${kind} "name" { policy = "read" }`);
    for (const { label, body } of blocks) rules.push(...blockRules(resource, kind, label, body));
  }
  refuseAmbiguous(source, root, rules);
  return Object.freeze(rules.map((rule) => Object.freeze(rule)));
}

/** Identifies what a rule is about: its resource, its name, and whether that is a prefix. */
export const targetOf = (rule: Rule): string => `${rule.resource}${rule.isPrefix ? "*" : "="}${rule.name}`;

/** Keeps the winning rule for each target, sorted by target. The order of the policies affects no decision. */
export function mergePolicies(policies: readonly ParsedPolicy[]): ParsedPolicy {
  const winners = new Map<string, Rule>();
  for (const rule of policies.flat()) {
    const target = targetOf(rule);
    if (rule.rank > (winners.get(target)?.rank ?? -Infinity)) winners.set(target, rule);
  }
  return [...winners.keys()].sort().map((target) => winners.get(target)!);
}

type Ranked = Pick<Rule, "disposition" | "rank">;

const ranked = (disposition: Disposition, written: string): Ranked => ({
  disposition,
  rank: (written === disposition ? RANKS : RANKS_WITH_CAPITALS)[disposition],
});

/** Consul compares keys by Unicode's case folding, in which the long s is an s. */
const foldKey = (key: string): string => key.toLowerCase().replaceAll("\u017f", "s");

const isJson = (source: string): boolean => /^\s*\{/.test(source);

function blockRules(resource: Resource, kind: string, name: string, body: RawObject): Rule[] {
  const policy = argument(body, "policy");
  const intentions = resource === "service" ? argument(body, "intentions") : "";
  const text = `${kind} ${quote(name)} { policy = ${quote(policy)}${intentions && ` intentions = ${quote(intentions)}`} }`;
  const check = (field: string, written: string): Ranked => {
    const disposition = dispositionOf(written, resource);
    if (disposition !== null) return ranked(disposition, written);
    // For key rules, the error text matches Consul's recorded reply.
    const detail =
      resource === "key"
        ? `&acl.KeyRule{Prefix:${quote(name)}, Policy:${quote(policy)}, EnterpriseRule:acl.EnterpriseRule{}}`
        : `${text}: set ${field} to "read", "write" or "deny"`;
    throw new OperationalError("refused", `Invalid ${kind} policy: ${detail}`);
  };
  const rule: Rule = { resource, name, isPrefix: kind !== resource, ...check("policy", policy), text };
  if (resource !== "service") return [rule];
  const given = intentions === "" ? null : check("intentions", intentions);
  // Consul may drop a level with capitals when it merges. What a denied service implies then applies.
  const forIntentions = given === null || (given.rank < 0 && policy === "deny") ? impliedIntentions(policy) : given;
  return [rule, { ...rule, resource: "intention", ...forIntentions }];
}

/**
 * The access to intentions that a service rule implies if it has no `intentions` field. The ranks are negative, so any
 * explicit `intentions` in lower case wins.
 */
function impliedIntentions(policy: string): Ranked {
  if (policy.toLowerCase() === "deny") return { disposition: "deny", rank: -1 };
  if (policy === "read" || policy === "write") return { disposition: "read", rank: -2 };
  // Consul accepts "WRITE" for the service, but derives access to intentions only from lower case.
  return { disposition: "deny", rank: -3 };
}

function dispositionOf(written: string, resource: Resource): Disposition | null {
  const word = written.toLowerCase();
  if (word === "list") return resource === "key" ? word : null;
  return word === "read" || word === "write" || word === "deny" ? word : null;
}

/** Reads a string argument, whatever the case of its key. Returns "" if it is missing. */
function argument(object: RawObject, name: string): string {
  const [key, second] = Object.keys(object).filter((each) => foldKey(each) === name);
  if (second !== undefined) throw malformed(`the argument ${quote(name)} can only be set once`);
  const value: RawValue = key === undefined ? "" : (object[key] ?? "");
  if (typeof value !== "string") throw malformed(`${name} must be a string, as in: ${name} = "read"`);
  return value;
}

/** Refuses texts that Consul reads differently from their plain meaning, because that could drop a restriction. */
function refuseAmbiguous(source: string, root: RawObject, rules: readonly Rule[]): void {
  if (isJson(source)) {
    // Consul stops reading at the end of the inner list.
    if (hasListInList(root)) throw malformed("remove the list that is inside another list");
    return;
  }
  // Consul compares names as bytes, so an escape can stand for a part of a character there.
  const odd = [
    /\\(?:u|U0000)d[89a-f]/i.test(source) && /[\p{Cs}\u{10000}-\u{10ffff}]/u,
    /\\(?:x[89a-f]|[23][0-7]{2})/i.test(source) && /\ufffd/,
  ];
  const broken = rules.find(({ name }) => odd.some((pattern) => pattern && pattern.test(name)));
  if (broken !== undefined) throw malformed(`write whole characters, not parts of them, in ${broken.text}`);
}

function hasListInList(value: RawValue): boolean {
  if (typeof value !== "object" || value === null) return false;
  return (Array.isArray(value) && value.some(Array.isArray)) || Object.values(value).some(hasListInList);
}

function parseDocument(source: string): RawObject {
  try {
    return parseHcl(source, { refuseDuplicates: true }).root;
  } catch (error) {
    if (!(error instanceof ConfigSyntaxError)) throw error;
    const isUnfinishedJson = isJson(source) && error.message.endsWith("got the end of the text");
    if (isUnfinishedJson) return parseHcl(finishJson(source)).root;
    throw malformed(error.message);
  }
}

/**
 * Repairs truncated JSON, because Consul accepts it. Cuts the text after its last complete value and closes any open
 * brackets.
 */
function finishJson(source: string): string {
  let finished = { length: 0, closers: "{}" };
  let closers = "";
  let previous = "";
  for (const { 0: token, index } of source.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+|\S/g)) {
    if (token === "{" || token === "[") {
      closers = (token === "{" ? "}" : "]") + closers;
    } else {
      const isCloser = token === "}" || token === "]";
      if (isCloser) closers = closers.slice(1);
      if (isCloser || previous === ":") finished = { length: index + token.length, closers };
    }
    previous = token;
  }
  return source.slice(0, finished.length) + finished.closers;
}

function malformed(reason: string): OperationalError {
  return new OperationalError("refused", `Failed to parse ACL rules: ${reason}`);
}
