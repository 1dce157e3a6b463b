// Tells operators what an agent has measured of its links to servers: in the log, in metrics, and through `doctor`.
// Only callers measure, and a server does not call client agents, so nothing here grows with their number.
import { traitsOf } from "../host/traits.ts";
import type { RateMeter } from "../rpc/link/rate-meter.ts";
import type { Peer } from "../rpc/wire/peer-calls.ts";
import { PING_PATH, STARVED } from "../rpc/servers/ping.ts";
import { WITNESS_NAME } from "../server/group/server-health.ts";
import { OperationalError } from "../types/error.ts";
import {
  isDistantLink,
  isSlowLink,
  isThinLink,
  type LinkFigures,
  type LinkRate,
  slowLinkEffect,
  slowLinkText,
} from "../types/link-figures.ts";
import type { GaugeSource, Labels, Meter } from "../util/metric-instruments.ts";
import { TwoGenerationCache } from "../util/two-generation-cache.ts";
import type { AgentBasics } from "./agent-options.ts";
import type { PeerNetwork } from "./peer-network.ts";
import type { LanPools } from "./pool/choose-lan-pool.ts";
import { serverTags } from "./pool/member-tags.ts";
import type { AgentRole } from "./role.ts";
import { type AgentInstruments, STALLS_PERIOD_MS } from "./telemetry/agent-metrics.ts";
import type { Logger } from "./telemetry/logger.ts";

/** The figures of a link that is no longer used are dropped after this time. */
const UNUSED_MS = 600_000;
/**
 * A link whose rate stays low (a thin link) is logged this often. A long round trip seldom changes, so it is repeated
 * more rarely.
 */
const THIN_REPEAT_MS = 300_000;
const DISTANT_REPEAT_MS = 24 * 3_600_000;
const LINKS_MAX = 256;
/** As for `doctor`, a process is starved if it is held up for this share of the time. */
const STARVED_SHARE = 1 / 4;
/** The timeout for asking a peer whether it is starved. It is long, because a starved process is slow to answer. */
const ASK_MS = 10_000;

/** The parts of the agent that the report reads. */
export interface LinkedAgent extends AgentBasics {
  readonly network: Pick<PeerNetwork, "client">;
  readonly lan: LanPools;
  readonly role: AgentRole;
  readonly metrics: Meter;
  readonly instruments: Pick<AgentInstruments, "stalls">;
  readonly log: Logger;
}

interface NamedPeer extends Peer {
  readonly name: string;
}

/** The links of one agent. */
export class LinkReport {
  readonly #agent: LinkedAgent;
  /** When each kind of slowness was last logged for an address, or a lack of CPU for a node. */
  readonly #logged = new TwoGenerationCache<string, number>(LINKS_MAX);
  /** The addresses that are being asked whether they are starved, and when each last was. */
  readonly #asking = new Set<string>();
  readonly #starvedMs = new TwoGenerationCache<string, number>(LINKS_MAX);
  readonly #startedMs: number;

  constructor(agent: LinkedAgent) {
    this.#agent = agent;
    this.#startedMs = agent.timers.now;
    agent.network.client.remeasured = (address) => void this.#log(address);
    if (agent.config.server) agent.metrics.gauges((gauge) => this.#gauges(gauge));
  }

  /** The links that have a figure. */
  get figures(): LinkFigures[] {
    return this.#peers.flatMap((peer) => this.#figuresOf(peer) ?? []).slice(0, LINKS_MAX);
  }

  /** True while this process is short of CPU, which makes all its links seem slow. */
  get isStarved(): boolean {
    const { instruments, timers, platform } = this.#agent;
    const periodMs = Math.min(STALLS_PERIOD_MS, timers.now - this.#startedMs);
    // Timers wait while an agent sleeps, which is no stall.
    return !traitsOf(platform).sleeps && instruments.stalls.at(timers.now).totalMs > STARVED_SHARE * periodMs;
  }

  /** Describes the link to an address if it is slow. Otherwise null. */
  slowness(address: string): string | null {
    if (this.isStarved || this.#isWithin(this.#starvedMs.get(address), STALLS_PERIOD_MS)) return null;
    const link = this.#figuresAt(address);
    return link !== null && isSlowLink(link) ? slowLinkText(link) : null;
  }

  get #peers(): NamedPeer[] {
    const { lan, role, config } = this.#agent;
    // Nothing waits for a link between two followers.
    const onlyId = role.server?.leading === false ? role.server.leader : null;
    const own = lan.serverMembers.flatMap((member) => {
      const tags =
        member.status === "left" || (onlyId ?? member.tags.id) !== member.tags.id ? null : serverTags(member);
      return tags === null || tags.id === config.nodeId
        ? []
        : [{ id: tags.id, address: tags.address, name: member.name }];
    });
    const workers = (lan.spoke?.servers ?? []).map((peer) => ({ ...peer, name: peer.address }));
    const witnesses = (role.server?.group.servers ?? []).filter(({ witness }) => witness === true);
    const remote = (role.wan?.others() ?? []).flatMap(({ name: datacenter, servers }) =>
      servers.map(({ peer, name }) => ({ ...peer, name, datacenter })),
    );
    return [
      ...own,
      ...workers,
      ...witnesses.map(({ id, address }) => ({ id, address, name: WITNESS_NAME })),
      ...remote,
    ];
  }

  #figuresAt(address: string): LinkFigures | null {
    const peer = this.#peers.find((each) => each.address === address);
    return peer === undefined ? null : this.#figuresOf(peer);
  }

  #figuresOf(peer: NamedPeer): LinkFigures | null {
    const { network, timers, config } = this.#agent;
    const { distance, rates, heardMs, isGateway } = network.client.linkTo(peer);
    const rateOf = ({ bytesPerMs, measuredMs }: RateMeter): LinkRate | null =>
      bytesPerMs === null
        ? null
        : { BytesPerSecond: Math.round(bytesPerMs * 1000), AgoMs: Math.round(timers.now - measuredMs) };
    const Sent = rateOf(rates.sent);
    const Received = rateOf(rates.received);
    // A round trip that is in doubt may be from before the link got worse. Beside a current rate it would mislead, so
    // it is left out.
    const roundTripMs = (Sent ?? Received) !== null && distance.isInDoubt ? null : distance.roundTripMs;
    if (timers.now - heardMs > UNUSED_MS || (roundTripMs ?? Sent ?? Received) === null) return null;
    const { datacenter } = peer;
    return {
      From: datacenter === undefined ? config.nodeName : `${config.nodeName}.${config.datacenter}`,
      To: peer.name,
      ...(datacenter !== undefined && { Datacenter: datacenter }),
      BetweenVoters: datacenter === undefined && this.#votes(peer.id) && this.#votes(config.nodeId),
      ByUrl: isGateway,
      RoundTripMs: roundTripMs === null ? null : Math.round(roundTripMs * 10) / 10,
      Sent,
      Received,
      ...this.#lagOf(peer),
    };
  }

  #votes(id: string): boolean {
    return this.#agent.role.server?.group.servers.some((each) => each.id === id && each.voter) === true;
  }

  #lagOf({ id, datacenter }: Peer): Pick<LinkFigures, "EntriesBehind" | "ReplicationLagMs"> {
    const { server } = this.#agent.role;
    if (server?.leading !== true) return {};
    if (datacenter === undefined) {
      const { progress, commitIndex } = server.raft;
      const match = progress.find((each) => each.id === id)?.match;
      return match === undefined ? {} : { EntriesBehind: Math.max(0, commitIndex - match) };
    }
    // If either datacenter sleeps when idle, their replication link rests: it polls, so it is behind by design.
    const links = [...server.federation.links].filter(({ name, rests }) => name.source === datacenter && !rests);
    return { ReplicationLagMs: Math.round(Math.max(0, ...links.map(({ behindMs }) => behindMs))) };
  }

  async #log(address: string): Promise<void> {
    const { timers, log } = this.#agent;
    const peer = this.#peers.find((each) => each.address === address);
    const link = peer && this.#figuresOf(peer);
    if (!link || !isSlowLink(link) || this.#asking.has(address)) return;
    const key = `${isThinLink(link)} ${isDistantLink(link)} ${address}`;
    if (this.#isWithin(this.#logged.get(key), isThinLink(link) ? THIN_REPEAT_MS : DISTANT_REPEAT_MS)) return;
    // A URL may lead to any server, or to a Worker that pays for each call.
    const isPeerStarved = this.isStarved || link.ByUrl ? false : await this.#askIfStarved(peer);
    if (this.isStarved || isPeerStarved) return this.#logStarved(peer, isPeerStarved ? link.To : link.From);
    if (isPeerStarved === null) return;
    this.#logged.set(key, timers.now);
    log.warn("a link is slow", { link: slowLinkText(link), effect: slowLinkEffect(link) });
  }

  /** Null if there is no reply. The next measurement then asks again. */
  async #askIfStarved(peer: Peer): Promise<boolean | null> {
    this.#asking.add(peer.address);
    try {
      return (await this.#agent.network.client.call(peer, PING_PATH, new Uint8Array(0), ASK_MS))[1] === STARVED;
    } catch (error) {
      return error instanceof OperationalError && error.isAnswer ? false : null;
    } finally {
      this.#asking.delete(peer.address);
    }
  }

  #logStarved(peer: Peer, node: string): void {
    const { timers, log, network } = this.#agent;
    const { sent, received } = network.client.linkTo(peer).rates;
    // The measured rates show the starved process and not the link. Forget them, or the link would be reported as slow
    // later.
    sent.bytesPerMs = received.bytesPerMs = null;
    this.#starvedMs.set(peer.address, timers.now);
    if (this.#isWithin(this.#logged.get(node), THIN_REPEAT_MS)) return;
    this.#logged.set(node, timers.now);
    log.warn("calls are slow because an agent is short of CPU: look at its CPU load, CPU limits and swapping", {
      node,
    });
  }

  #isWithin(sinceMs: number | undefined, ms: number): boolean {
    return sinceMs !== undefined && this.#agent.timers.now - sinceMs < ms;
  }

  /**
   * Reports the gauges. Another datacenter gets one series, with the `server` label "any": the shortest round trip of
   * its servers, and the latest rates.
   */
  #gauges(gauge: Parameters<GaugeSource>[0]): void {
    const all = this.figures;
    const report = (labels: Labels, links: readonly LinkFigures[]): void => {
      const trip = Math.min(...links.map(({ RoundTripMs }) => RoundTripMs ?? Infinity));
      const latest = (way: "Sent" | "Received"): number =>
        links.flatMap((link) => link[way] ?? []).sort((a, b) => a.AgoMs - b.AgoMs)[0]?.BytesPerSecond ?? NaN;
      const rate = "bytes a second, during the latest large transfer";
      gauge("link.round_trip_ms", trip < Infinity ? trip : NaN, "Round trip to a server or a datacenter", labels);
      gauge("link.send_rate", latest("Sent"), `Rate to a server or a datacenter in ${rate}`, labels);
      gauge("link.receive_rate", latest("Received"), `Rate from a server or a datacenter in ${rate}`, labels);
    };
    const labelsOf = (datacenter: string, server: string): Labels => [
      ["datacenter", datacenter],
      ["server", server],
    ];
    for (const link of all)
      if (link.Datacenter === undefined) report(labelsOf(this.#agent.config.datacenter, link.To), [link]);
    for (const name of new Set(all.flatMap(({ Datacenter }) => Datacenter ?? [])))
      report(
        labelsOf(name, "any"),
        all.filter(({ Datacenter }) => Datacenter === name),
      );
  }
}
