// Follows a record whose name has changed, by hand or in the folder. Tokens hold policies and roles by ID, so deleting
// one and adding it again would take it from them for good.
import { hashOf, listIn, pruned, without } from "../bodies.ts";
import { hasId, type Present } from "../kinds/kind.ts";
import { type Entries, namedBy } from "../ledger.ts";
import type { State } from "../state.ts";
import { type RecordBody, idOf, type Named, type StackRecord } from "../types.ts";

const aliasOf = (found: Present, name: string): Present => ({
  ...found,
  name,
  body: found.kind === "binding-rule" ? found.body : { ...found.body, Name: found.name },
  aliasOf: found.name,
});

/** Is the same for two policies or roles that grant the same. @param policies the new names of renamed policies */
function grantsOf({ kind, body }: StackRecord, policies: ReadonlyMap<string, string>): string {
  const names = listIn(body, "Policies").map(({ Name }) => policies.get(String(Name)) ?? String(Name));
  const rest = Object.entries(pruned(without(body, "Description", "Policies"))).map(([field, value]) => [
    field,
    Array.isArray(value) ? value.map((each) => hashOf({ kind, name: "" }, each as RecordBody)).sort() : value,
  ]);
  return hashOf({ kind, name: "" }, { ...Object.fromEntries(rest), names: names.sort() });
}

/**
 * Moves the entry of a policy or role to its new name, if exactly one that leaves and one that comes grant the same.
 * @param gone the owned records that would be deleted, and `fresh` those that would be added.
 */
export function withRenames(owned: Entries, gone: readonly Present[], fresh: readonly StackRecord[]): Entries {
  const entries = new Map(owned);
  const policies = new Map<string, string>();
  for (const kind of ["policy", "role"]) {
    const olds = new Map<string, Present[]>();
    const news = new Map<string, StackRecord[]>();
    for (const each of gone) if (each.kind === kind) olds.getOrInsert(grantsOf(each, policies), []).push(each);
    for (const each of fresh) if (each.kind === kind) news.getOrInsert(grantsOf(each, new Map()), []).push(each);
    for (const [grants, [old, ...more]] of olds) {
      const [next, ...others] = news.get(grants) ?? [];
      if (old === undefined || next === undefined || more.length + others.length > 0) continue;
      const entry = owned.get(idOf(old))!;
      const isUntouched = entry.Hashes.includes(hashOf(old, old.body));
      const Hashes = isUntouched ? [hashOf(next, aliasOf(old, next.name).body)] : entry.Hashes;
      entries.delete(idOf(old));
      entries.set(idOf(next), { ...entry, Hashes, ID: String(old.stored["ID"]) });
      if (kind === "policy") policies.set(old.name, next.name);
    }
  }
  return entries;
}

/**
 * Adds each owned record that has another name now under the name of its entry, so that a write renames it.
 * @param isUnclaimed false for a record that is known by its present name, to this stack or to another.
 */
export function withAliases(live: State, owned: Entries, isUnclaimed: (named: Named) => boolean): State {
  const unclaimed = [...live.values()].filter((each) => hasId(each) && isUnclaimed(each));
  const byId = new Map(unclaimed.map((each) => [`${each.kind} ${each.stored["ID"]}`, each]));
  const all = new Map(live);
  for (const [id, { ID }] of owned) {
    const { kind, name } = namedBy(id);
    const found = live.has(id) ? undefined : byId.get(`${kind} ${ID}`);
    if (found !== undefined) all.set(id, aliasOf(found, name));
  }
  return all;
}

/** A role reads differently after each step that renames one of its policies. These are its bodies on that way. */
export function asPoliciesAreRenamed(role: RecordBody, steps: readonly Named[], live: State): RecordBody[] {
  const names = new Set(listIn(role, "Policies").map(({ Name }) => String(Name)));
  return steps.flatMap((step) => {
    const old = step.kind === "policy" ? live.get(idOf(step))?.aliasOf : undefined;
    if (old === undefined || !names.delete(old)) return [];
    return { ...role, Policies: [...names.add(step.name)].sort().map((Name) => ({ Name })) };
  });
}
