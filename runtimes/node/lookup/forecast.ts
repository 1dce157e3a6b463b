// A lookup by the system's resolver holds a thread, and may take long. This file predicts its outcome without a thread,
// so that `lookup-queue.ts` can let quick names go first. It reads the hosts file, and asks the machine's DNS servers
// with the runtime's asynchronous client.
import { Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import type { LookupForecast, HostLookup } from "./lookup-queue.ts";
import { isPermitted, type ResolverFiles, resolverFiles } from "./resolver-files.ts";

/** An answer that takes longer came from a second server, for which the system would wait too. */
const TIMEOUT_MS = 2000;
const NO_SUCH_RECORD = new Set(["ENOTFOUND", "ENODATA"]);
const REFUSALS = new Set(["ESERVFAIL", "EREFUSED", "ECONNREFUSED", "ENOTIMP", "EBADNAME"]);

interface DnsReply {
  addresses: string[];
  /** No earlier spelling got an error. */
  isCertain: boolean;
  /** Both families got a reply. */
  isWhole: boolean;
}

/** It returns addresses only where the system would return the same ones. */
export async function forecast({ name, family }: HostLookup): Promise<LookupForecast> {
  const files = resolverFiles();
  const listed = files.hosts.get(name.toLowerCase())?.filter((each) => family === 0 || isIP(each) === family) ?? [];
  if (listed.length > 0) return files.isPlain ? withFamilies(listed) : "quick";
  if (name === "localhost") return "quick";
  if (!isPermitted({ name: "net" })) return "unknown";
  const startMs = performance.now();
  const reply = await askDns(spellings(name, files), family);
  if (reply === null) return "unknown";
  const { addresses, isCertain, isWhole } = reply;
  if (addresses.length > 0 && files.isPlain && isCertain) return withFamilies(addresses);
  // Multicast DNS takes seconds to give up on a name.
  if (addresses.length === 0 && /^[^.]+\.local\.?$/i.test(name)) return "unknown";
  return isWhole && performance.now() - startMs < TIMEOUT_MS * 0.75 ? "quick" : "unknown";
}

/** The first spelling that has addresses wins. Null if the servers are silent. */
async function askDns(names: readonly string[], family: number): Promise<DnsReply | null> {
  // A new client has the current servers and no cache.
  const resolver = new Resolver({ timeout: TIMEOUT_MS, tries: 1 });
  let isCertain = true;
  for (const name of names) {
    const replies = await Promise.allSettled([
      family === 6 ? [] : resolver.resolve4(name),
      family === 4 ? [] : resolver.resolve6(name),
    ]);
    const addresses = replies.flatMap((reply) => (reply.status === "fulfilled" ? reply.value : []));
    const codes = replies.flatMap((reply) => (reply.status === "rejected" ? String(reply.reason.code) : []));
    const isWhole = codes.every((code) => NO_SUCH_RECORD.has(code) || REFUSALS.has(code));
    if (addresses.length > 0) return { addresses, isCertain, isWhole };
    if (!isWhole) return null;
    isCertain &&= codes.every((code) => NO_SUCH_RECORD.has(code));
  }
  return { addresses: [], isCertain, isWhole: true };
}

/** The names to ask for, in the system's order. Deno's client adds the search domains itself if we cannot read them. */
function spellings(name: string, { search, ndots }: ResolverFiles): string[] {
  if (search === null || name.endsWith(".")) return [name];
  const below = search.map((domain) => `${name}.${domain}`.replace(/\.*$/, "."));
  return name.split(".").length > ndots ? [`${name}.`, ...below] : [...below, `${name}.`];
}

const withFamilies = (addresses: readonly string[]): LookupForecast =>
  addresses.map((address) => ({ address, family: isIP(address) }));
