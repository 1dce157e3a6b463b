// Stops a plan, or adds a note to it, if it would affect records that belong to another stack or to no stack.
import { sameData } from "../../../state/deep-equal.ts";
import { quote } from "../../../util/quote.ts";
import { isZero, listIn } from "../bodies.ts";
import type { Compared } from "../changes.ts";
import { shownPlace } from "../folder/problems.ts";
import { isReleasedBy } from "../folder/release.ts";
import { linksOf, some } from "../guards.ts";
import type { Present } from "../kinds/kind.ts";
import { namedBy } from "../ledger.ts";
import { KIND_APIS } from "../state.ts";
import type { StackSurvey } from "../survey.ts";
import { idOf, type Named, type Stack, type Waivers } from "../types.ts";
import { isGlobal } from "./datacenters.ts";
import { valuesIn } from "./node-parts.ts";
import type { OwningStack } from "./owners.ts";

const LISTED_MAX = 5;

/** Adds stops and notes to the plan. */
export async function addOwnership(
  stack: Stack,
  survey: StackSurvey,
  compared: Compared,
  waivers: Waivers,
): Promise<void> {
  const { plan } = compared;
  addOwners(stack, survey, compared);
  addUnasked(survey, compared);
  addIdleReleases(stack, survey, compared);
  addMovedServices(survey, compared);
  if (!waivers.overwrite) plan.stops.push(...contradictedNodes(survey, compared).slice(0, LISTED_MAX));
  plan.stops.push(...takenChecks(stack, survey).slice(0, LISTED_MAX));
  plan.stops.push(...(await brokenDependents(survey, compared, waivers)).slice(0, LISTED_MAX));
}

const wordsFor = ({ stack, datacenter }: OwningStack, here: string): string =>
  `stack ${quote(stack)}${datacenter === here ? "" : ` in the datacenter ${quote(datacenter)}`}`;

function addOwners(stack: Stack, { datacenter, owners }: StackSurvey, { plan, borrowed }: Compared): void {
  const used = new Map<string, Named[]>();
  const disputed = new Map<string, Named[]>();
  for (const { record, isSame } of borrowed) {
    const owner = owners.ownerOf(record);
    if (owner === undefined) continue;
    // One folder may serve several datacenters, and a service's file must name its node.
    const mayUse = isSame && (owner.datacenter !== datacenter || record.kind === "node");
    (mayUse ? used : disputed).getOrInsert(wordsFor(owner, datacenter), []).push(record);
  }
  for (const [owner, records] of used) plan.notes.push(`Left to the ${owner}, which has the same: ${some(records)}.`);
  for (const [owner, records] of disputed) {
    const { stack: name, datacenter: place } = owners.ownerOf(records[0]!)!;
    const advice =
      place === datacenter
        ? "Keep each record in one folder. If this folder is that stack, add -stack with that name."
        : `A global record has one owner, so ${name === stack.name ? "apply this change there first" : "change it there"}.`;
    plan.stops.push(
      `The ${owner} owns ${some(records)}. ${advice} To move a record, list it in the owner's release.txt.`,
    );
  }
}

function addUnasked({ federation: { primary, unasked }, owners }: StackSurvey, { plan, borrowed }: Compared): void {
  const unsure = borrowed.filter(({ record }) => owners.ownerOf(record) === undefined);
  const written = plan.changes.filter((change) => isGlobal(change) && change.action !== "keep");
  if (unasked.size === 0 || unsure.length + written.length === 0) return;
  for (const [name, why] of [...unasked].slice(0, LISTED_MAX))
    plan.notes.push(`Not checked: what the stacks in the datacenter ${quote(name)} own. ${why}`);
  const differing = unsure.filter(({ isSame }) => !isSame).map(({ record }) => record);
  if (unasked.has(primary) && written.length + differing.length > 0)
    plan.stops.push(
      `Only the primary datacenter ${quote(primary)} can say who owns ${some([...written, ...differing])}. It must answer, and the token must read proconsul/stacks/ there.`,
    );
  else if (differing.length > 0)
    plan.stops.push(
      `A stack in a datacenter that was not checked may own ${some(differing)}. Try again when it answers. If none does, add -take-over.`,
    );
}

/** A typo in release.txt must not delete the record that it was meant to keep. */
function addIdleReleases({ releases = [] }: Stack, { ledger, owners }: StackSurvey, { plan }: Compared): void {
  const listed = releases.length === 0 ? [] : ledger.all.map(({ id }) => namedBy(id));
  const idle = releases.filter((line) => !owners.rivalFor(line) && !listed.some((each) => isReleasedBy(line, each)));
  const deleted = new Set(plan.changes.filter(({ action }) => action === "delete").map(({ kind }) => kind));
  const words = (line: (typeof idle)[number]): string => `${shownPlace(line.place)}: no stack owns ${some([line])}`;
  for (const line of idle.filter(({ kind }) => deleted.has(kind)).slice(0, LISTED_MAX))
    plan.stops.push(
      `${words(line)}, and the plan deletes another record of that kind. Correct the line, or remove it.`,
    );
  for (const line of idle.filter(({ kind }) => !deleted.has(kind)).slice(0, LISTED_MAX))
    plan.notes.push(`${words(line)} here, so the line has no effect.`);
}

/** A service without an address of its own has its node's. */
function addMovedServices({ live, owned }: StackSurvey, { plan }: Compared): void {
  const guests = new Map<unknown, Named[]>();
  for (const each of live.values())
    if (each.kind === "service" && !owned.has(idOf(each))) guests.getOrInsert(each.body["Node"], []).push(each);
  for (const { kind, name, before, after, notes } of plan.changes)
    if (kind === "node" && guests.has(name) && before && after && before["Address"] !== after["Address"])
      notes.push(`the new address also applies to what others have on it: ${some(guests.get(name)!)}`);
}

/**
 * The stops for nodes that exist already, and that the folder describes differently. A service's file must name its
 * node, which does not mean that its author wants to change the node.
 */
function contradictedNodes({ live, owned }: StackSurvey, { plan }: Compared): string[] {
  const inUse = new Set([...live.values()].flatMap((each) => (owned.has(idOf(each)) ? [] : [each.body["Node"]])));
  return plan.changes.flatMap((change) => {
    const { kind, name, isAdopted, before, after } = change;
    if (kind !== "node" || !isAdopted || before === null || after === null) return [];
    const next = valuesIn(after);
    const parts = [...valuesIn(before)]
      .filter(([part, value]) => !sameData(next.get(part), value))
      .map(([part]) => part);
    const isShared = inUse.has(name) || !isZero(live.get(idOf(change))?.others);
    if (isShared && before["Address"] !== after["Address"]) parts.unshift("Address");
    if (parts.length === 0) return [];
    return `${some([change])} exists with another ${parts.slice(0, LISTED_MAX).join(", ")}, which others may rely on. Make the folder agree, or add -overwrite.`;
  });
}

/** A check's ID is unique on its node, so writing it would take the check from its present holder. */
function takenChecks({ records }: Stack, { live, named, leaving }: StackSurvey): string[] {
  const own = new Set(named.map(idOf).filter((id) => !leaving.has(id)));
  const keysOf = ({ kind, name, body }: Named & Pick<Present, "body">, checks = listIn(body, "Checks")): string[] =>
    checks.map(({ CheckID }) => JSON.stringify([kind === "node" ? name : body["Node"], CheckID]).toLowerCase());
  const holders = new Map<string, Present>();
  for (const each of live.values()) {
    if (each.kind === "node") for (const key of keysOf(each, listIn(each.others, "Checks"))) holders.set(key, each);
    if (each.kind === "service" && !own.has(idOf(each))) for (const key of keysOf(each)) holders.set(key, each);
  }
  return records.flatMap((record) => {
    const keys = record.kind === "node" || record.kind === "service" ? keysOf(record) : [];
    const holder = keys.map((key) => holders.get(key)).find(Boolean);
    return holder === undefined
      ? []
      : `${shownPlace(record.place)}: ${some([holder])} already has a check with that ID. Give yours another CheckID.`;
  });
}

/** The roles and binding rules of others that name a record which the plan deletes or renames. */
async function brokenDependents(survey: StackSurvey, { plan }: Compared, { overwrite }: Waivers): Promise<string[]> {
  const { api, live, named, leaving, owners, datacenter } = survey;
  const lost = new Map<string, "deletes" | "renames">();
  for (const { kind, name, action } of plan.changes) {
    if (kind !== "policy" && kind !== "role" && kind !== "auth-method") continue;
    const now = live.get(idOf({ kind, name }))?.aliasOf ?? name;
    if (action === "delete" || (action === "change" && now !== name))
      lost.set(idOf({ kind, name: now }), action === "delete" ? "deletes" : "renames");
  }
  if (lost.size === 0) return [];
  const own = named.filter((each) => !leaving.has(idOf(each)) && owners.ownerOf(each) === undefined);
  const ownIds = new Set(own.map((each) => `${each.kind} ${live.get(idOf(each))?.stored["ID"]}`));
  const roles = [...live.values()].filter(({ kind }) => kind === "role");
  const others = [...roles, ...(await KIND_APIS["binding-rule"].read(api, null))].filter(
    (each) => !ownIds.has(`${each.kind} ${each.stored["ID"]}`),
  );
  return others.flatMap((other) => {
    const link = linksOf(other).find((id) => lost.has(id));
    if (link === undefined) return [];
    const owner = owners.ownerOf(other);
    // A role holds its policies by ID, but another stack's folder names them.
    if (owner === undefined && (overwrite || (other.kind === "role" && lost.get(link) === "renames"))) return [];
    const [whose, advice] = owner
      ? [`of the ${wordsFor(owner, datacenter)}`, "Change that first, or list yours in release.txt."]
      : ["of no stack", "Change that first, or add -overwrite."];
    return `The plan ${lost.get(link)} ${some([namedBy(link)])}, but ${some([other])} ${whose} names it. ${advice}`;
  });
}
