// Reads all that a plan needs, and makes sure that none of it is hidden.
import { toRead } from "../../acl/rights.ts";
import { CliError } from "../../cli/cli-error.ts";
import type { Transport } from "../../client/transport.ts";
import { quote } from "../../util/quote.ts";
import { hasId, hidden } from "./kinds/kind.ts";
import { nodesOfUrls } from "./kinds/urls.ts";
import { type Entries, Ledger, namedBy, prefixOf } from "./ledger.ts";
import { lackedRights, toReadAll } from "./rights.ts";
import { KIND_APIS, readState, type State, type Tick } from "./state.ts";
import { idOf, type Named, type Stack } from "./types.ts";

/** Which datacenter this is. Staging and production may have the same name, but not the same servers. */
export interface Identity {
  readonly datacenter: string;
  /** Their node IDs. Empty if the token may not see them. */
  readonly servers: readonly string[];
}

/** A datacenter, as far as it concerns one stack. */
export interface Survey extends Identity {
  readonly ledger: Ledger;
  readonly owned: Entries;
  /** The records that the stack wants or owns. */
  readonly named: readonly Named[];
  readonly live: State;
}

async function identityOf(api: Transport): Promise<Identity> {
  const servers = (await api.read<{ ID: string; Datacenter: string }[] | null>("catalog/service/consul")).value ?? [];
  const datacenter =
    api.identity({}).datacenter ||
    servers[0]?.Datacenter ||
    (await api.read<string[]>("catalog/datacenters")).value[0]!;
  return { datacenter, servers: servers.map(({ ID }) => ID).filter((id) => id !== "") };
}

/** @throws CliError that names the right, if the token cannot see something. */
export async function surveyOf(api: Transport, stack: Stack, tick: Tick): Promise<Survey> {
  const identity = await identityOf(api);
  const ledger = await Ledger.read(api);
  const owned = ledger.entriesOf(stack.name);
  const wanted = new Map(stack.records.map((record) => [idOf(record), record]));
  const named = [...stack.records, ...[...owned.keys()].filter((id) => !wanted.has(id)).map(namedBy)];
  const live = withAliases(await readState(api, named, tick), owned, new Set(named.map(idOf)));
  const needs = named.flatMap((each) => {
    if (live.has(idOf(each))) return [];
    const body = wanted.get(idOf(each))?.body ?? null;
    // Its service is not known, so only the right to see all shows that it is gone.
    const isNameless = body === null && (each.kind === "service" || each.kind === "url");
    return isNameless ? [toReadAll("service")] : KIND_APIS[each.kind].needs(each.name, body, "read");
  });
  if (named.some(({ kind }) => kind === "config")) needs.push(toReadAll("service"), toReadAll("intention"));
  const lacked = await lackedRights(api, [toRead("key", `${prefixOf(stack.name)}0`), ...needs]);
  if (lacked !== "") throw hidden(lacked);
  await requireUrlsHere(api, owned, live);
  return { ...identity, ledger, owned, named, live };
}

/** A record that was renamed by hand is still the stack's. Otherwise `-overwrite` would add a second one beside it. */
function withAliases(live: State, owned: Entries, named: ReadonlySet<string>): State {
  const strays = [...live.values()].filter((each) => hasId(each) && !named.has(idOf(each)));
  const byId = new Map(strays.map((each) => [`${each.kind} ${each.stored["ID"]}`, each]));
  const all = new Map(live);
  for (const [id, { ID }] of owned) {
    const { kind, name } = namedBy(id);
    const found = live.has(id) ? undefined : byId.get(`${kind} ${ID}`);
    if (found === undefined) continue;
    const body = kind === "binding-rule" ? found.body : { ...found.body, Name: found.name };
    all.set(id, { ...found, name, body, isAlias: true });
  }
  return all;
}

/** A URL belongs to the agent that checks it. Through another agent, it would look deleted. */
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
