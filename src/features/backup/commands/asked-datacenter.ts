// `-datacenter` names the archive to read. It also chooses the servers to ask, but only if the agent knows that name.
import type { Invocation } from "../../../cli/command.ts";
import type { CommandClient } from "../../../client/command-client.ts";
import { ClientError, type RequestOptions } from "../../../client/transport.ts";

/** The datacenter that a command talks to. */
export interface AskedDatacenter {
  readonly name: string;
  readonly client: CommandClient;
  /** The agent's datacenter. */
  readonly own: string;
}

/**
 * Chooses the named datacenter if the agent knows it, and otherwise the agent's own. A known one is chosen even while
 * it is down, or its outage would send a restore to the agent's own datacenter.
 * @throws ClientError
 */
export async function askedDatacenter(call: Invocation, options: RequestOptions = {}): Promise<AskedDatacenter> {
  const named = call.flags.string("datacenter").toLowerCase();
  const local = await call.clientIn("");
  const [own = "", ...others] = (await local.catalog.datacenters(options)).value;
  const isLinked =
    named !== "" && named !== own && (others.includes(named) || (await copiesFrom(local, named, options)));
  return { name: isLinked ? named : own, own, client: isLinked ? await call.clientIn(named) : local };
}

/**
 * True if the agent's datacenter replicates from the named one. A server that has just started may not list its
 * primary, or the source of its keys, among the known datacenters yet.
 */
async function copiesFrom({ operator }: CommandClient, name: string, options: RequestOptions): Promise<boolean> {
  try {
    const { PrimaryDatacenter, Links } = await operator.replication(options);
    return PrimaryDatacenter === name || Links.some(({ SourceDatacenter }) => SourceDatacenter === name);
  } catch (error) {
    // A restore needs no right to read this.
    if (error instanceof ClientError && error.status === 403) return false;
    throw error;
  }
}
