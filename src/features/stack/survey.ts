// Reads all that a plan needs, and makes sure that none of it is hidden.
import { toRead } from "../../acl/rights.ts";
import { CliError } from "../../cli/cli-error.ts";
import type { Transport } from "../../client/transport.ts";
import { quote } from "../../util/quote.ts";
import { isReleasedBy } from "./folder/release.ts";
import { hidden } from "./kinds/kind.ts";
import { nodesOfUrls } from "./kinds/urls.ts";
import { type Entries, Ledger, namedBy, prefixOf } from "./ledger.ts";
import { alone, type SiblingDatacenters, federationOf, isGlobal, throughPrimary } from "./ownership/datacenters.ts";
import { type Recognition, recognize } from "./ownership/identity.ts";
import { ownShareOf } from "./ownership/node-parts.ts";
import { Owners } from "./ownership/owners.ts";
import { withAliases, withRenames } from "./ownership/renames.ts";
import { lackedRights, toReadAll } from "./rights.ts";
import { KIND_APIS, readState, type State, type Tick } from "./state.ts";
import { idOf, type Named, type Stack, type Waivers, type WantedRecord } from "./types.ts";

/** Which datacenter this is. Staging and production may have the same name, but not the same servers. */
export interface DatacenterIdentity {
  readonly datacenter: string;
  /** Their node IDs. Empty if the token may not see them. */
  readonly servers: readonly string[];
}

/** A datacenter, as far as it concerns one stack. */
export interface StackSurvey extends DatacenterIdentity {
  /** It reaches global records in the primary datacenter. */
  readonly api: Transport;
  readonly federation: SiblingDatacenters;
  readonly ledger: Ledger;
  readonly owners: Owners;
  readonly recognition: Recognition;
  readonly owned: Entries;
  /** The secret records that the stack has let go, and that nobody has adopted yet. */
  readonly released: Entries;
  /** The owned records that are no longer wanted, and must not be deleted. */
  readonly leaving: ReadonlySet<string>;
  /** The records that the stack wants or owns. */
  readonly named: readonly Named[];
  /** Those that cannot be compared, because the plan is made without secrets. Such keys are not read. */
  readonly unknown: ReadonlySet<string>;
  readonly live: State;
}

/** Asks the agent which datacenter it reaches. */
export async function identifyDatacenter(api: Transport): Promise<DatacenterIdentity> {
  const servers = (await api.read<{ ID: string; Datacenter: string }[] | null>("catalog/service/consul")).value ?? [];
  const datacenter =
    api.identity({}).datacenter ||
    servers[0]?.Datacenter ||
    (await api.read<string[]>("catalog/datacenters")).value[0]!;
  return { datacenter, servers: servers.map(({ ID }) => ID).filter((id) => id !== "") };
}

/** @throws CliError that names the right, if the token cannot see something. */
export async function surveyOf(local: Transport, stack: Stack, waivers: Waivers, tick: Tick): Promise<StackSurvey> {
  const { datacenter, servers } = await identifyDatacenter(local);
  const ledger = await Ledger.read(local);
  const entries = ledger.entriesOf(stack.name);
  const isShared = stack.records.some(isGlobal) || entries.some(([id]) => isGlobal(namedBy(id)));
  const federation = isShared ? await federationOf(local, datacenter) : alone(datacenter);
  const api = throughPrimary(local, datacenter, federation);
  const me = { stack: stack.name, datacenter };
  let owners = new Owners(me, ledger, federation);
  const listed = new Map(entries.filter(([, { Released }]) => !Released));
  const released = new Map(entries.filter(([id, { Released }]) => Released && !owners.rivalFor(namedBy(id))));
  const { ID, Location } = ledger.headingOf(stack.name) ?? {};
  const recognition = recognize(stack, { ...(ID && { ID }), ...(Location && { Location }) }, listed, waivers);

  const wanted = new Map(stack.records.map((record) => [idOf(record), record]));
  const droppedFrom = (all: Entries): Named[] => [...all.keys()].filter((id) => !wanted.has(id)).map(namedBy);
  const dropped = droppedFrom(listed);
  const isLeaving = (each: Named): boolean =>
    owners.rivalFor(each) !== undefined || Boolean(stack.releases?.some((line) => isReleasedBy(line, each)));
  const leaving = new Set(dropped.filter(isLeaving).map(idOf));
  const hasSecret = (each: Named): boolean =>
    Boolean(wanted.get(idOf(each))?.secrets ?? (each.kind === "key" && listed.get(idOf(each))?.Secrets));
  const unknown = new Set(stack.isWithoutSecrets ? [...stack.records, ...dropped].filter(hasSecret).map(idOf) : []);
  const read = [...stack.records, ...dropped].filter((each) => each.kind !== "key" || !unknown.has(idOf(each)));
  const found = new Map(await readState(api, read, tick));
  await requireVisible(local, stack.name, read, wanted, found);
  await requireUrlsHere(api, listed, found);
  // A key without an owner may be the copy of a secret in another datacenter.
  if (
    !isShared &&
    stack.records.some((each) => each.kind === "key" && found.has(idOf(each)) && !listed.has(idOf(each)))
  )
    owners = new Owners(me, ledger, await federationOf(local, datacenter));

  for (const [id, each] of found)
    if (each.kind === "node") found.set(id, ownShareOf(each, wanted.get(id)?.body, listed.get(id)));
  const gone = dropped.flatMap((each) => (leaving.has(idOf(each)) ? [] : (found.get(idOf(each)) ?? [])));
  const isFree = (each: Named): boolean => !listed.has(idOf(each)) && owners.rivalFor(each) === undefined;
  const fresh = stack.records.filter((each) => isFree(each) && !found.has(idOf(each)));
  const owned = withRenames(listed, gone, fresh);
  const named = [...stack.records, ...droppedFrom(owned)];
  const isUnclaimed = (each: Named): boolean =>
    !wanted.has(idOf(each)) && !owned.has(idOf(each)) && !owners.rivalFor(each);
  const live = withAliases(found, owned, isUnclaimed);
  const ownership = { federation, ledger, owners, recognition, owned, released, leaving };
  return { datacenter, servers, api, ...ownership, named, unknown, live };
}

/** A record that was not found may exist, hidden by ACLs. So this throws unless the token could have seen it. */
async function requireVisible(
  api: Transport,
  stack: string,
  named: readonly Named[],
  wanted: ReadonlyMap<string, WantedRecord>,
  live: State,
): Promise<void> {
  const needs = named.flatMap((each) => {
    if (live.has(idOf(each))) return [];
    const body = wanted.get(idOf(each))?.body ?? null;
    // Its service is not known, so only the right to see all shows that it is gone.
    const isNameless = body === null && (each.kind === "service" || each.kind === "url");
    return isNameless ? [toReadAll("service")] : KIND_APIS[each.kind].needs(each.name, body, "read");
  });
  if (named.some(({ kind }) => kind === "config")) needs.push(toReadAll("service"), toReadAll("intention"));
  const lacked = await lackedRights(api, [toRead("key", `${prefixOf(stack)}0`), ...needs]);
  if (lacked !== "") throw hidden(lacked);
}

/** Throws if another agent checks one of the stack's URLs itself. Through this agent, that URL would look deleted. */
async function requireUrlsHere(api: Transport, owned: Entries, live: State): Promise<void> {
  const missing = [...owned].filter(([id, { Service }]) => Service !== undefined && !live.has(id));
  const nodes = await nodesOfUrls(
    api,
    missing.map(([, { Service }]) => Service!),
  );
  const name = missing.map(([id]) => namedBy(id).name).find((each) => nodes.has(each));
  if (name === undefined) return;
  throw new CliError(
    `Nothing was done, because the agent on ${quote(nodes.get(name)!)} checks the stack's URL ${quote(name)}. Use that ` +
      'agent\'s address. If it is gone for good, remove it with "proconsul force-leave -prune".',
  );
}
