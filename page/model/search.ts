// Filters lists, and ranks the results of Find.
import type { NodeWithInstances, CatalogGroup, InstanceOnNode, Meta, Status } from "../../src/causes/catalog.ts";

interface Subject {
  readonly text: string;
  readonly status: Status;
  readonly node: string;
  readonly tags: readonly string[];
  readonly meta: Meta;
}
type Test = (subject: Subject) => boolean;

export const termsOf = (query: string): string[] => query.split(/\s+/).filter(Boolean);

/** Whether a text contains every word of the query. */
export function textFilter(query: string): (text: string) => boolean {
  const terms = termsOf(query.toLowerCase());
  return (text) => terms.every((term) => text.toLowerCase().includes(term));
}

function testOf(term: string): Test {
  const [, field, given = term] = /^(status|tag|node|meta\.[^:]+):(.*)$/.exec(term) ?? [];
  const value = given.toLowerCase();
  if (value === "") return () => true;
  if (field === undefined) return ({ text }) => text.includes(value);
  if (field === "tag") return ({ tags }) => tags.some((tag) => tag.toLowerCase() === value);
  if (field === "node") return ({ node }) => node.toLowerCase() === value;
  if (field !== "status") return ({ meta }) => String(meta?.[field.slice(5)] ?? "").toLowerCase() === value;
  if (value === "not-passing") return ({ status }) => status !== "passing";
  return ({ status }) => (status === "hit" ? "critical" : status).startsWith(value);
}

function filterOf(query: string): Test {
  const tests = termsOf(query).map(testOf);
  return tests.length === 1 ? tests[0]! : (subject) => tests.every((test) => test(subject));
}

/** Cached, because every keystroke tests every instance. */
const subjects = new WeakMap<InstanceOnNode, Subject>();
function subjectOf(instance: InstanceOnNode): Subject {
  let subject = subjects.get(instance);
  if (subject === undefined) {
    const { service, id, node, address, tags, meta, status } = instance;
    const text = `${service} ${id} ${node} ${address} ${tags.join(" ")} ${meta?.version ?? ""}`.toLowerCase();
    subjects.set(instance, (subject = { text, status, node, tags, meta }));
  }
  return subject;
}

export function instanceFilter(query: string): (instance: InstanceOnNode) => boolean {
  const test = filterOf(query);
  return (instance) => test(subjectOf(instance));
}

/** A service matches if one of its instances matches all terms. Trouble with its routes counts for each of them. */
export function serviceFilter(query: string): (service: CatalogGroup) => boolean {
  const test = instanceFilter(query);
  return ({ instances, routeNote, status }) =>
    instances.some((instance) => test(instance) || (routeNote !== undefined && test({ ...instance, status })));
}

export function nodeFilter(query: string): (node: NodeWithInstances) => boolean {
  const test = filterOf(query);
  const needsTags = query.includes("tag:");
  return ({ name, address, status, meta, instances }) =>
    test({
      text: `${name} ${address}`.toLowerCase(),
      node: name,
      status,
      meta,
      tags: needsTags ? instances.flatMap(({ tags }) => tags) : [],
    });
}

/** The best matches: whole names first, then prefixes, then starts of words. Each `text` must be in lower case. */
export function bestMatches<T extends { readonly text: string }>(
  items: readonly T[],
  query: string,
  most: number,
): T[] {
  const terms = termsOf(query.toLowerCase());
  const best: { item: T; cost: number }[] = [];
  for (const item of items) {
    let cost = item.text.length;
    for (const term of terms) {
      const at = item.text.indexOf(term);
      cost += at < 0 ? Infinity : at === 0 ? 0 : "/-_. ".includes(item.text[at - 1]!) ? 1000 : 2000;
    }
    if (cost >= (best[most - 1]?.cost ?? Infinity)) continue;
    best.splice(best.findLastIndex((other) => other.cost <= cost) + 1, 0, { item, cost });
    if (best.length > most) best.pop();
  }
  return best.map(({ item }) => item);
}
