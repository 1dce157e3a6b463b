// Federation as seen by one server. Every server knows the primary datacenter, which takes the writes that apply to all
// datacenters. The leader runs the replicators: it reads the primary's identity from every other datacenter,
// configuration entries and ACLs from the primary, and keys according to `kv_replication`. Each is one link. If either
// end sleeps when idle, the link rests: it polls in place of blocking queries.
//
// Each move of the primary has a higher epoch. Moving is safe because the epoch only increases in each datacenter's
// log, the old primary commits its step-down first, and the new primary copies all of its entries before taking over.
import type { AclConfig } from "../../config/config-types.ts";
import { configEntryList } from "../../endpoint/config-entries.ts";
import type { FederationStatus, FederationView, LinkStatus } from "../../endpoint/federation-view.ts";
import { federationGet, type ForPrimary, type Forwarded } from "../../endpoint/federation.ts";
import { StoredTimes } from "../../host/stored-times.ts";
import type { Timer } from "../../host/timers.ts";
import { ConfigEntriesKind, entriesBatch, type EntriesBatch } from "../../replicator/config-entries.ts";
import { type PrimaryBatch, PrimaryKind } from "../../replicator/primary.ts";
import { newRequest } from "../../rpc/request.ts";
import type { Change } from "../../state/change.ts";
import type { Command, CommandValue } from "../../state/command.ts";
import { linkKey } from "../../state/commands/federation.ts";
import { sameData } from "../../state/deep-equal.ts";
import { opensLink } from "../../state/outside-links.ts";
import type { StateStore } from "../../state/store.ts";
import type { RefusedCluster } from "../../types/broken-link.ts";
import { OperationalError } from "../../types/error.ts";
import type { ConfigEntry, KVRuleSetting, Primary } from "../../types/records.ts";
import { shownRecord } from "../../util/secrets.ts";
import { aclLinkOptions, copyAcls } from "./acl-link.ts";
import {
  askSource,
  DatacenterLink,
  type FederationLink,
  type LinkHost,
  type PollingOptions,
  replicationOrigin,
} from "./datacenter-link.ts";
import { JoinGuard } from "./join-guard.ts";
import { kvLink } from "./kv-link.ts";

/** How long the stamp of a deleted key is retained, and how often to check for expired stamps. */
const REMEMBERED_MS = 7 * 24 * 3_600_000;
const FORGET_EVERY_MS = 3_600_000;
/** The delay before storing the rules again. The disk or the write queue may have been full. */
const RETRY_MS = 10_000;
/** The poll interval of resting links, where one end sleeps when idle. */
export const REST_MS: number = 5 * 60_000;
/** Unauthorized callers can send unknown tokens, so those cause at most one poll in this time. */
const MISSED_TOKEN_MS = 10_000;
const NEXT = "next";

/** What `ServerFederation` needs from the server. */
export interface FederationHost extends LinkHost {
  readonly datacenter: string;
  /** The configured `primary_datacenter`. */
  readonly primaryDatacenter: string;
  /** The configured `kv_replication` at startup. */
  readonly kvReplication: readonly KVRuleSetting[];
  readonly acl: Pick<AclConfig, "enabled" | "enableTokenReplication">;
  readonly server: {
    readonly state: StateStore;
    readonly leading: boolean;
    /** Writes an internal command. @throws OperationalError if it is refused or lost. */
    write(command: Command, reason?: string): Promise<CommandValue>;
  };
}

/** One server's view of the other datacenters, and its replicators while it is leader. */
export class ServerFederation implements FederationView {
  /** Set by a feature. Finds a replication token in the store, for a secondary that has none configured. */
  storedToken: (to: string) => string = () => "";
  /** Set on an invited Worker. A second cluster that has tried to connect lately. */
  refusedCluster: () => RefusedCluster | null = () => null;
  readonly joinGuard: JoinGuard;
  readonly #host: FederationHost;
  readonly #links = new Map<string, FederationLink>();
  #kvReplication: readonly KVRuleSetting[];
  /** Whether the configured rules need to be compared with the stored ones, and whether that is in progress. */
  #isRulesDue = false;
  #isSettingRules = false;
  #leading = false;
  #forgetting: Timer | null = null;
  /** The timer for storing the rules again after a failure. */
  #retrying: Timer | null = null;
  /** The timer for the next poll of resting links. */
  #resting: Timer | null = null;
  /** Poll times that survive a sleep. Null on platforms that do not sleep. */
  readonly #times: StoredTimes | null;

  constructor(host: FederationHost) {
    this.#host = host;
    this.#times = StoredTimes.of(host.platform, "replication");
    this.joinGuard = new JoinGuard(host, host.acl, this.#times);
    this.#kvReplication = host.kvReplication;
  }

  get primary(): Primary {
    const { primaryDatacenter, server } = this.#host;
    return (
      server.state.federation().value?.Primary ?? {
        Datacenter: primaryDatacenter,
        Epoch: 0,
        From: "",
        Family: primaryDatacenter,
      }
    );
  }

  get isPrimary(): boolean {
    return this.primary.Datacenter === this.#host.datacenter;
  }

  /** Where to forward writes for the primary, or null if this datacenter is the primary. */
  get elsewhere(): { datacenter: string; forwarded: Forwarded } | null {
    const { primary } = this;
    const { datacenter } = this.#host;
    if (primary.Datacenter === datacenter) return null;
    return { datacenter: primary.Datacenter, forwarded: { from: datacenter, epoch: primary.Epoch } };
  }

  /** @throws OperationalError if this datacenter may not accept a write that applies to all datacenters. */
  admit({ forwarded }: ForPrimary): void {
    const { primary } = this;
    const { datacenter } = this.#host;
    if (primary.Datacenter !== datacenter)
      throw new OperationalError(
        "not-primary",
        `${datacenter} is not the primary datacenter${since(primary)}: ${primary.Datacenter} is; nothing was written`,
      );
    if (forwarded !== undefined && forwarded.epoch > primary.Epoch)
      throw new OperationalError(
        "not-primary",
        `${datacenter} has not yet learned the primary datacenter of epoch ${forwarded.epoch}; nothing was written`,
      );
  }

  get status(): FederationStatus {
    const { datacenter, primaryDatacenter, acl, server, replicationToken } = this.#host;
    return {
      datacenter,
      primary: this.primary,
      configured: primaryDatacenter,
      known: this.#others(),
      links: [...this.#links.values()].map(({ status }) => status).sort(inOrder),
      ...(acl.enabled && {
        acl: {
          replicatesTokens: acl.enableTokenReplication,
          hasReplicationToken: (replicationToken() || this.storedToken(this.primary.Datacenter)) !== "",
          hasAllTokens: server.state.aclResetIndex() > 0 && !this.joinGuard.isHolding,
        },
      }),
    };
  }

  /** Returns the status and makes resting links poll, so that the next status request is up to date. */
  wanted(): FederationStatus {
    const { status } = this;
    const refused = this.refusedCluster();
    this.#hurryResting();
    const invited = this.#host.server.state.purposedTokens().filter(opensLink);
    const workers = invited.map(({ Datacenter }) => Datacenter);
    return { ...status, ...(refused && { refused }), ...(workers.length > 0 && { workers }) };
  }

  /** A token is unknown here. If the link to the primary rests, the token may be new there. */
  tokenMissed(): void {
    for (const link of this.#links.values())
      if (link.name.kind === "acl" && link.rests && !link.isFailing && link.behindMs >= MISSED_TOKEN_MS) link.hurry();
  }

  /** Another datacenter has changed, or its link has. So the resting links to it poll now. */
  poll(source: string): void {
    for (const link of this.#links.values()) if (link.rests && link.name.source === source) link.hurry(true);
  }

  get links(): Iterable<FederationLink> {
    return this.#links.values();
  }

  /** Called once this server is leader and has applied all entries from earlier terms. */
  led(): void {
    this.#leading = true;
    const { primary } = this;
    const { primaryDatacenter, log } = this.#host;
    if (primary.Datacenter !== primaryDatacenter)
      log("warn", "the configured primary_datacenter is out of date and is ignored: update it when convenient", {
        configured: primaryDatacenter,
        primary: primary.Datacenter,
        epoch: primary.Epoch,
      });
    void this.#setRules();
    this.look();
    this.#forgetLater();
  }

  /** Called after a restore. The snapshot may be from another datacenter, so store our own name and rules again. */
  restoreDone(): void {
    const { server, datacenter, log } = this.#host;
    const stored = server.state.federation().value;
    if (stored !== null && stored.Datacenter !== datacenter)
      server
        .write({ type: "federation.set", datacenter })
        .catch((error: unknown) => log("error", "failed to store this datacenter's name", { error }));
    // The command line warns beforehand, but a plain HTTP client has no preview.
    const sources = [...new Set(this.status.links.flatMap(({ kind, source }) => (kind === "primary" ? [] : source)))];
    if (sources.length > 0)
      log("warn", "replicated data will return from its sources, so part of this restore will not hold", { sources });
    void this.#setRules();
    for (const link of this.#links.values()) link.stop();
    this.#links.clear();
    this.#times?.clear();
    this.look();
  }

  #hurryResting(): void {
    for (const link of this.#links.values()) if (link.rests) link.hurry();
  }

  /** Schedules one poll for all resting links, so that a sleeping datacenter wakes only once. */
  #rest(): void {
    const { timers, platform } = this.#host;
    const isWanted = this.#leading && [...this.#links.values()].some(({ rests }) => rests);
    if (!isWanted) {
      timers.cancel(this.#resting);
      this.#resting = null;
      return;
    }
    if (this.#resting?.pending === true) return;
    const stored = this.#times?.get(NEXT) ?? null;
    const at = stored ?? platform.now() + REST_MS;
    if (stored === null) this.#times?.set(NEXT, at);
    const ring = (): void => {
      this.#times?.delete(NEXT);
      this.#hurryResting();
      this.#rest();
    };
    this.#resting = timers.at(at, ring, true);
  }

  /**
   * Forgets deletions in two-way replication after a week. A datacenter that is offline for longer may resurrect those
   * keys.
   */
  #forgetLater(): void {
    const { timers, server, platform } = this.#host;
    timers.cancel(this.#forgetting);
    // Set the timer only while keys are stamped, so that an idle server can sleep.
    if (!this.#leading || !server.state.stamping) return;
    this.#forgetting = timers.after(FORGET_EVERY_MS, () => {
      const beforeMs = platform.wall() - REMEMBERED_MS;
      // If the write fails, the next round covers it.
      if (server.state.keptDeletions().earliestMs < beforeMs)
        void server.write({ type: "kv.forget", beforeMs }).catch(() => {});
      this.#forgetLater();
    });
  }

  /** Applies reloaded rules. On the leader they take effect immediately, and unchanged rules keep running. */
  setKVReplication(rules: readonly KVRuleSetting[]): void {
    this.#kvReplication = rules;
    if (this.#leading) void this.#setRules();
    for (const link of this.#links.values()) if (link.isFailing) link.hurry();
  }

  /** Replaces the stored rules with the leader's configured ones, so that all servers stamp the same keys. */
  async #setRules(): Promise<void> {
    this.#isRulesDue = true;
    // The running loop will make another pass.
    if (this.#isSettingRules) return;
    this.#isSettingRules = true;
    while (this.#isRulesDue && this.#leading) {
      this.#isRulesDue = false;
      await this.#writeRules(this.#kvReplication);
    }
    this.#isSettingRules = false;
  }

  async #writeRules(kvReplication: readonly KVRuleSetting[]): Promise<void> {
    const { datacenter, server, timers, log } = this.#host;
    timers.cancel(this.#retrying);
    const stored = (server.state.federation().value?.Rules ?? []).map(({ Since: _since, ...rule }) => rule);
    const rules = kvReplication.map(({ Overwrite: _overwrite, ...rule }) => rule);
    if (sameData(stored, rules)) return;
    try {
      await server.write({ type: "federation.set", datacenter, rules });
      log("info", "applied the configured kv_replication rules", { rules: kvReplication.length });
    } catch (error) {
      // The next leader will store its own rules.
      if (!server.leading) return;
      log("error", "failed to store kv_replication, will try again", { error });
      this.#retrying = timers.after(RETRY_MS, () => void this.#setRules());
    }
  }

  lost(): void {
    this.#leading = false;
    this.#host.timers.cancel(this.#resting);
    this.#resting = null;
    this.#host.timers.cancel(this.#forgetting);
    this.#host.timers.cancel(this.#retrying);
    for (const link of this.#links.values()) link.stop();
    this.#links.clear();
  }

  /** Called after an entry changes the store. */
  changed(changes: readonly Change[]): void {
    if (!this.#leading || !changes.some(({ table }) => table === "federation")) return;
    this.look();
    this.#forgetLater();
  }

  /**
   * Starts missing links and stops obsolete ones.
   * @param isNews true if there is new information about other datacenters, so waiting links should retry now.
   */
  look(isNews: boolean = false): void {
    if (!this.#leading) return;
    const wanted = this.#wanted();
    for (const [name, link] of this.#links) {
      if (wanted.has(name)) continue;
      link.stop();
      this.#links.delete(name);
    }
    for (const [name, make] of wanted) if (!this.#links.has(name)) this.#links.set(name, make());
    if (isNews) for (const link of this.#links.values()) if (!link.rests || link.isFailing) link.hurry();
    this.#rest();
  }

  #others(): string[] {
    const { datacenter } = this.#host;
    return this.#host
      .remote()
      .topology.datacenters()
      .filter((other) => other !== datacenter);
  }

  /** The polling options of a link, which depend on whether it rests. */
  #pace(source: string, name: string): PollingOptions {
    const times = this.#times;
    const rests = this.#rests(source);
    if (times === null || !rests) return { rests };
    return { rests, caughtUp: { get: () => times.get(name), set: (at) => times.set(name, at) } };
  }

  #rests(source: string): boolean {
    return this.#host.remote().topology.sleeps?.(source) === true;
  }

  #wanted(): Map<string, () => FederationLink> {
    const wanted = new Map<string, () => FederationLink>();
    const host = this.#host;
    const { datacenter } = host;
    const { primary } = this;
    for (const source of this.#others()) {
      const kind = new PrimaryKind({ datacenter, primary: () => this.primary }, source);
      const name = { kind: "primary", source, prefix: "", toPrefix: "", mode: "" } as const;
      const pace = this.#pace(source, `primary ${source}`);
      wanted.set(
        `primary ${source} ${pace.rests}`,
        () => new DatacenterLink(host, { name, kind, ...pace, write: (batch: PrimaryBatch) => this.#hear(batch) }),
      );
    }
    if (primary.Datacenter !== datacenter) {
      const source = primary.Datacenter;
      const kind = new ConfigEntriesKind({ primary: () => source, entries: () => this.#entries });
      const name = { kind: "config-entries", source, prefix: "", toPrefix: "", mode: "" } as const;
      const pace = this.#pace(source, `config-entries ${source} ${primary.Epoch}`);
      wanted.set(
        `config-entries ${source} ${primary.Epoch} ${pace.rests}`,
        () =>
          new DatacenterLink(host, {
            name,
            kind,
            ...pace,
            prepare: this.#preparing(primary),
            write: (batch: EntriesBatch) => this.#write(batch, primary, null),
          }),
      );
      if (host.acl.enabled) {
        const key = `acl ${source} ${primary.Epoch}`;
        const options = {
          ...aclLinkOptions(host, primary, host.acl.enableTokenReplication),
          ...this.#pace(source, key),
        };
        wanted.set(
          `${key} ${pace.rests}`,
          () => new DatacenterLink(host, { ...options, prepare: this.#preparing(primary) }),
        );
      }
    }
    for (const rule of this.#host.server.state.federation().value?.Rules ?? [])
      wanted.set(`kv ${JSON.stringify(rule)} ${this.#rests(rule.From)}`, () =>
        kvLink(host, rule, this.#pace(rule.From, `kv ${JSON.stringify(rule)}`), () =>
          this.#kvReplication.some((each) => each.Overwrite === true && linkKey(each) === linkKey(rule)),
        ),
      );
    return wanted;
  }

  /** Returns what must hold before anything is copied from the primary. */
  #preparing(primary: Primary): (isFailing: boolean) => Promise<void> {
    const confirm = this.#confirming(primary);
    return async (isFailing) => {
      await confirm(isFailing);
      await this.joinGuard.check(primary);
    };
  }

  /**
   * Returns a check that the named primary has taken over. Until then, the new primary may lack some entries, and the
   * old primary would lose them if it replicated from the new one. The check runs at the start and after failures.
   */
  #confirming({ Datacenter: source, Epoch }: Primary): (isFailing: boolean) => Promise<void> {
    let isConfirmed = Epoch === 0;
    return async (isFailing) => {
      if (isConfirmed && !isFailing) return;
      const options = { consistency: "default", index: 0, waitMs: 0 } as const;
      const { shared } = await this.#host
        .remote()
        .query(newRequest(federationGet, null, replicationOrigin(this.#host, source), options));
      const told = shared.read.value?.Primary ?? null;
      isConfirmed = Epoch === 0 || (told !== null && told.Datacenter === source && told.Epoch >= Epoch);
      if (!isConfirmed) throw new OperationalError("not-primary", `${source} has not taken over as the primary yet`);
    };
  }

  get #entries(): readonly ConfigEntry[] {
    return this.#host.server.state.configEntries(null).value;
  }

  /** Writes entries from the primary, unless the primary has moved. */
  async #write({ commands, replaced }: EntriesBatch, known: Primary, primary: Primary | null): Promise<void> {
    const { server, log } = this.#host;
    const done = await server.write(
      { type: "replicate", epoch: known.Epoch, commands, primary },
      `replicated from ${known.Datacenter}`,
    );
    if (done !== true) throw new OperationalError("conflict", "the primary was moved during the write");
    for (const entry of replaced)
      log("info", "replaced or deleted a configuration entry to match the primary", {
        kind: entry.Kind,
        name: entry.Name,
        primary: known.Datacenter,
        entry: shownRecord(entry),
      });
  }

  /** Handles another datacenter's report of a new primary. */
  async #hear(batch: PrimaryBatch): Promise<void> {
    const { datacenter, server, log } = this.#host;
    const known = this.primary;
    const { primary } = batch;
    if (batch.type === "take-over") {
      await this.#takeOver(known, primary, batch.from);
    } else {
      await server.write({ type: "federation.set", datacenter, primary });
      if (known.Datacenter === datacenter)
        log(
          "warn",
          "this datacenter is no longer the primary: configuration entries that were not replicated will be lost",
          {
            primary: primary.Datacenter,
            epoch: primary.Epoch,
          },
        );
    }
    log("info", "the primary datacenter was moved", {
      from: known.Datacenter,
      primary: primary.Datacenter,
      epoch: primary.Epoch,
    });
  }

  /** Copies the old primary's final entries, then becomes the primary. */
  async #takeOver(known: Primary, primary: Primary, from: string): Promise<void> {
    const options = { consistency: "consistent", index: 0, waitMs: 0 } as const;
    if (this.#host.acl.enabled) await copyAcls(this.#host, { ...known, Datacenter: from });
    const question = { datacenter: from, endpoint: configEntryList, args: { kind: "", filter: "" } };
    const { value: entries } = await askSource(this.#host, question, options);
    for (;;) {
      const batch = entriesBatch(entries, this.#entries);
      if (batch === null) break;
      await this.#write(batch, known, null);
    }
    await this.#write({ commands: [], replaced: [] }, known, primary);
  }
}

const KINDS: readonly LinkStatus["kind"][] = ["primary", "acl", "config-entries", "kv"];

/** Sorts links so that dependencies come first. */
const inOrder = (a: LinkStatus, b: LinkStatus): number =>
  KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || (`${a.source} ${a.toPrefix}` < `${b.source} ${b.toPrefix}` ? -1 : 1);

const since = ({ Epoch }: Primary): string => (Epoch === 0 ? "" : ` since epoch ${Epoch}`);
