// Every name that an agent resolves goes through here, so that names without an answer hold up nothing else.
import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { OperationalError } from "../../../src/types/error.ts";
import { poolThreads } from "../host/thread-pool.ts";
import { forecast } from "./forecast.ts";
import { LookupQueue, type HostLookup } from "./lookup-queue.ts";

let queue: LookupQueue | undefined;

/** All addresses of a name. Rejects as `dns.lookup` does. */
export function lookUp(name: string, { family, hints = 0 }: LookupOptions = {}): Promise<LookupAddress[]> {
  if (isIP(name) !== 0) return Promise.resolve([{ address: name, family: isIP(name) }]);
  // Half of the pool is all that libuv allows. On Bun and Deno, the disk needs the other half.
  queue ??= new LookupQueue({ threads: Math.max(2, Math.floor(poolThreads() / 2)), system, forecast });
  return queue.lookUp({ name, family: family === 4 || family === 6 ? family : 0, hints });
}

/** `lookUp` as the `lookup` option of a socket or a request. */
export const lookup: LookupFunction = (name, options, done) => {
  lookUp(name, options).then(
    (all) => (options.all ? done(null, [...all]) : done(null, all[0]?.address ?? "", all[0]?.family)),
    (error: Error) => done(error, []),
  );
};

function system({ name, ...options }: HostLookup): Promise<LookupAddress[]> {
  return new Promise((resolve, reject) => {
    dns.lookup(name, { ...options, all: true }, (error, all) => (error ? reject(error) : resolve(all)));
  });
}

/** Implements `Platform.resolve`. */
export async function addressesOf(name: string): Promise<readonly string[]> {
  try {
    return (await lookUp(name)).map(({ address }) => address);
  } catch (error) {
    throw new OperationalError("unreachable", `lookup ${name}: no such host`, { cause: error });
  }
}
