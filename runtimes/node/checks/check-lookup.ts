// Name lookups for checks. Node resolves only two names at a time (libuv gives slow work half of its four threads). Two
// unresponsive DNS servers can therefore stall all lookups and turn healthy checks critical. Most checks use
// `localhost`, which needs no lookup (RFC 6761, 6.3).
import dns from "node:dns";
import type { LookupFunction } from "node:net";

const LOOPBACK = [
  { address: "127.0.0.1", family: 4 },
  { address: "::1", family: 6 },
] as const;

/** Callbacks by host name. Lookups cannot be cancelled, so a check may share one that its aborted run started. */
const waiting = new Map<string, Parameters<LookupFunction>[2][]>();

/** Like `dns.lookup` with `all`. Meant for `net.connect` with `autoSelectFamily`, which tries each address in turn. */
export const checkLookup: LookupFunction = (host, options, done) => {
  const others = waiting.get(host);
  if (host === "localhost") process.nextTick(done, null, [...LOOPBACK]);
  else if (others !== undefined) others.push(done);
  else {
    const all = [done];
    waiting.set(host, all);
    dns.lookup(host, { ...options, all: true }, (error, addresses) => {
      waiting.delete(host);
      for (const each of all) each(error, addresses);
    });
  }
};
