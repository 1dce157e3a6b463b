// Addresses for the connections of checks. Node looks up two names at a time (libuv gives slow work half of its four threads),
// so two names whose DNS servers are silent hold up all others, and what is well is critical. Most checks are of `localhost`:
// for that nobody need be asked (RFC 6761, 6.3).
import dns from "node:dns";
import type { LookupFunction } from "node:net";

const LOOPBACK = [
  { address: "127.0.0.1", family: 4 },
  { address: "::1", family: 6 },
] as const;

/** Who waits for each name. A lookup cannot be given up, so a check that was is in here still when the next one asks. */
const waiting = new Map<string, Parameters<LookupFunction>[2][]>();

/** As `dns.lookup` with `all`, for `net.connect` with `autoSelectFamily`, which tries one address after the other. */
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
