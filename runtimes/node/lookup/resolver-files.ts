// Reads the settings of the system's resolver: hosts(5), resolv.conf(5) and nsswitch.conf(5).
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { hostname } from "../host/system-answers.ts";
import { SANDBOX_API } from "../workarounds.ts";

/** What is known of the system's resolver. */
export interface ResolverFiles {
  /** Addresses by lower-case name. */
  readonly hosts: ReadonlyMap<string, readonly string[]>;
  /** Null if resolv.conf cannot be read. */
  readonly search: readonly string[] | null;
  readonly ndots: number;
  /** The system asks the hosts file and then DNS, and no other source can overrule them. */
  readonly isPlain: boolean;
}

const FRESH_MS = 5000;
const PLAIN_SOURCES = /^files (?:mdns[46]?_minimal \[NOTFOUND=return\] )?dns(?: |$)/;

let last: { files: ResolverFiles; atMs: number } | undefined;

/** False if Deno would refuse this, or stop the agent to ask for it. */
export const isPermitted = (what: { name: string; path?: string; kind?: string; variable?: string }): boolean =>
  SANDBOX_API === undefined || SANDBOX_API.permissions.querySync(what).state === "granted";

/** This machine's settings. They are read synchronously, because the threads may be busy. */
export function resolverFiles(): ResolverFiles {
  if (last !== undefined && performance.now() - last.atMs < FRESH_MS) return last.files;
  const { env, platform } = process;
  const hosts = wordsOf(platform === "win32" ? `${env["SystemRoot"]}\\System32\\drivers\\etc\\hosts` : "/etc/hosts");
  const settings = wordsOf("/etc/resolv.conf");
  const sources = wordsOf("/etc/nsswitch.conf")?.find(([key]) => key === "hosts:") ?? [];
  const listed = settings?.findLast(([key]) => key === "search" || key === "domain")?.slice(1);
  const search = env["LOCALDOMAIN"]?.match(/\S+/g) ?? listed ?? /\.(.+)/.exec(hostname())?.slice(1) ?? [];
  const options = `${settings?.filter(([key]) => key === "options").join(" ")} ${env["RES_OPTIONS"]}`;
  const isKnown = platform === "linux" && hosts !== null && settings !== null;
  const files = {
    hosts: byName(hosts ?? []),
    search: settings === null ? null : search,
    ndots: Number(/.*ndots:(\d+)/.exec(options)?.[1] ?? 1),
    isPlain: isKnown && PLAIN_SOURCES.test(sources.slice(1).join(" ")),
  };
  last = { files, atMs: performance.now() };
  return files;
}

function byName(lines: readonly string[][]): Map<string, string[]> {
  const hosts = new Map<string, string[]>();
  for (const [address = "", ...names] of lines) {
    if (isIP(address) === 0) continue;
    for (const name of names.map((each) => each.toLowerCase())) hosts.set(name, [...(hosts.get(name) ?? []), address]);
  }
  return hosts;
}

/** The words of each line, without comments. Null if the file cannot be read. */
function wordsOf(path: string): string[][] | null {
  try {
    if (!isPermitted({ name: "read", path })) return null;
    const lines = readFileSync(path, "latin1").split("\n");
    return lines.map((line) => line.replace(/[#;].*/, "").match(/\S+/g) ?? []);
  } catch {
    return null;
  }
}
