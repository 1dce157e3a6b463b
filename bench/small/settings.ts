// What `:name=value` can change in a trial, and the defaults.

export interface Settings {
  /** The millicores of each agent, and the MiB of a server and of a client agent. 0 is no limit. */
  cpu: number;
  server: number;
  client: number;
  servers: number;
  clients: number;
  /** The length of a day or an overload. */
  seconds: number;
  /** The seconds of a day that come before those, and do not count. */
  settle: number;
  /** The ordinary work: services and watches in all, checks for each client agent, writes and DNS queries a second. */
  services: number;
  watches: number;
  checks: number;
  writes: number;
  dns: number;
  /** The checks take turns at HTTP, HTTPS and TCP, or all use HTTP. */
  probes: "mixed" | "http";
  /** The requests of an overload or a burst, and who gets them. The server is the leader. */
  kind: "dns" | "read" | "write" | "large";
  at: "client" | "server";
  connections: number;
  /** The seconds after which their callers give up. */
  timeout: number;
  /** The seconds of warming up, and the multiple of the best rate that is then offered. */
  warm: number;
  factor: number;
  /** With 1, the HTTP callers that still wait at the end of an overload hang up. */
  leave: number;
  /** The size of a burst. */
  calls: number;
  /** The size of a large value, and the MB of them in a snapshot. */
  bytes: number;
  mb: number;
}

export type TrialName = "overload" | "day" | "idle" | "burst" | "snapshot" | "urls";

/** One trial of one side. */
export interface Order {
  readonly trial: TrialName;
  readonly command: readonly string[];
  readonly settings: Settings;
  /** The folder for its logs, if they are kept. */
  readonly logs: string | undefined;
}

/** Results by row. */
export type Figures = Record<string, number | string>;

const COMMON: Settings = {
  cpu: 100,
  server: 200,
  client: 100,
  servers: 1,
  clients: 1,
  seconds: 30,
  settle: 0,
  services: 20,
  watches: 12,
  checks: 6,
  writes: 1,
  dns: 1,
  probes: "mixed",
  kind: "write",
  at: "client",
  connections: 600,
  timeout: 5,
  warm: 20,
  factor: 3,
  leave: 0,
  calls: 10_000,
  bytes: 250_000,
  mb: 60,
};

const DEFAULTS: Record<TrialName, Partial<Settings>> = {
  overload: {},
  day: { clients: 2, seconds: 180, services: 200, watches: 200, checks: 50, writes: 10, dns: 10 },
  idle: { servers: 3, seconds: 180 },
  burst: { timeout: 600 },
  snapshot: { clients: 0 },
  urls: { clients: 0, services: 1000 },
};

const WORDS: Record<string, string[]> = {
  kind: ["dns", "read", "write", "large"],
  at: ["client", "server"],
  probes: ["mixed", "http"],
};

/** Applies pairs such as "cpu=50" to a trial's defaults. */
export function settingsOf(trial: string, pairs: readonly string[]): Settings {
  if (!(trial in DEFAULTS)) throw new Error(`No trial is named ${trial}. Use ${Object.keys(DEFAULTS).join()}.`);
  const changes = pairs.map((pair) => {
    const [name = "", value = ""] = pair.split("=");
    if (!(name in COMMON)) throw new Error(`No setting is named ${name}. Use ${Object.keys(COMMON).join()}.`);
    const words = WORDS[name];
    if (!(words?.includes(value) ?? /^\d+(?:\.\d+)?$/.test(value)))
      throw new Error(`${name} takes ${words?.join(" or ") ?? "a number"}.`);
    return [name, words ? value : Number(value)] as const;
  });
  return { ...COMMON, ...DEFAULTS[trial as TrialName], ...Object.fromEntries(changes) };
}

/** Turns "burst:kind=read+write" into one label for each value. */
export function variantsOf(label: string): string[] {
  const values = /[\w.]+(?:\+[\w.]+)+/.exec(label)?.[0];
  return values?.split("+").flatMap((value) => variantsOf(label.replace(values, value))) ?? [label];
}
