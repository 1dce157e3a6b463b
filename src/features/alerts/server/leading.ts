// Alerts on the leader: it follows the catalog and the datacenter, and keeps the alerts in the replicated store. A
// "look" compares the catalog's problems with the alerts, and follows each write that may have changed them. The
// datacenter's own trouble, such as a late backup, is polled instead.
import { turnsOf } from "../../../host/long-work-turns.ts";
import { StoredTimes } from "../../../host/stored-times.ts";
import type { Timer } from "../../../host/timers.ts";
import type { Change } from "../../../state/change.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { continuousBackups } from "../../backup/status.ts";
import { federationOf } from "../../mesh/actions/settings.ts";
import type { RouteQuestion } from "../../mesh/route-health/problems.ts";
import { lapsesAtMs } from "../logic/absences.ts";
import { CatalogFindings } from "../logic/catalog-findings.ts";
import { type FindingOutcome, type OwnTrouble, ownTrouble } from "../logic/finding.ts";
import { SUBJECTS_MAX } from "../logic/machine.ts";
import { loadRoutePatterns, steersRoutes } from "../logic/route-findings.ts";
import { isMark } from "../logic/shared-causes.ts";
import { AlertDispatcher } from "./dispatcher.ts";
import type { AlertHost } from "./host.ts";
import { linkTrouble } from "./link-trouble.ts";
import { ServerWatch } from "./own-trouble.ts";

/** The least time between two looks at the catalog. */
const LOOK_MS = 500;
const FOUND_AT_ONCE = 100;
const POLL_MS = 2000;
const BACKUP_BEHIND =
  'The backup is behind, so a restore would lack recent writes. Run "proconsul doctor" for the reason.';

/** One leadership, at a format version that has alerts. */
export class Leading {
  readonly dispatcher: AlertDispatcher;
  readonly #host: AlertHost;
  readonly #hadThree: () => boolean;
  readonly #servers: ServerWatch;
  /** Has a row while the alerts reflect the catalog and the settings, so that a wake-up need not read the catalog. */
  readonly #looked: StoredTimes | null;
  readonly #timers: { look?: Timer; poll?: Timer; lapse?: Timer } = {};
  #findings: CatalogFindings;
  #isStale = false;
  #isLooking = false;
  #isStopped = false;
  /** The machine follows as many nodes and services as it can (`SUBJECTS_MAX`). */
  #isFull = false;
  #lacksTolerance = false;
  #lookedWallMs = 0;
  #datacenters: string | undefined;
  #lookAtMs = -Infinity;

  /** @param hadThree says if this server has seen the group with three voters. */
  constructor(host: AlertHost, hadThree: () => boolean) {
    const { platform, server, timers } = host.agent;
    this.#host = host;
    this.#hadThree = hadThree;
    this.#servers = new ServerWatch(host);
    this.#looked = StoredTimes.of(platform, "alerts-looked");
    this.#findings = new CatalogFindings(server.state);
    this.dispatcher = new AlertDispatcher(host, {
      state: () => server.state,
      write: (command) => server.write(command, "alerts"),
      times: StoredTimes.of(platform, "alert-times"),
      attempts: platform.tables?.table("alert-attempts"),
    });
    const hasClocks = [...this.dispatcher.machine.subjects.values()].some(
      ({ clocks }) => ![...clocks.keys()].every(isMark),
    );
    if (hasClocks || (this.#looked?.get(this.#wishes) ?? null) === null) this.look();
    // Report refused updates of checks right after each sync, because a server that sleeps may not poll again.
    host.agent.local.afterSync.add(this.#reportRefusals);
    this.#timers.poll = timers.after(0, () => this.#poll());
  }

  changed(changes: readonly Change[]): void {
    const isOwn = changes[0]?.table.startsWith("alert") === true;
    if (isOwn) this.dispatcher.changed(changes);
    // An alert that closes makes room for another.
    if (isOwn ? this.#isFull : this.#findings.note(changes) || this.#steers(changes) || this.#comesOrGoes(changes))
      this.look();
  }

  /** A service with an alert or a clock gets its first instance, or loses its last. */
  #comesOrGoes(changes: readonly Change[]): boolean {
    const { subjects } = this.dispatcher.machine;
    return changes.some(
      ({ table, key, before, after }) =>
        table === "service-names" && !(before && after) && subjects.has(`service/${key}`),
    );
  }

  #steers(changes: readonly Change[]): boolean {
    const { config, server, datacenter } = this.#host.agent;
    return !this.#isStale && config.connect.enabled && steersRoutes(server.state, datacenter, changes);
  }

  get #routing(): RouteQuestion {
    const { agent } = this.#host;
    return { ...federationOf(agent), isEnabled: agent.config.connect.enabled };
  }

  /** A restore has replaced the catalog. The alerts have stayed. */
  replaced(): void {
    this.#findings = new CatalogFindings(this.#host.agent.server.state);
    this.look();
  }

  reload(): void {
    this.dispatcher.reload();
    this.#servers.askAtMs = -Infinity;
    this.look();
  }

  stop(): void {
    this.#isStopped = true;
    this.dispatcher.stop();
    this.#host.agent.local.afterSync.delete(this.#reportRefusals);
    for (const timer of Object.values(this.#timers)) this.#host.agent.timers.cancel(timer);
  }

  /** Compares the catalog with the alerts soon. */
  look(): void {
    if (this.#isStale) return;
    this.#isStale = true;
    this.#looked?.clear();
    if (!this.#isLooking) this.#plan();
  }

  /** The settings that decide which alerts exist, as the key of the row in `#looked`. It has no secrets. */
  get #wishes(): string {
    const { isEnabled, datacenters } = this.#routing;
    const receivers = this.#host.settings.receivers.map(({ name, severity, services }) => [name, severity, services]);
    return JSON.stringify([receivers, isEnabled, datacenters]);
  }

  #plan(): void {
    const { timers } = this.#host.agent;
    this.#timers.look = timers.at(Math.max(timers.now, this.#lookAtMs), () => void this.#run(), true);
  }

  async #run(): Promise<void> {
    const { agent, log } = this.#host;
    const { timers } = agent;
    this.#isLooking = true;
    // This lasting timer does nothing but wake a Durable Object that is dropped from memory during the look.
    const guard = (this.#timers.look = timers.after(10 * LOOK_MS, () => {}, true));
    try {
      // A server that sleeps changes many checks at one moment, and the alerts must not describe half of that.
      if (this.#looked !== null && agent.local.syncing !== null) await agent.local.syncing;
      this.#isStale = false;
      const loading = agent.config.connect.enabled ? loadRoutePatterns(agent.server.state) : null;
      if (loading !== null) await loading;
      await turnsOf(timers).run(this.#whileCurrent(this.#compare()), { token: "\0alerts", name: "alerts" });
      if (!this.#isStale && !this.#isStopped) this.#looked?.set(this.#wishes, timers.now);
    } catch (error) {
      log.error("failed to look for alerts: this is a bug", { error });
    }
    timers.cancel(guard);
    this.#isLooking = false;
    this.#lookAtMs = timers.now + LOOK_MS;
    if (this.#isStale && !this.#isStopped) this.#plan();
  }

  /** Ends the work early if its store or its settings are replaced. Another look follows then. */
  *#whileCurrent(work: Work<void>): Work<void> {
    const findings = this.#findings;
    const { settings } = this.#host;
    while (!this.#isStopped && findings === this.#findings && settings === this.#host.settings) {
      const step = work.next();
      if (step.done === true) return;
      yield step.value;
    }
  }

  *#compare(): Work<void> {
    const { agent, settings, log } = this.#host;
    const { subjects } = this.dispatcher.machine;
    const found = new Map<string, FindingOutcome[1]>();
    // The catalog of a frozen store is only an old copy.
    const { isFrozen } = agent.server.state;
    const take = ([key, finding]: FindingOutcome): void => void found.set(key, this.#withoutEcho(finding));
    if (!isFrozen) yield* this.#findings.find(settings.receivers, take, this.#routing);
    this.#lookedWallMs = agent.platform.wall();
    for (const [key, absent] of isFrozen ? [] : this.#host.absences.find(agent.server.state, this.#lookedWallMs)) {
      // A finding about the service's routes wins over its absence, because it also knows whether a failover spares the
      // callers.
      if ((found.get(key) ?? null) === null) found.set(key, absent);
    }
    const ended = [...subjects.keys()].filter((key) => !found.has(key) && !key.startsWith("datacenter/"));
    const all = ended.map((key): FindingOutcome => [key, isFrozen ? "held" : null]).concat([...found]);
    for (let at = 0; at < all.length; at += FOUND_AT_ONCE) {
      this.dispatcher.found(all.slice(at, at + FOUND_AT_ONCE));
      yield FOUND_AT_ONCE * settings.receivers.length;
    }
    const isFull = subjects.size >= SUBJECTS_MAX;
    if (isFull && !this.#isFull) log.warn(`only ${SUBJECTS_MAX} nodes and services can have alerts at one time`);
    this.#isFull = isFull;
  }

  /**
   * Avoids two messages about one dead server. The alert `failure-tolerance` names it already, so its receivers hear of
   * the node only if a service is lost with it.
   */
  #withoutEcho(finding: FindingOutcome[1]): FindingOutcome[1] {
    if (!this.#lacksTolerance || finding === null || finding === "held" || finding.Kind !== "node") return finding;
    const { agent, settings } = this.#host;
    const { state, raft, group } = agent.server;
    const { Name, problem } = finding;
    const isDead = state
      .nodeChecks(Name)
      .value.some((each) => each.CheckID === "serfHealth" && each.Status === "critical");
    const hasNoVote = raft.configuration.servers.some(({ id, voter }) => !voter && group.nameOf(id) === Name);
    if (!isDead || hasNoVote || problem!.isOutage || state.instance(Name, "consul") === null) return finding;
    const told = state.alerts().find((alert) => alert.Kind === "node" && alert.Name === Name)?.Told ?? [];
    const wanted = new Map(finding.wanted);
    for (const { name, services } of settings.receivers)
      if (services.length === 0 && !told.some(({ Receiver }) => Receiver === name)) wanted.delete(name);
    return { ...finding, wanted };
  }

  /** The alert of a removed service ends after a day for some receivers (`lapsesAtMs`). This plans a look for then. */
  #planLapse(): void {
    const { agent, settings } = this.#host;
    const times = agent.server.state.alerts().map((alert) => lapsesAtMs(alert, settings.receivers));
    const waitMs = Math.min(...times.filter((atMs) => atMs > this.#lookedWallMs)) - agent.platform.wall();
    agent.timers.cancel(this.#timers.lapse ?? null);
    if (waitMs < Infinity) this.#timers.lapse = agent.timers.after(Math.max(0, waitMs), () => this.look(), true);
  }

  /** These timers do not wake a sleeping server, which polls whenever it wakes. */
  #poll(): void {
    const { agent } = this.#host;
    const datacenters = this.#routing.datacenters.join();
    if (datacenters !== (this.#datacenters ?? datacenters)) this.look();
    this.#datacenters = datacenters;
    this.#planLapse();
    const isBehind = continuousBackups.get(agent)?.isBehind;
    this.#servers.poll(this.#hadThree(), (name, trouble) => this.#report(name, trouble));
    this.#reportRefusals();
    this.#reportLinks();
    if (isBehind !== null) this.#report("backup", { text: isBehind === true ? BACKUP_BEHIND : "" });
    this.#timers.poll = agent.timers.after(isBehind === null ? LOOK_MS : POLL_MS, () => this.#poll());
  }

  #reportLinks(): void {
    const { server, platform } = this.#host.agent;
    const links = Array.from(server.federation.links, ({ status }) => status);
    const trouble = linkTrouble(links, platform.wall());
    if (trouble !== null) this.#report("replication", trouble);
  }

  readonly #reportRefusals = (): void => {
    const trouble = this.#servers.refusedFailures;
    if (trouble !== null) this.#report("registrations", trouble);
    // The server has woken for this alert, and only a sync can tell whether the trouble lasts.
    else if (this.dispatcher.machine.subjects.has("datacenter/registrations"))
      this.#host.agent.local.onDemand?.loadSoon();
  };

  #report(name: string, trouble: OwnTrouble): void {
    const { text } = trouble;
    if (name === "failure-tolerance" && this.#lacksTolerance !== (text !== "")) {
      this.#lacksTolerance = text !== "";
      this.look();
    }
    this.dispatcher.found([ownTrouble(name, trouble, this.#host.settings.receivers)]);
  }
}
