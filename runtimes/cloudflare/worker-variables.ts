// Reads the Worker's variables: which datacenters exist, and where their objects run. Agent configuration is in
// agent-settings.ts.
import { OperationalError } from "../../src/types/error.ts";
import { restricted } from "./jurisdiction.ts";
import type { BoundBucket, ObjectNamespace, ObjectStub } from "./object-state.ts";
import { type ClientPlace, nearestRegion, REGION_NAMES } from "./regions.ts";

/** What a Worker's `env` must have. The other settings are optional, and an app may have its own. */
export interface Bindings {
  /** One object per datacenter. */
  readonly DATACENTER: ObjectNamespace;
}

/** The Worker's bindings, variables and secrets. */
export interface Environment extends Bindings {
  /** Comma-separated datacenter names. The first is the default. */
  readonly DATACENTERS?: string;
  /** Agent configuration for all datacenters, in HCL or JSON as in a config file. */
  readonly CONFIG?: string;
  /** The origin of web pages that may use the API; `*` for all. None when it is not set. */
  readonly CORS_ORIGIN?: string;
  /** Where new objects are created (`weur`, `enam`, …). Defaults to a location near the first client. */
  readonly LOCATION_HINT?: string;
  /** Where the datacenters, their checkers and their replicas must stay, such as `eu`. It cannot be changed later. */
  readonly PROCONSUL_JURISDICTION?: string;
  /** The megabytes that one datacenter may count on. The default is an isolate's 128. */
  readonly MEMORY_MB?: string;
  /** Objects that run checks; without them the datacenter's object runs its own. */
  readonly CHECKER?: ObjectNamespace;
  /** The regions that checkers run in (`weur,enam`). If unset, the datacenter object runs the checks. */
  readonly CHECKER_REGIONS?: string;
  /** Objects that answer stale reads close to the client. */
  readonly REPLICA?: ObjectNamespace;
  /** The regions that have a replica (`enam,apac`). None by default. */
  readonly REPLICA_REGIONS?: string;
  /** Objects that act as the third voter for the two-server datacenters in `WITNESS_FOR` (`dc1,dc2`). */
  readonly WITNESS?: ObjectNamespace;
  readonly WITNESS_FOR?: string;
  /** The bucket for continuous backups, and the lines of their key file. */
  readonly BACKUP?: BoundBucket;
  readonly PROCONSUL_BACKUP_KEY?: string;
  /** The secret that grants full access. With ACLs on, it is a management token. */
  readonly PROCONSUL_TOKEN?: string;
  /** With ACLs on, admits spokes and other datacenters. It is not an ACL token. */
  readonly PROCONSUL_GATEWAY_TOKEN?: string;
  /** Joins the datacenter to the machines that have invited it. */
  readonly PROCONSUL_INVITATION?: string;
  /** Admits only calls to witnesses. */
  readonly PROCONSUL_WITNESS_TOKEN?: string;
}

const OWN_PREFIX = "PROCONSUL_";
/** The namespace of the datacenters without their jurisdiction. */
export const unrestricted: WeakMap<Environment, ObjectNamespace> = new WeakMap();
const environments = new WeakMap<Bindings, Environment>();

/**
 * Reads the settings from a Worker's `env`. `PROCONSUL_X` wins over `X`, because the app around the datacenter may have
 * its own `CONFIG` or `CORS_ORIGIN`. wrangler.jsonc can also give a list as an array, and CONFIG as an object.
 */
export function environmentOf(bindings: Bindings): Environment {
  let environment = environments.get(bindings);
  if (environment !== undefined) return environment;
  const all: Record<string, unknown> = { ...bindings };
  for (const [name, value] of Object.entries(all))
    if (name.startsWith(OWN_PREFIX)) all[name.slice(OWN_PREFIX.length)] = value;
  for (const [name, value] of Object.entries(all)) if (Array.isArray(value)) all[name] = value.join();
  if (typeof all.CONFIG === "object") all.CONFIG = JSON.stringify(all.CONFIG);
  environment = all as unknown as Environment;
  unrestricted.set(environment, environment.DATACENTER);
  const { PROCONSUL_JURISDICTION: jurisdiction } = environment;
  for (const name of ["DATACENTER", "CHECKER", "REPLICA"])
    if (jurisdiction && all[name] !== undefined) all[name] = restricted(all[name] as ObjectNamespace, jurisdiction);
  environments.set(bindings, environment);
  return environment;
}

/** The datacenter of a Worker without DATACENTERS. */
export const DEFAULT_DATACENTER = "dc1";

/** The datacenters of a Worker, the default one first. */
export function datacentersOf({ DATACENTERS = "" }: Environment): [string, ...string[]] {
  const [first = DEFAULT_DATACENTER, ...others] = DATACENTERS.toLowerCase()
    .split(/[\s,]+/)
    .filter((name) => name !== "");
  return [first, ...others];
}

/** The object of a datacenter. */
export const objectOf = ({ DATACENTER, LOCATION_HINT = "" }: Environment, datacenter: string): ObjectStub =>
  DATACENTER.get(DATACENTER.idFromName(datacenter), LOCATION_HINT === "" ? {} : { locationHint: LOCATION_HINT });

/** All regions are called concurrently, and an object may have only six connections open. */
const CHECKER_REGIONS_MAX = 5;

/** Returns the regions that run checks. @throws OperationalError if CHECKER_REGIONS is invalid. */
export function checkerRegionsOf({ CHECKER_REGIONS, CHECKER }: Environment): string[] {
  const regions = regionsOf("CHECKER_REGIONS", CHECKER_REGIONS);
  const wrong = (what: string): OperationalError => new OperationalError("invalid-request", `CHECKER_REGIONS: ${what}`);
  if (regions.length > CHECKER_REGIONS_MAX) throw wrong(`at most ${CHECKER_REGIONS_MAX} regions`);
  if (regions.length > 0 && CHECKER === undefined) throw wrong("Wrangler's configuration binds no CHECKER");
  return regions;
}

/**
 * Returns the region of the replica nearest to the client; null if there is none or the datacenter is closer.
 * @throws OperationalError if REPLICA_REGIONS is invalid.
 */
export function replicaRegionOf(environment: Environment, token: ClientPlace | undefined): string | null {
  const { REPLICA_REGIONS = "", REPLICA, LOCATION_HINT = "" } = environment;
  if (REPLICA_REGIONS === "") return null;
  const regions = regionsOf("REPLICA_REGIONS", REPLICA_REGIONS);
  if (REPLICA === undefined)
    throw new OperationalError("invalid-request", "REPLICA_REGIONS: Wrangler's configuration binds no REPLICA");
  const others = REGION_NAMES.includes(LOCATION_HINT) ? [LOCATION_HINT] : [];
  const nearest = nearestRegion([...regions, ...others], token);
  return regions.includes(nearest) ? nearest : null;
}

function regionsOf(setting: string, written = ""): string[] {
  const regions = [...new Set(written.toLowerCase().split(/[\s,]+/))].filter((name) => name !== "");
  const unknown = regions.find((name) => !REGION_NAMES.includes(name));
  if (unknown === undefined) return regions;
  throw new OperationalError("invalid-request", `${setting}: ${unknown} is not one of ${REGION_NAMES.join(", ")}`);
}
