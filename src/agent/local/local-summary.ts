// An agent that sleeps, as on a Worker, mostly wakes to serve a KV key. Loading its services and checks costs in
// proportion to their number, so one stored row tells it whether it needs them. See "Loading on demand" in
// ../DESIGN.md.
import { sha256 } from "@noble/hashes/sha2.js";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Platform, StoredTable, TableStorage } from "../../platform.ts";
import type { MemoryGuard } from "../../server/memory-guard.ts";
import { nameWeight } from "../../state/storage/row-cache.ts";
import type { StateStore } from "../../state/store.ts";
import { nodeChecksTopic } from "../../state/tables/checks.ts";
import { nodeTopic } from "../../state/topic.ts";
import { OperationalError } from "../../types/error.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { stringifyJson } from "../../util/json.ts";
import { isInSync, type NodeIdentity } from "./catalog-diff.ts";
import { countsOf, LocalBytes, type LocalSize } from "./local-size.ts";
import type { LocalChange, LocalState } from "./local-state.ts";

/** The row is brought up to date after this much quiet, which is before an idle agent stops its timers. */
const QUIET_MS = 250;
/**
 * A check's deadline that is nearer than this is not stored, so that frequent checks do not write the row. The Durable
 * Object's alarm has it instead.
 */
const FAR_MS = 30_000;
/**
 * The tolerance when deadlines are compared. They come from both the wall clock and the monotonic one, and an alarm may
 * be a little early.
 */
const SLACK_MS = 1000;
/** An update that the servers have refused is tried again at the first wake-up after this long. */
const REFUSED_RETRY_MS = 60_000;

/** Times are on the wall clock. */
interface Row extends LocalSize {
  /** A hash of all else that decides what the agent registers and runs. */
  readonly settings: string;
  /** The node's index in the catalog and a hash of the local state, when they last agreed. Null if they may not. */
  readonly synced: { readonly index: number; readonly digest: number } | null;
  /** While they may not agree: when to sync. */
  readonly syncAt: number;
  /**
   * No check needs the agent before this time. Once it has passed, the alarm says when one does. Null if none ever
   * does.
   */
  readonly dueAt: number | null;
  /** An alias follows the catalog, which it can do only while it is loaded. */
  readonly isFollowing: boolean;
}

/** Dependencies of `LocalSummary`. */
export interface SummaryOptions {
  readonly platform: Pick<Platform, "now" | "wall" | "inheritedAlarm">;
  readonly tables: TableStorage;
  readonly timers: Timers;
  readonly server: { readonly state: StateStore; readonly memory: MemoryGuard | null };
  readonly local: LocalState;
  identity(): NodeIdentity;
  /** Plain data. A change makes the next start load and sync. */
  settings(): unknown;
  sync(): { readonly isSyncing: boolean; readonly hasRefusals: boolean } | null;
}

/** The summary of one agent. */
export class LocalSummary {
  readonly #options: SummaryOptions;
  readonly #table: StoredTable;
  #row: Row | null;
  /** Null until the state is loaded. */
  #bytes: LocalBytes | null = null;
  /** The checks' next deadline, on the wall clock. */
  #nextAt: number | null = null;
  #timer: Timer | null = null;

  constructor(options: SummaryOptions) {
    this.#options = options;
    this.#table = options.tables.table("local-summary");
    const bytes = this.#table.get("");
    this.#row = bytes === undefined ? null : (JSON.parse(text(bytes)) as Row);
    options.server.memory?.setLocalBytes(this.#row?.bytes ?? 0);
  }

  /** Null if it was never measured. */
  get size(): LocalSize | null {
    return this.#row;
  }

  /** True if neither the agent nor its node in the catalog has changed since they agreed. */
  get isSynced(): boolean {
    return this.#row?.synced?.index === this.#index && this.#row.settings === this.#settings;
  }

  /** True if it is time to load the state and compare it with the catalog. */
  get needsSync(): boolean {
    const row = this.#row;
    if (row?.synced !== null) return !this.isSynced;
    return row.settings !== this.#settings || row.syncAt <= this.#options.platform.wall();
  }

  /** When the checks need the agent (monotonic ms), or null for never. It is valid at the start only. */
  get dueAt(): number | null {
    const { platform } = this.#options;
    const row = this.#row;
    const now = platform.now();
    if (row === null || row.isFollowing) return now;
    if (row.dueAt === null) return null;
    const leftMs = row.dueAt - platform.wall();
    if (leftMs > SLACK_MS) return now + leftMs;
    // The alarm is never later than the checks' deadline. Without one, it has been missed or is going off.
    const alarmMs = (platform.inheritedAlarm ?? now) - now;
    return alarmMs > SLACK_MS && alarmMs <= FAR_MS ? now + alarmMs : now;
  }

  /** Records the size of registrations that are not loaded. */
  measured(size: LocalSize): void {
    this.#options.server.memory?.setLocalBytes(size.bytes);
    this.#write({ ...size, synced: null, syncAt: 0 });
  }

  /** The state is loaded, and its checks run. Returns true if the catalog has all of it. */
  loaded(): boolean {
    const { local, server } = this.#options;
    this.#bytes = new LocalBytes(local);
    server.memory?.setLocalBytes(this.#bytes.total);
    local.subscribe((change) => this.#changed(change));
    const isSynced = this.isSynced && this.#row?.synced?.digest === digestOf(local);
    if (!isSynced) this.#write({ synced: null, syncAt: 0 });
    this.#soon();
    return isSynced;
  }

  /** Takes the checks' next deadline (monotonic ms). An earlier one is stored at once, and a later one can wait. */
  alarmMoved(at: number | null): void {
    const { platform } = this.#options;
    const now = platform.wall();
    this.#nextAt = at === null ? null : Math.floor(at - platform.now() + now);
    const stored = this.#row?.dueAt ?? Infinity;
    if (this.#nextAt !== null && stored > now && this.#nextAt < stored - SLACK_MS) this.#write({ dueAt: this.#dueAt });
    this.#soon();
  }

  stop(): void {
    this.#options.timers.cancel(this.#timer);
  }

  #changed(change: LocalChange): void {
    this.#bytes!.note(change);
    this.#options.server.memory?.setLocalBytes(this.#bytes!.total);
    if (change.type === "check-status" && change.sync === "deferred") return;
    // This is durable no later than the change itself.
    this.#write({ synced: null, syncAt: 0 });
    this.stop();
    this.#soon();
  }

  #soon(): void {
    if (this.#timer?.pending !== true) this.#timer = this.#options.timers.after(QUIET_MS, () => this.#update());
  }

  #update(): void {
    const { local, server, platform, identity, sync } = this.#options;
    if (this.#bytes === null) return;
    if (sync()?.isSyncing === true) return this.#soon();
    const row = this.#row;
    const now = platform.wall();
    const dueAt = this.#nextAt !== null && (row?.dueAt ?? 0) > now ? row!.dueAt : this.#dueAt;
    if (row?.synced !== null) return this.#write({ dueAt });
    // The sync has loaded these tables, so comparing reads no row.
    const found = server.state.nodeServices(local.nodeName).value;
    const catalog = found && { node: found.Node, services: [...found.Services] };
    const isSame = isInSync(local, identity(), catalog, server.state.nodeChecks(local.nodeName).value);
    this.#write({
      ...countsOf(local),
      bytes: this.#bytes.total,
      settings: this.#settings,
      synced: isSame ? { index: this.#index, digest: digestOf(local) } : null,
      syncAt: !isSame && sync()?.hasRefusals === true ? row.syncAt || now + REFUSED_RETRY_MS : 0,
      dueAt,
      isFollowing: [...local.checks.values()].some(({ spec }) => spec?.kind === "alias" && spec.node !== ""),
    });
  }

  get #dueAt(): number | null {
    return this.#nextAt !== null && this.#nextAt - this.#options.platform.wall() <= FAR_MS ? 0 : this.#nextAt;
  }

  get #index(): number {
    const { server, local } = this.#options;
    return Math.max(...[nodeTopic, nodeChecksTopic].map((topic) => server.state.topicIndex(topic(local.nodeName))));
  }

  get #settings(): string {
    const { identity, settings } = this.#options;
    return sha256(utf8(stringifyJson([identity(), settings()]))).toHex();
  }

  /**
   * Writes the row if it has changed. A failure is ignored: if storage takes no writes, it also takes none of the
   * changes that the row describes.
   */
  #write(changes: Partial<Row>): void {
    const row = { ...(this.#row ?? EMPTY), ...changes };
    const json = JSON.stringify(row);
    if (json === JSON.stringify(this.#row)) return;
    try {
      this.#table.set("", utf8(json), 0);
      this.#row = row;
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
    }
  }
}

const EMPTY: Row = {
  bytes: 0,
  services: 0,
  checks: 0,
  ttls: 0,
  settings: "",
  synced: null,
  syncAt: 0,
  dueAt: null,
  isFollowing: false,
};

/** Covers what may differ after a load: the results of checks, and what services have adopted from the catalog. */
function digestOf({ services, checks }: LocalState): number {
  let sum = 0;
  for (const [id, { service }] of services) {
    const adopted = [service.EnableTagOverride && service.Tags, service.TaggedAddresses];
    sum += nameWeight(id + JSON.stringify(adopted));
  }
  for (const [id, { check, deferred }] of checks) sum += nameWeight(id + check.Status + (deferred ? "" : check.Output));
  return sum;
}
