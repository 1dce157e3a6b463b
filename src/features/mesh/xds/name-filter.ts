// An xDS client asks for resources by name, and each name costs the agent memory. So of the names that its token may
// not read, the agent keeps only a few: enough that calls to them fail at once, and the status says why.
import { type Need, toRead, toWrite } from "../../../acl/rights.ts";
import { BYTES } from "./feed/budget.ts";
import { ANY_SERVICE, type TokenFeed } from "./feed/token-feed.ts";
import { servicesOfName } from "./resources/proxyless.ts";
import type { ResourceKind } from "./resources/source.ts";

/** The refused names that are kept: of one kind on one stream, and of all streams of a token. */
export const REFUSED_MAX = 64;
const REFUSED_BYTES_MAX = 2 ** 20;
const OF_A_SIDECAR: Need = { ...toWrite("service"), scope: "any" };

/** The names of one request that are kept. */
export interface KeptNames {
  readonly names: readonly string[];
  /** What they take, and how much of that is for refused names. */
  readonly bytes: number;
  readonly refusedBytes: number;
  /** How many were refused, kept or not, and the first of them. */
  readonly refused: number;
  readonly example: string;
  readonly dropped: number;
}

/** What a stream has of one kind. */
export interface Before {
  readonly names: ReadonlySet<string>;
  readonly refusedBytes: number;
}

/** The token's rights must be known. A name that the stream has already stays, because its reading decides about it. */
export function keptNames(
  token: TokenFeed,
  isSidecar: boolean,
  { kind, names: given }: { kind: ResourceKind; names: readonly string[] },
  before: Before,
): KeptNames {
  const rights = token.rights!;
  // A sidecar's names start no reading, and neither do names that mean nothing.
  const mayAsk = rights.meets(isSidecar ? OF_A_SIDECAR : ANY_SERVICE);
  const isAllowed = (name: string): boolean => {
    const services = isSidecar || !mayAsk ? null : servicesOfName(kind, name, token.domains);
    return services === null ? mayAsk : services.some((service) => rights.meets(toRead("service", service)));
  };
  const room = REFUSED_BYTES_MAX - token.refusedBytes + before.refusedBytes;
  const kept = { names: [] as string[], bytes: 0, refusedBytes: 0, refused: 0, example: "", dropped: 0 };
  const fresh: string[] = [];
  const keep = (name: string, isRefused: boolean): void => {
    kept.names.push(name);
    kept.bytes += BYTES.name(name);
    if (isRefused) kept.refusedBytes += BYTES.name(name);
  };
  for (const name of given) {
    const isRefused = name !== "*" && !isAllowed(name);
    if (isRefused && kept.refused++ === 0) kept.example = name;
    if (isRefused && !before.names.has(name)) fresh.push(name);
    else keep(name, isRefused);
  }
  let count = kept.refused - fresh.length;
  for (const name of fresh)
    if (count++ < REFUSED_MAX && kept.refusedBytes + BYTES.name(name) <= room) keep(name, true);
    else kept.dropped++;
  // An empty list would ask for everything. No resource has an empty name.
  if (kept.names.length === 0 && given.length > 0) kept.names.push("");
  return kept;
}
