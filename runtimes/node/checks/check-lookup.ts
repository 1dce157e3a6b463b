// Name lookups for checks. Most checks use `localhost`, which needs no lookup (RFC 6761, 6.3).
import type { LookupFunction } from "node:net";
import { lookup } from "../lookup/look-up.ts";

const LOOPBACK = [
  { address: "127.0.0.1", family: 4 },
  { address: "::1", family: 6 },
] as const;

/** Like `dns.lookup` with `all`. Meant for `net.connect` with `autoSelectFamily`, which tries each address in turn. */
export const checkLookup: LookupFunction = (host, options, done) => {
  if (host === "localhost") process.nextTick(done, null, [...LOOPBACK]);
  else lookup(host, { ...options, all: true }, done);
};
