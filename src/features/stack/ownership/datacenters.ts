// Policies, roles and config entries are global: they live in the primary datacenter, and the others have copies. Their
// owner may be a stack of any of these datacenters.
import { CliError } from "../../../cli/cli-error.ts";
import { errorText } from "../../../cli/error-text.ts";
import { ClientError, type ClientRequest, type Reply, Transport } from "../../../client/transport.ts";
import { nullIfFailed } from "../impact/requests.ts";
import { Hidden, mapReads } from "../kinds/kind.ts";
import { Ledger } from "../ledger.ts";
import { type Named, RESERVED_PREFIX } from "../types.ts";

const GLOBAL_ROUTES = /^(?:config|acl\/(?:policy|policies|roles?))(?:\/|$)/;

/** True for a record that all datacenters of one primary share. */
export const isGlobal = ({ kind }: Named): boolean => kind === "policy" || kind === "role" || kind === "config";

/** The other datacenters that have the same primary. */
export interface SiblingDatacenters {
  readonly primary: string;
  readonly ledgers: ReadonlyMap<string, Ledger>;
  /** Those whose ledgers could not be read, with the reasons. */
  readonly unasked: ReadonlyMap<string, string>;
}

/** The same agent and token, with some requests sent on to another datacenter. */
class Forwarding extends Transport {
  readonly #api: Transport;
  readonly #datacenter: string;
  readonly #routes: RegExp;

  constructor(api: Transport, datacenter: string, routes: RegExp = /^/) {
    super();
    this.#api = api;
    this.#datacenter = datacenter;
    this.#routes = routes;
  }

  override ask(request: ClientRequest): Promise<Reply> {
    return this.#api.ask(this.#addressed(request));
  }

  override send(request: ClientRequest): Promise<Response> {
    return this.#api.send(this.#addressed(request));
  }

  #addressed(request: ClientRequest): ClientRequest {
    const options = { ...request.options, datacenter: this.#datacenter };
    return this.#routes.test(request.path) ? { ...request, options } : request;
  }
}

/** Reads and writes global records in the primary. A copy may lag, and has other indexes, so `cas` would fail. */
export const throughPrimary = (
  api: Transport,
  datacenter: string,
  { primary, ledgers }: SiblingDatacenters,
): Transport => (primary !== datacenter && ledgers.has(primary) ? new Forwarding(api, primary, GLOBAL_ROUTES) : api);

/**
 * Finds the primary of `datacenter`. It tries three routes, because no single one tells it with and without ACLs, in
 * Consul and in Proconsul. Undefined if none does.
 */
async function primaryOf(api: Transport, datacenter: string): Promise<string | undefined> {
  const read = async <T>(path: string): Promise<T | undefined> =>
    (await api.read<T>(path, { datacenter }).catch(nullIfFailed))?.value;
  const acl = await read<{ SourceDatacenter: string }>("acl/replication");
  if (acl) return acl.SourceDatacenter || datacenter;
  const replication = await read<{ PrimaryDatacenter: string }>("operator/replication");
  if (replication?.PrimaryDatacenter) return replication.PrimaryDatacenter;
  const self = (await read<{ Config?: { Datacenter: string; PrimaryDatacenter?: string } }>("agent/self"))?.Config;
  return self?.Datacenter === datacenter ? self.PrimaryDatacenter : undefined;
}

/** A datacenter that shares nothing. */
export const alone = (datacenter: string): SiblingDatacenters => ({
  primary: datacenter,
  ledgers: new Map(),
  unasked: new Map(),
});

/** Asks every other datacenter. */
export async function federationOf(api: Transport, datacenter: string): Promise<SiblingDatacenters> {
  const known = (await api.read<string[]>("catalog/datacenters")).value.filter((each) => each !== datacenter);
  const primary = (await primaryOf(api, datacenter)) || datacenter;
  const ledgers = new Map<string, Ledger>();
  const unasked = new Map<string, string>();
  await mapReads([...new Set([primary, ...known])], async (other) => {
    if (other === datacenter) return;
    const ledger = await Ledger.read(new Forwarding(api, other)).catch((error: unknown) => {
      if (error instanceof Hidden) return `The token may not read ${RESERVED_PREFIX} there.`;
      if (error instanceof ClientError || error instanceof CliError) return errorText(error);
      throw error;
    });
    const theirs = other === primary ? primary : await primaryOf(api, other);
    if (typeof ledger === "string") {
      if ((theirs ?? primary) === primary) unasked.set(other, ledger);
      // Where nothing says otherwise, a datacenter is its own primary, unless this one shows that they have one.
    } else if ((theirs ?? ledger.primary ?? (primary === datacenter ? other : primary)) === primary)
      ledgers.set(other, ledger);
  });
  return { primary, ledgers, unasked };
}
