// Tracks the health of one service while `query.ts` goes backwards through the journal. Every change costs constant
// time, even that of a node's check with thousands of instances behind it.
import { isMaintenanceId } from "../../../types/maintenance.ts";
import { fold } from "../../../state/row-key.ts";
import type { AvailabilityState } from "../../../types/availability.ts";
import type { HealthCheck } from "../../../types/records.ts";

// The levels of health. An instance has the highest level among its own checks and those of its node.

/** The check passes, or does not exist. */
const PASSING = 0;
/** The check has a warning. */
const WARNING = 1;
/** The check is critical only because it has no result yet. */
const WAITING = 2;
/** The check has failed. */
const CRITICAL = 3;
/** The instance or its node is in maintenance. */
const MAINTENANCE = 4;
/** The journal dropped the changes that would tell. */
const UNKNOWN = 5;

/** How many there are at each level. */
type Counts = [number, number, number, number, number, number];
const noCounts = (): Counts => [0, 0, 0, 0, 0, 0];
const highest = (counts: Counts): number => Math.max(PASSING, counts.findLastIndex(Boolean));

/** A node or an instance. */
interface Owner {
  readonly checks: Counts;
  isRegistered: boolean;
}

interface NodeHealth {
  /** By folded service ID. "" is the node itself. */
  readonly owners: Map<string, Owner>;
  /** The registered instances, by the level of their own checks. */
  readonly instances: Counts;
}

/** What counts of a check. */
export type CheckState = Pick<HealthCheck, "CheckID" | "Status" | "ServiceID">;

function levelOf({ CheckID, Status }: CheckState): number {
  if (isMaintenanceId(CheckID)) return MAINTENANCE;
  return Status === "passing" ? PASSING : Status === "warning" ? WARNING : CRITICAL;
}

/** The folded node and ID in the key of an instance or a check. */
export const partsOf = (key: string): [node: string, id: string] => key.split("\0") as [string, string];

/** The instances of a service, with the checks that do not pass. Keys are those of the store's rows. */
export class ServiceHealthTally {
  readonly #nodes = new Map<string, NodeHealth>();
  readonly #failing = new Map<string, { owner: string; level: number }>();
  readonly #instances = noCounts();

  get state(): AvailabilityState {
    const [passing, warning, waiting, critical, maintenance, unknown] = this.#instances;
    if (passing + warning > 0) return warning + critical + unknown > 0 ? "Degraded" : "Passing";
    if (unknown > 0) return "Unknown";
    if (critical > 0) return "Down";
    return waiting > 0 ? "Unknown" : maintenance > 0 ? "Maintenance" : "Unregistered";
  }

  /** The number of instances that warn or are critical. */
  get failing(): number {
    return this.#instances[WARNING] + this.#instances[CRITICAL];
  }

  /** @param isUnknown the journal dropped its changes, so it may or may not be registered. */
  setInstance(key: string, isRegistered: boolean, isUnknown = false): void {
    const [node, id] = partsOf(key);
    this.#change(node, id, (owner) => (owner.isRegistered = isRegistered));
    // The doubt is kept as one more check. No real check has a key with three parts.
    this.#setLevel(`${key}\0`, id, isUnknown ? UNKNOWN : PASSING);
  }

  /** Marks an instance as unknown, if it is registered. */
  doubtInstance(key: string): void {
    this.#setLevel(`${key}\0`, partsOf(key)[1], UNKNOWN);
  }

  /**
   * @param check null if it does not exist.
   * @param isWaiting it is critical only because it has no result yet.
   */
  setCheck(key: string, check: CheckState | null, isWaiting = false): void {
    this.#setLevel(key, fold(check?.ServiceID ?? ""), check === null ? PASSING : isWaiting ? WAITING : levelOf(check));
  }

  /** Marks a check as unknown. Without its service ID, it counts for the whole node. */
  doubtCheck(key: string, serviceId = ""): void {
    this.#setLevel(key, fold(serviceId), UNKNOWN);
  }

  #setLevel(key: string, owner: string, level: number): void {
    const old = this.#failing.get(key);
    if (old === undefined && level === PASSING) return;
    const [node] = partsOf(key);
    if (old !== undefined) this.#change(node, old.owner, ({ checks }) => checks[old.level]!--);
    if (level === PASSING) return void this.#failing.delete(key);
    this.#failing.set(key, { owner, level });
    this.#change(node, owner, ({ checks }) => checks[level]!++);
  }

  /** Takes the node's instances out of the counts, changes one owner, and puts them back. */
  #change(name: string, id: string, change: (owner: Owner) => unknown): void {
    let node = this.#nodes.get(name);
    if (node === undefined) this.#nodes.set(name, (node = { owners: new Map(), instances: noCounts() }));
    let owner = node.owners.get(id);
    if (owner === undefined) node.owners.set(id, (owner = { checks: noCounts(), isRegistered: false }));
    this.#count(node, -1);
    if (owner.isRegistered) node.instances[highest(owner.checks)]!--;
    change(owner);
    if (owner.isRegistered) node.instances[highest(owner.checks)]!++;
    this.#count(node, 1);
  }

  #count({ owners, instances }: NodeHealth, sign: number): void {
    const ofNode = highest(owners.get("")?.checks ?? noCounts());
    for (const [level, amount] of instances.entries()) this.#instances[Math.max(level, ofNode)]! += sign * amount;
  }
}
