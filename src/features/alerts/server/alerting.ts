// The alerts feature on a server that has receivers or a heartbeat URL. Other agents never load this. It starts and
// stops the leader's alerting, applies reloads, and watches the disk. The leader also calls the heartbeat URL each
// minute (a "beat"), so that an outside monitor notices when alerts stop working.
import type { Agent } from "../../../agent/agent.ts";
import { RoundClock } from "../../../check/round-clock.ts";
import type { AlertsConfig } from "../../../config/alerts.ts";
import type { Timer } from "../../../host/timers.ts";
import { traitsOf } from "../../../host/traits.ts";
import { wakingOf } from "../../../host/waking.ts";
import type { PeerDispatcher } from "../../../rpc/wire/peer-calls.ts";
import type { ServerPart } from "../../../server/server-part.ts";
import type { Change } from "../../../state/change.ts";
import { alertKey } from "../../../state/tables/alerts.ts";
import type { AlertRetirement, AlertTest } from "../../../types/alerts.ts";
import { OperationalError } from "../../../types/error.ts";
import { uuid } from "../../../util/bytes.ts";
import type { Counter, GaugeSource } from "../../../util/metric-instruments.ts";
import { Absences } from "../logic/absences.ts";
import { postOf } from "../logic/formats.ts";
import type { AlertHost } from "./host.ts";
import { Leading } from "./leading.ts";
import { encodedReport, REPORT_PATH, votersOf } from "./own-trouble.ts";
import { send } from "./send.ts";
import { type LeaderStatus, statusOf } from "./status.ts";
import { Unrecorded } from "./unrecorded.ts";

const MINUTE_MS = 60_000;
const POLL_MS = 2000;
const BEAT_RETRY_MS = 10_000;
const DISK_MS = 10_000;
/** With less than this, the log cannot grow. */
const FREE_BYTES_MIN = 1 << 20;
const NO_SETTINGS: AlertsConfig = { receivers: [], afterMs: 0, clearAfterMs: 0, pageUrl: "", heartbeatUrl: "" };

/** The alerts of one server. */
export class Alerting implements ServerPart {
  readonly #host: AlertHost;
  readonly #missedBeats: Counter;
  readonly #stopping = new AbortController();
  readonly #timers: { beat?: Timer; poll?: Timer } = {};
  #leading: Leading | null = null;
  /** Sends the alerts that cannot go through the log: that this server has no leader, or no room on its disk. */
  #unrecorded: Unrecorded | null = null;
  #lacksSpace = false;
  #diskAtMs = -Infinity;
  #isStarted = false;
  /** This server has seen the group with three or more voters. */
  #hadThree = false;
  /**
   * How long this server has followed a leader without being asked for its report. A leader with receivers asks each
   * minute, so a long time means that it has none.
   */
  #unaskedMs = 0;
  #beatAtMs = -Infinity;
  /** The last beat was left out, because alerts were blocked. */
  #isBeatOwed = false;
  /** A server that sleeps beats at each full minute. It then stores no time, and shares a wake-up with its checks. */
  readonly #minutes: RoundClock | null;

  constructor(agent: Agent) {
    const dropped = agent.metrics.counter("alerts.dropped", "Messages that were dropped from a full queue of alerts");
    this.#missedBeats = agent.metrics.counter("alerts.heartbeat_failed", "Failed calls of the heartbeat's URL");
    const absences = new Absences(() => this.#host.settings, agent.platform.tables?.table("alert-absences"));
    this.#host = { agent, dropped, absences, log: agent.logs.logger("agent.server.alerts"), settings: NO_SETTINGS };
    const { platform } = agent;
    this.#minutes = platform.alarmWasAt === undefined ? null : new RoundClock(wakingOf(platform));
    this.#minutes?.add("heartbeat", MINUTE_MS);
    // After a reload, the server is running already.
    this.#isStarted = agent.reloaded !== agent.config;
    agent.server.add(this);
    agent.metrics.gauges((gauge) => this.#gauges(gauge));
  }

  /** Takes the settings, at the start and after each reload. */
  use(settings: AlertsConfig | null): void {
    this.#host.settings = settings ?? NO_SETTINGS;
    if (this.#host.settings.receivers.length === 0) {
      this.lost();
      this.#unrecorded?.stop();
      this.#unrecorded = null;
    }
    this.#leading?.reload();
    this.#unrecorded?.reload();
    if (this.#isStarted) this.started();
    if (this.#host.agent.server.leading) this.led();
  }

  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(REPORT_PATH, () => {
      this.#unaskedMs = 0;
      return encodedReport(this.#host);
    });
  }

  started(): void {
    const { agent, settings } = this.#host;
    this.#isStarted = true;
    agent.timers.cancel(this.#timers.poll ?? null);
    // A server that sleeps is alone, and so always leads.
    if (settings !== NO_SETTINGS && !traitsOf(agent.platform).sleeps) this.#poll();
  }

  led(): void {
    const { agent, settings } = this.#host;
    if (agent.server.writes.isReadOnly) return;
    this.#planBeat();
    if (settings.receivers.length > 0) this.#leading ??= new Leading(this.#host, () => this.#hadThree);
  }

  lost(): void {
    this.#leading?.stop();
    this.#leading = null;
    this.#host.agent.timers.cancel(this.#timers.beat ?? null);
  }

  changed(changes: readonly Change[]): void {
    const { agent, settings, absences } = this.#host;
    const { state, store } = agent.server;
    if (settings.receivers.length > 0 && !state.isFrozen && absences.note(state, changes, store.writtenAtMs))
      this.#leading?.look();
    this.#leading?.changed(changes);
  }

  fenceMoved(): void {
    this.#leading?.look();
  }

  replaced(): void {
    this.#leading?.replaced();
  }

  stop(): void {
    this.#stopping.abort();
    this.lost();
    this.#unrecorded?.stop();
    this.#host.agent.timers.cancel(this.#timers.poll ?? null);
  }

  /** Null without receivers. */
  status(): LeaderStatus | null {
    const { agent, settings } = this.#host;
    if (settings.receivers.length === 0) return null;
    const frozen =
      "Consul is still the source of truth in this phase of the migration, so nodes and services get no alerts.";
    const reason = this.#blocked || (agent.server.state.isFrozen ? frozen : "");
    return statusOf(this.#host, this.#leading?.dispatcher.outboxes, reason);
  }

  /** Sends a test message past the queue. Null if there is no such receiver. */
  async test(name: string): Promise<AlertTest | null> {
    const { agent, settings } = this.#host;
    const { platform, datacenter } = agent;
    const receiver = settings.receivers.find((each) => each.name === name);
    if (receiver === undefined) return null;
    const ID = uuid(platform.random(16));
    const wallMs = platform.wall();
    const startedMs = platform.now();
    const message = {
      ...({ Event: "test", Kind: "datacenter", Name: "test", Was: "", Ending: "", Change: "", Output: "" } as const),
      ID,
      Alert: ID,
      Receiver: name,
      Severity: receiver.severity,
      Summary: `This is a test of the receiver ${name}. Nothing is wrong.`,
      Since: wallMs,
      Time: wallMs,
    };
    const post = postOf(receiver, [message], 0, { datacenter, pageUrl: settings.pageUrl, wallMs });
    const { outcome, status, error } = await send(agent, post, this.#stopping.signal);
    const DurationMs = Math.round(platform.now() - startedMs);
    return { Receiver: name, Delivered: outcome === "delivered", Status: status, DurationMs, Error: error };
  }

  /** Retires a service, so that having no instance raises no alert. @throws OperationalError */
  async retire(service: string): Promise<AlertRetirement> {
    const { server, platform } = this.#host.agent;
    if (this.#leading === null)
      throw new OperationalError("conflict", 'Alerts are not running: "proconsul alerts list" says why');
    const wasMissed =
      this.#host.absences.remembers(service) ||
      server.state.alerts().some((alert) => alertKey(alert) === alertKey({ Kind: "service", Name: service }));
    await server.write({ type: "alert.retire", service, nowMs: Math.floor(platform.wall()) }, "alerts");
    const Instances = server.state.countInstances(service, false);
    return { Service: service, Instances, Known: wasMissed || Instances > 0 };
  }

  /** Says why this server cannot write to its log, or is "" if it can. */
  get #storageTrouble(): string {
    const { config, server, platform } = this.#host.agent;
    const failure = this.#leading?.dispatcher.failure;
    if (failure) return `The leader ${config.nodeName} cannot record alerts: ${failure}`;
    const isFull = this.#lacksSpace || (server.group.isDiskFull && !traitsOf(platform).sleeps);
    return isFull ? `The disk of ${config.nodeName} is full. Free some space for its data directory.` : "";
  }

  /** Nobody may be writing, so this finds out by itself when the disk fills up, and when it has room again. */
  async #checkDisk(): Promise<void> {
    const { platform, server, timers } = this.#host.agent;
    if (timers.now < this.#diskAtMs) return;
    this.#diskAtMs = timers.now + DISK_MS;
    this.#lacksSpace = ((await platform.blobs.freeBytes?.().catch(() => null)) ?? Infinity) < FREE_BYTES_MIN;
    // This entry changes nothing. It only tests whether the log can be written again.
    if (server.leading && server.group.isDiskFull && !this.#lacksSpace)
      await server.write({ type: "level.set", level: server.state.formatVersion }, "alerts").catch(() => {});
  }

  /** Why the leader cannot open or close alerts, or "". */
  get #blocked(): string {
    const failure = this.#leading?.dispatcher.failure;
    return failure ? `The leader cannot record alerts: ${failure}` : this.#storageTrouble;
  }

  get #nextBeatAtMs(): number {
    const minuteAt = this.#minutes?.next(this.#host.agent.timers.now) ?? null;
    if (minuteAt === null) return this.#beatAtMs;
    return this.#isBeatOwed ? Math.min(minuteAt, this.#beatAtMs) : minuteAt;
  }

  #planBeat(): void {
    const { agent, settings, log } = this.#host;
    const { timers } = agent;
    const beat = async (): Promise<void> => {
      this.#isBeatOwed = this.#blocked !== "";
      this.#beatAtMs = timers.now + (this.#isBeatOwed ? BEAT_RETRY_MS : MINUTE_MS);
      this.#minutes?.take(timers.now);
      this.#planBeat();
      // While alerts do not work, the heartbeat stays silent, so that whoever watches it notices.
      if (this.#isBeatOwed) return;
      const { error } = await send(agent, { url: settings.heartbeatUrl, headers: [], body: "" }, this.#stopping.signal);
      if (error === "" || this.#stopping.signal.aborted) return;
      this.#missedBeats.add(1);
      log.warn("failed to call the heartbeat's URL", { error });
    };
    timers.cancel(this.#timers.beat ?? null);
    const waitMs = Math.min(MINUTE_MS, this.#nextBeatAtMs - timers.now);
    if (settings.heartbeatUrl !== "") this.#timers.beat = timers.after(waitMs, () => void beat(), true);
  }

  /** Looks for trouble that keeps alerts out of the log. The server then sends it by itself. */
  #poll(): void {
    const { agent, settings } = this.#host;
    const { server, timers } = agent;
    this.#timers.poll = timers.after(POLL_MS, () => this.#poll());
    void this.#checkDisk();
    if (settings.receivers.length === 0) return;
    this.#hadThree ||= votersOf(server) >= 3;
    this.#unaskedMs = server.leader === null || server.leading ? 0 : this.#unaskedMs + POLL_MS;
    if (this.#unaskedMs === 3 * MINUTE_MS)
      this.#host.log.warn("no alerts are sent", { reason: "the leader has no receivers" });
    // A new server that waits for the others has never had a leader.
    const isAdrift = server.leader === null && server.hasRaftState;
    (this.#unrecorded ??= new Unrecorded(this.#host)).report(isAdrift, this.#storageTrouble);
  }

  #gauges(gauge: Parameters<GaugeSource>[0]): void {
    const { agent, settings } = this.#host;
    const { leading, state } = agent.server;
    if (!leading || settings.receivers.length === 0) return;
    gauge("alerts.open", state.alerts().length, "Open alerts");
    gauge("alerts.blocked", +(this.#blocked !== ""), "Tracks if the leader has receivers but cannot record alerts");
    for (const { name } of settings.receivers)
      gauge("alerts.pending", state.alertMessages(name).length, "Messages that wait for a receiver of alerts", [
        ["receiver", name],
      ]);
  }
}
