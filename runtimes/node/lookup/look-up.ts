// Every name that an agent resolves goes through here, so that names without an answer hold up nothing else.
import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { availableParallelism } from "../host/system-answers.ts";
import { forecast } from "./forecast.ts";
import { LookupQueue, type Question } from "./lookup-queue.ts";
import { LOOKUP_POOL } from "../workarounds.ts";

let queue: LookupQueue | undefined;

/** All addresses of a name. Rejects as `dns.lookup` does. */
export function lookUp(name: string, { family, hints = 0 }: LookupOptions = {}): Promise<LookupAddress[]> {
  if (isIP(name) !== 0) return Promise.resolve([{ address: name, family: isIP(name) }]);
  queue ??= new LookupQueue({ threads: Math.max(2, threads()), system, forecast });
  return queue.lookUp({ name, family: family === 4 || family === 6 ? family : 0, hints });
}

/** `lookUp` as the `lookup` option of a socket or a request. */
export const lookup: LookupFunction = (name, options, done) => {
  lookUp(name, options).then(
    (all) => (options.all ? done(null, [...all]) : done(null, all[0]?.address ?? "", all[0]?.family)),
    (error: Error) => done(error, []),
  );
};

function system({ name, ...options }: Question): Promise<LookupAddress[]> {
  return new Promise((resolve, reject) => {
    dns.lookup(name, { ...options, all: true }, (error, all) => (error ? reject(error) : resolve(all)));
  });
}

/** Half of the runtime's pool, which is all that libuv allows. On Bun and Deno, the disk needs the other half. */
function threads(): number {
  const isWindows = process.platform === "win32";
  if (LOOKUP_POOL === "fixed") return isWindows ? 4 : 16;
  const usual = LOOKUP_POOL === "per-core" && !isWindows ? availableParallelism() : 4;
  return Math.floor((Number(process.env["UV_THREADPOOL_SIZE"]) || usual) / 2);
}
